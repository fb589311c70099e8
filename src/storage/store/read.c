/* Implements readers. Each keeps one LMDB read transaction, which it resets and
 * renews, on the file that was current when the transaction began. */
#include "window.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include <sched.h>
#include <stdlib.h>
#include <time.h>

/* A reader's states. "swap" is release_readers, for a new file or a new map.
 *            begin                end
 *   IDLE ------------> ACTIVE ------------> IDLE
 *    |                   |
 *    | swap              | swap
 *    v                   v         end: releases the old file
 *   TAKEN --> IDLE     STALE --------------> IDLE
 *
 * TAKEN lasts only while the swap closes the reader's transaction. */
enum reader_state { READER_IDLE, READER_ACTIVE, READER_STALE, READER_TAKEN };

struct store_reader {
    /* The state changes with every read, so each reader starts on its own cache
     * line. */
    _Alignas(64) atomic_int state;
    struct store *store;
    struct store_env *env;       /* NULL: none attached */
    MDB_txn *txn;                /* reset while idle */
    struct store_direct *direct; /* opened on demand, for one read */
    MDB_cursor *cursors[STORE_BUCKETS];
    struct store_reader *next;
    struct store_reader **link;
};

/* Changes the state atomically. The thread that moves it out of IDLE owns the
 * transaction: either the reader's thread, or a swap that closes it. */
static bool move_reader(struct store_reader *reader, int from, int to)
{
    return atomic_compare_exchange_strong_explicit(
        &reader->state, &from, to, memory_order_acq_rel, memory_order_acquire);
}

static void detach_reader(struct store_reader *reader)
{
    if (reader->env == NULL)
        return;
    for (int i = 0; i < STORE_BUCKETS; i++) {
        if (reader->cursors[i] != NULL)
            mdb_cursor_close(reader->cursors[i]);
        reader->cursors[i] = NULL;
    }
    mdb_txn_abort(reader->txn);
    store_env_unref(reader->env);
    reader->txn = NULL;
    reader->env = NULL;
}

/* Takes a reference to the current file, and begins a transaction on it. */
static int attach_reader(struct store_reader *reader)
{
    struct store *store = reader->store;
    struct store_env *env;
    int err;

    pthread_mutex_lock(&store->readers_lock);
    env = store->env;
    /* The lock keeps a swap from closing the file before the reference is
     * taken. */
    atomic_fetch_add(&env->refs, 1);
    err = mdb_txn_begin(env->mdb, NULL, MDB_RDONLY, &reader->txn);
    if (err == 0)
        reader->env = env;
    pthread_mutex_unlock(&store->readers_lock);
    if (err == 0)
        return 0;
    reader->txn = NULL;
    store_env_unref(env);
    return store_err(NULL, err, "read the store");
}

int store_reader_open(struct store *store, struct store_reader **out)
{
    struct store_reader *reader =
        aligned_alloc(_Alignof(struct store_reader), sizeof(*reader));
    int err;

    if (reader == NULL)
        return ERR_NOMEM;
    *reader = (struct store_reader){.store = store};
    atomic_init(&reader->state, READER_IDLE);
    pthread_mutex_lock(&store->readers_lock);
    reader->next = store->readers;
    reader->link = &store->readers;
    if (reader->next != NULL)
        reader->next->link = &reader->next;
    store->readers = reader;
    pthread_mutex_unlock(&store->readers_lock);
    /* Take a slot in LMDB's reader table now, so that a full table fails this
     * call. */
    err = store_read_begin(reader);
    if (err == ERR_BUSY) {
        store_reader_close(reader);
        return err;
    }
    if (err == 0)
        store_read_end(reader);
    *out = reader;
    return 0;
}

void store_reader_close(struct store_reader *reader)
{
    struct store *store = reader->store;

    pthread_mutex_lock(&store->readers_lock);
    /* Unlink the reader first, so that no swap can reach it. */
    *reader->link = reader->next;
    if (reader->next != NULL)
        reader->next->link = reader->link;
    pthread_mutex_unlock(&store->readers_lock);
    CHECK(atomic_load(&reader->state) == READER_IDLE);
    detach_reader(reader);
    free(reader);
}

/* Renews the transaction if two or more commits have followed it. LMDB writes
 * its two meta pages alternately, and a new read transaction copies one without
 * a lock. A thread that is preempted before that copy for two commits may copy
 * the meta page of an unfinished commit. Its next read could then see an older
 * state. A damaged meta page could cause endless renewals, so the loop also
 * ends if the transaction's ID stays the same. */
static int renew_if_overtaken(struct store_reader *reader)
{
    size_t id = 0;
    int err = 0;

    while (err == 0 && mdb_txn_id(reader->txn) != id) {
        MDB_envinfo info;

        id = mdb_txn_id(reader->txn);
        CHECK(mdb_env_info(reader->env->mdb, &info) == 0);
        if (info.me_last_txnid <= id + 1)
            break;
        mdb_txn_reset(reader->txn);
        err = mdb_txn_renew(reader->txn);
    }
    return store_err(NULL, err, "read the store");
}

int store_read_begin(struct store_reader *reader)
{
    int err;

    /* A swap holds the reader only while it closes the transaction. */
    while (!move_reader(reader, READER_IDLE, READER_ACTIVE)) {
        CHECK(atomic_load(&reader->state) != READER_ACTIVE);
        sched_yield();
    }
    if (reader->txn != NULL)
        err = store_err(NULL, mdb_txn_renew(reader->txn), "read the store");
    else
        err = attach_reader(reader);
    if (err == 0)
        err = renew_if_overtaken(reader);
    if (err < 0) {
        /* A transaction whose renewal has failed needs no reset. */
        if (!move_reader(reader, READER_ACTIVE, READER_IDLE)) {
            detach_reader(reader);
            atomic_store(&reader->state, READER_IDLE);
        }
    }
    return err;
}

void store_read_end(struct store_reader *reader)
{
    if (reader->direct != NULL)
        store_direct_close(reader->direct);
    reader->direct = NULL;
    /* The reset releases the pages but keeps the slot in LMDB's reader table.
     * It must precede the state change, after which a swap may close the
     * transaction. */
    mdb_txn_reset(reader->txn);
    if (move_reader(reader, READER_ACTIVE, READER_IDLE))
        return;
    CHECK(atomic_load(&reader->state) == READER_STALE);
    detach_reader(reader);
    atomic_store_explicit(&reader->state, READER_IDLE, memory_order_release);
}

/* With readers_lock held. Idle readers release their transaction now, and active ones
 * when their read ends. Each needs the lock to begin its next read. */
static void release_readers(struct store *store)
{
    for (struct store_reader *r = store->readers; r != NULL; r = r->next) {
        /* The reader's thread may begin or end a read between the two attempts,
         * so retry until one succeeds. */
        for (;;) {
            /* Detach an idle reader now. It may not read again for a long time,
             * and would keep the old file open. */
            if (move_reader(r, READER_IDLE, READER_TAKEN)) {
                detach_reader(r);
                atomic_store(&r->state, READER_IDLE);
                break;
            }
            if (move_reader(r, READER_ACTIVE, READER_STALE) ||
                atomic_load(&r->state) == READER_STALE)
                break;
        }
    }
}

struct store_env *store_swap_env(struct store *store, struct store_env *env)
{
    struct store_env *old;

    pthread_mutex_lock(&store->readers_lock);
    old = store->env;
    store->env = env;
    release_readers(store);
    pthread_mutex_unlock(&store->readers_lock);
    return old;
}

bool store_pause_readers(struct store *store, uint64_t timeout_ns)
{
    static const struct timespec poll = {.tv_nsec = 100 * NS_PER_US};
    uint64_t until_ns = clock_mono_ns() + timeout_ns;

    pthread_mutex_lock(&store->readers_lock);
    release_readers(store);
    /* Wait until only the store's own reference to the file is left. */
    while (atomic_load(&store->env->refs) > 1) {
        if (clock_mono_ns() >= until_ns) {
            store_resume_readers(store);
            return false;
        }
        (void)nanosleep(&poll, NULL);
    }
    return true;
}

void store_resume_readers(struct store *store)
{
    pthread_mutex_unlock(&store->readers_lock);
}

unsigned store_readers_active(struct store *store)
{
    unsigned n = 0;

    pthread_mutex_lock(&store->readers_lock);
    for (struct store_reader *r = store->readers; r != NULL; r = r->next) {
        int state = atomic_load(&r->state);

        n += state == READER_ACTIVE || state == READER_STALE;
    }
    pthread_mutex_unlock(&store->readers_lock);
    return n;
}

void store_on_corrupt(struct store *store,
                      void (*corrupt)(void *arg, enum store_bucket bucket,
                                      struct bytes key),
                      void *arg)
{
    pthread_mutex_lock(&store->readers_lock);
    store->corrupt = corrupt;
    store->corrupt_arg = arg;
    pthread_mutex_unlock(&store->readers_lock);
}

void store_report_corrupt(struct store *store, enum store_bucket bucket,
                          struct bytes key)
{
    void (*corrupt)(void *, enum store_bucket, struct bytes);
    void *arg;

    pthread_mutex_lock(&store->readers_lock);
    corrupt = store->corrupt;
    arg = store->corrupt_arg;
    pthread_mutex_unlock(&store->readers_lock);
    if (corrupt != NULL)
        corrupt(arg, bucket, key);
}

/* Returns true if LMDB must not read the bucket, because its leaves are not
 * verified yet (check.c). */
static bool is_early(const struct store_reader *reader,
                     enum store_bucket bucket)
{
    return bucket == STORE_KEY &&
           atomic_load_explicit(&reader->env->unchecked, memory_order_acquire);
}

/* Also unthrottles the page check, so that any further damage is found soon. */
static void report_damage(struct store *store, struct bytes key)
{
    atomic_store(&store->check_unthrottled, true);
    store_report_corrupt(store, STORE_KEY, key);
}

static int need_direct(struct store_reader *reader)
{
    if (reader->direct != NULL)
        return 0;
    return store_direct_open(reader->env, reader->txn, &reader->direct);
}

static int get_directly(struct store_reader *reader, struct bytes key,
                        struct bytes *data)
{
    int err = need_direct(reader);

    if (err == 0)
        err = store_early_get(reader->direct, key, data);
    if (err == ERR_CORRUPT)
        report_damage(reader->store, key);
    return err;
}

void store_prefetch(struct store_reader *reader, struct bytes key)
{
    if (atomic_load(&reader->env->prefetches) && need_direct(reader) == 0)
        store_prefetch_leaf(reader->direct, key);
}

int store_get(struct store_reader *reader, enum store_bucket bucket,
              struct bytes key, struct bytes *value)
{
    MDB_val k = {key.len, (void *)key.data};
    MDB_val v = {0};
    struct bytes data = {0};
    int err;

    CHECK(bucket < STORE_BUCKETS);
    /* LMDB cannot store a key of this length, so there is no such record. */
    if (key.len == 0 || key.len > STORE_MAX_KEY)
        return ERR_NOTFOUND;
    if (is_early(reader, bucket)) {
        err = get_directly(reader, key, &data);
    } else {
        err = store_err(NULL,
                        mdb_get(reader->txn, reader->env->dbi[bucket], &k, &v),
                        "read the store");
        data = bytes_of(v.mv_data, v.mv_size);
    }
    if (err < 0)
        return err;
    store_prefetch_overflow(reader->env, key, data);
    if (store_record_check(bucket, key, data, value))
        return 0;
    store_report_corrupt(reader->store, bucket, key);
    return ERR_CORRUPT;
}

/* Cursors are kept and renewed, so that a scan does not have to allocate
 * one. */
static int reader_cursor(struct store_reader *reader, enum store_bucket bucket,
                         MDB_cursor **out)
{
    MDB_cursor **cursor = &reader->cursors[bucket];
    int err;

    if (*cursor == NULL)
        err = mdb_cursor_open(reader->txn, reader->env->dbi[bucket], cursor);
    else
        err = mdb_cursor_renew(reader->txn, *cursor);
    *out = *cursor;
    return err;
}

struct scan {
    struct store_reader *reader;
    enum store_bucket bucket;
    store_visit_cb visit;
    void *arg;
    struct store_window *window;
};

static int visit_record(void *arg, struct bytes key, struct bytes data)
{
    struct scan *scan = arg;
    struct bytes value;

    store_window_visit(scan->window, key);
    if (store_record_check(scan->bucket, key, data, &value))
        return scan->visit(scan->arg, key, value);
    store_report_corrupt(scan->reader->store, scan->bucket, key);
    return ERR_CORRUPT;
}

static int run_scan(struct scan scan, struct bytes from)
{
    struct store_reader *reader = scan.reader;
    enum store_bucket bucket = scan.bucket;
    MDB_val k = {from.len, (void *)from.data};
    MDB_val v;
    MDB_cursor *cursor;
    int err;

    CHECK(bucket < STORE_BUCKETS);
    if (is_early(reader, bucket)) {
        err = need_direct(reader);
        if (err == 0)
            err = store_early_scan(reader->direct, from, visit_record, &scan);
        if (err == ERR_CORRUPT)
            report_damage(reader->store, from);
        return err;
    }
    err = reader_cursor(reader, bucket, &cursor);
    if (err == 0)
        err = mdb_cursor_get(cursor, &k, &v,
                             from.len == 0 ? MDB_FIRST : MDB_SET_RANGE);
    while (err == 0) {
        int result = visit_record(&scan, bytes_of(k.mv_data, k.mv_size),
                                  bytes_of(v.mv_data, v.mv_size));

        if (result != 0)
            return result;
        err = mdb_cursor_get(cursor, &k, &v, MDB_NEXT);
    }
    return err == MDB_NOTFOUND ? 0 : store_err(NULL, err, "read the store");
}

int store_scan(struct store_reader *reader, enum store_bucket bucket,
               struct bytes from, store_visit_cb visit, void *arg)
{
    return run_scan((struct scan){reader, bucket, visit, arg, NULL}, from);
}

int store_scan_once(struct store_reader *reader, enum store_bucket bucket,
                    struct bytes from, store_visit_cb visit, void *arg)
{
    struct store_window *window =
        store_window_open(reader->env, reader->txn, bucket, from);
    int err = run_scan((struct scan){reader, bucket, visit, arg, window}, from);

    store_window_close(window);
    return err;
}

uint64_t store_count(struct store_reader *reader, enum store_bucket bucket)
{
    MDB_stat stat;

    CHECK(bucket < STORE_BUCKETS);
    CHECK(mdb_stat(reader->txn, reader->env->dbi[bucket], &stat) == 0);
    return stat.ms_entries;
}
