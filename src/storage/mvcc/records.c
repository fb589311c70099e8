/* Reads and validates the key bucket on its own thread while the index is built. */
#include "records.h"

#include "chorad/base/check.h"
#include <pthread.h>
#include <stdlib.h>

/* The batches form a ring: the reading thread fills them while the caller
 * consumes them. */
#define BATCHES 4
#define BATCH_HEADS 2048

struct batch {
    struct record_head heads[BATCH_HEADS];
    size_t n;
};

struct records {
    struct store_reader *reader;
    struct errmsg *msg;
    int64_t from;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t moved;
    /* Counts of batches; guarded by the lock. */
    unsigned filled;
    unsigned taken;
    bool holds; /* the caller is using batch `taken` */
    bool closing;
    bool ended;
    int err;
    struct mvcc_rev last; /* the newest revision read; reading thread only */
    struct batch batches[BATCHES];
};

static int damaged_revision(struct records *r, const struct rev_key *at,
                            const char *what)
{
    return err_set(r->msg, ERR_CORRUPT, "bucket key, revision {%lld %lld}: %s",
                   (long long)at->rev.main, (long long)at->rev.sub, what);
}

/* Decodes a record, and checks the rules that hold whether etcd or chorad wrote
 * it. */
static int check_stored_record(struct records *r, struct bytes key,
                               struct bytes record, struct rev_key *at,
                               struct mvcc_fields *fields)
{
    if (rev_decode(key, at) != 0) {
        at->rev = r->last;
        return damaged_revision(r, at,
                                "the next record's key is not a revision");
    }
    if (at->rev.sub > UINT32_MAX)
        return damaged_revision(r, at, "the sub-revision is too large");
    if (rev_compare(&at->rev, &r->last) <= 0)
        return damaged_revision(r, at,
                                "the revision is duplicated or out of order");
    if (mvcc_decode(record, fields) != 0)
        return damaged_revision(r, at, "the record is not a KeyValue");
    /* `etcdutl snapshot restore --bump-revision` writes an empty record. */
    if (record.len > 0 && !at->tombstone && fields->mod_rev != at->rev.main)
        return damaged_revision(
            r, at, "the record's mod_revision differs from its key");
    if (fields->version < 0 || record.len > INT32_MAX)
        return damaged_revision(r, at,
                                "the record has an invalid version or size");
    return 0;
}

/* Publishes the full batch, and waits for a free one. Returns false if
 * records_close has been called. */
static bool hand_over(struct records *r)
{
    bool go_on;

    CHECK(pthread_mutex_lock(&r->lock) == 0);
    r->filled++;
    CHECK(pthread_cond_signal(&r->moved) == 0);
    /* The thread is at most BATCHES batches ahead of the index, which bounds
     * the memory for any store size. */
    while (r->filled - r->taken == BATCHES && !r->closing)
        CHECK(pthread_cond_wait(&r->moved, &r->lock) == 0);
    go_on = !r->closing;
    r->batches[r->filled % BATCHES].n = 0;
    CHECK(pthread_mutex_unlock(&r->lock) == 0);
    return go_on;
}

static int add_to_batch(void *arg, struct bytes key, struct bytes record)
{
    struct records *r = arg;
    struct batch *batch = &r->batches[r->filled % BATCHES];
    struct record_head *head = &batch->heads[batch->n];
    struct mvcc_fields fields = {0};
    int err = check_stored_record(r, key, record, &head->at, &fields);

    if (err < 0)
        return err;
    r->last = head->at.rev;
    head->key = fields.key;
    head->create_rev = fields.create_rev;
    head->version = fields.version;
    head->lease = fields.lease;
    head->bytes = (uint32_t)record.len;
    if (++batch->n == BATCH_HEADS && !hand_over(r))
        return ERR_CANCELED;
    return 0;
}

/* The reading thread. It publishes the valid records that precede an error, so
 * records_next returns the error last. */
static void *read_all(void *arg)
{
    struct records *r = arg;
    uint8_t space[REV_KEY_MAX];
    struct bytes from = bytes_of("", 0); /* the start of the bucket */
    int err;

    if (r->from > 0)
        from = rev_encode((struct rev_key){.rev = {r->from, 0}}, space);
    r->msg->text[0] = '\0';
    err = store_scan(r->reader, STORE_KEY, from, add_to_batch, r);
    if (err < 0 && r->msg->text[0] == '\0')
        err_set(r->msg, err, "bucket key, after revision {%lld %lld}: %s",
                (long long)r->last.main, (long long)r->last.sub, err_text(err));
    CHECK(pthread_mutex_lock(&r->lock) == 0);
    r->err = err;
    r->ended = true;
    if (r->batches[r->filled % BATCHES].n > 0 && !r->closing)
        r->filled++;
    CHECK(pthread_cond_signal(&r->moved) == 0);
    CHECK(pthread_mutex_unlock(&r->lock) == 0);
    return NULL;
}

struct records *records_open(struct store_reader *reader, int64_t from,
                             struct errmsg *msg)
{
    struct records *r = mem_zalloc(sizeof(*r));

    r->reader = reader;
    r->msg = msg;
    r->from = from;
    r->last = (struct mvcc_rev){-1, -1};
    CHECK(pthread_mutex_init(&r->lock, NULL) == 0);
    CHECK(pthread_cond_init(&r->moved, NULL) == 0);
    CHECK(pthread_create(&r->thread, NULL, read_all, r) == 0);
    return r;
}

int records_next(struct records *r, const struct record_head **heads, size_t *n)
{
    int err = 0;

    *n = 0;
    CHECK(pthread_mutex_lock(&r->lock) == 0);
    /* Release the batch that the previous call returned. */
    if (r->holds)
        r->taken++;
    CHECK(pthread_cond_signal(&r->moved) == 0);
    while (r->filled == r->taken && !r->ended)
        CHECK(pthread_cond_wait(&r->moved, &r->lock) == 0);
    r->holds = r->filled != r->taken;
    if (r->holds) {
        *heads = r->batches[r->taken % BATCHES].heads;
        *n = r->batches[r->taken % BATCHES].n;
    } else {
        err = r->err;
    }
    CHECK(pthread_mutex_unlock(&r->lock) == 0);
    return err;
}

void records_close(struct records *r)
{
    CHECK(pthread_mutex_lock(&r->lock) == 0);
    r->closing = true;
    CHECK(pthread_cond_signal(&r->moved) == 0);
    CHECK(pthread_mutex_unlock(&r->lock) == 0);
    CHECK(pthread_join(r->thread, NULL) == 0);
    CHECK(pthread_cond_destroy(&r->moved) == 0);
    CHECK(pthread_mutex_destroy(&r->lock) == 0);
    free(r);
}
