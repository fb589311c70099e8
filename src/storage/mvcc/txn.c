/* Runs write transactions on the event loop: updates the index and the tail, and
 * queues the records in the store. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/fiber.h"
#include "record.h"
#include <stdlib.h>
#include <string.h>

/* A delete works in chunks of at most this many keys, and releases the lock
 * between them. */
#define CHUNK_DELETE 256
#define CHUNK_DELETE_BYTES                                                     \
    1048576 /* a chunk also ends at this many key bytes */

static void count_up(_Atomic uint64_t *counter, uint64_t n)
{
    if (n > 0)
        atomic_fetch_add_explicit(counter, n, memory_order_relaxed);
}

static void count_keys(struct mvcc *mvcc, int64_t delta)
{
    atomic_fetch_add_explicit(&mvcc->counters.keys, delta,
                              memory_order_relaxed);
}

void mvcc_txn_begin(struct mvcc *mvcc)
{
    struct txn *txn = &mvcc->txn;

    CHECK(!txn->open);
    txn->open = true;
    txn->len = 0;
    txn->span = (struct mvcc_span){0};
    txn->puts = 0;
    txn->deletes = 0;
    txn->ranges = 0;
    txn->put_bytes = 0;
    txn->record_bytes = 0;
}

/* Returns the revision of the next write. */
static struct mvcc_rev next_rev(const struct mvcc *mvcc)
{
    CHECK(mvcc->txn.open && mvcc->txn.len < UINT32_MAX);
    return (struct mvcc_rev){mvcc_revision(mvcc) + 1, (int64_t)mvcc->txn.len};
}

/* The transaction's writes are in the index under the next revision, so it
 * reads at that revision once it has written. */
int mvcc_txn_range(struct mvcc *mvcc, const struct mvcc_range *range,
                   mvcc_visit_cb visit, void *arg,
                   struct mvcc_range_result *result)
{
    int64_t current = mvcc_revision(mvcc) + (mvcc->txn.len > 0);
    int64_t rev = range->rev <= 0 ? current : range->rev;

    CHECK(mvcc->txn.open);
    mvcc->txn.ranges++;
    result->rev = current;
    result->count = 0;
    if (rev > current)
        return ERR_FUTURE_REV;
    return range_at(mvcc->own, range, rev, (struct visitor){visit, arg},
                    &result->count);
}

static void list_change(struct txn *txn, struct rev_key at, struct bytes record,
                        int64_t lease)
{
    txn->changes =
        mem_grow(txn->changes, &txn->cap, txn->len + 1, sizeof(*txn->changes));
    txn->changes[txn->len] = (struct mvcc_change){.rev = at.rev,
                                                  .tombstone = at.tombstone,
                                                  .key = record_key(record),
                                                  .record = record,
                                                  .lease = lease};
}

static void list_previous_state(struct txn *txn, uint32_t sub, int64_t version,
                                int64_t lease)
{
    if (sub >= MVCC_LISTED_MAX)
        return;
    txn->changes[sub].previous_version = version;
    txn->changes[sub].previous_lease = lease;
}

static void widen_span(struct mvcc_span *span, const struct tail_entry *entry)
{
    struct bytes key = record_key(tail_record(entry));

    if (span->first.data == NULL)
        *span = (struct mvcc_span){key, key};
    else if (bytes_cmp(key, span->last) > 0)
        span->last = key;
    else if (bytes_cmp(key, span->first) < 0)
        span->first = key;
}

/* Queues the record in the store, and counts the change. The caller must add
 * the returned entry to the tail, under the lock. */
static struct tail_entry queue_record(struct mvcc *mvcc, struct rev_key at,
                                      const struct mvcc_fields *fields)
{
    struct txn *txn = &mvcc->txn;
    struct record record;
    uint8_t key[REV_KEY_MAX];
    struct tail_entry entry = {.main = at.rev.main,
                               .sub = (uint32_t)at.rev.sub,
                               .tombstone = at.tombstone};

    record_encode(&record, fields);
    CHECK(record.len <= ITEM_BYTES_MAX);
    /* The tail and the list of changes point to the store's copy of the
     * record. */
    entry.data = store_putv(mvcc->store, STORE_KEY, rev_encode(at, key),
                            record.pieces, record.n);
    entry.len = record.len & ITEM_BYTES_MAX;
    entry.seq = store_seq(mvcc->store);
    if (txn->len < MVCC_LISTED_MAX)
        list_change(txn, at, tail_record(&entry), fields->lease);
    txn->len++;
    txn->record_bytes += record.len;
    return entry;
}

void mvcc_txn_put(struct mvcc *mvcc, struct bytes key, struct bytes value,
                  int64_t lease)
{
    struct mvcc_rev rev = next_rev(mvcc);
    struct mvcc_fields fields = {.key = key,
                                 .value = value,
                                 .create_rev = rev.main,
                                 .mod_rev = rev.main,
                                 .version = 1,
                                 .lease = lease};
    struct tail_entry entry;
    struct item_rev put;
    const struct item *item;
    struct item room;
    int64_t previous_lease = 0;
    bool live;

    pthread_rwlock_rdlock(&mvcc->lock);
    item = index_find(&mvcc->index, key, &room);
    live = item != NULL && !item->tombstone;
    if (live) {
        fields.create_rev = item->created;
        fields.version = item->version + 1;
        previous_lease = item_lease(item);
    }
    pthread_rwlock_unlock(&mvcc->lock);

    /* Copy the value before taking the write lock, which blocks readers. */
    entry = queue_record(mvcc, (struct rev_key){.rev = rev}, &fields);
    list_previous_state(&mvcc->txn, entry.sub, fields.version - 1,
                        previous_lease);
    put = (struct item_rev){.main = rev.main,
                            .created = fields.create_rev,
                            .version = fields.version,
                            .sub = (uint32_t)rev.sub,
                            .bytes = entry.len};
    /* Update the index and the tail together. The record is not on disk yet, so
     * a reader that finds the revision in the index must find the record in the
     * tail. */
    pthread_rwlock_wrlock(&mvcc->lock);
    index_add(&mvcc->index, key, &put, lease);
    tail_push(&mvcc->tail, &entry);
    pthread_rwlock_unlock(&mvcc->lock);

    if (!live)
        count_keys(mvcc, 1);
    widen_span(&mvcc->txn.span, &entry);
    mvcc->txn.puts++;
    mvcc->txn.put_bytes += key.len + value.len;
}

/* A delete in progress. */
struct deletion {
    void (*deleted)(void *arg, struct bytes key); /* optional */
    void *arg;
    int64_t count;
};

/* Deletes 1 to CHUNK_DELETE ascending live keys. No other thread can remove them
 * meanwhile. */
static void tombstone_keys(struct mvcc *mvcc, const struct bytes *keys,
                           size_t n, struct deletion *deletion)
{
    /* Encode the records before taking the write lock, which blocks readers. */
    struct tail_entry entries[CHUNK_DELETE];
    struct index_finger finger;

    for (size_t i = 0; i < n; i++) {
        struct mvcc_fields fields = {.key = keys[i]};

        entries[i] =
            queue_record(mvcc, (struct rev_key){next_rev(mvcc), true}, &fields);
        if (i == 0 || i == n - 1)
            widen_span(&mvcc->txn.span, &entries[i]);
    }
    finger.leaf = NULL;
    pthread_rwlock_wrlock(&mvcc->lock);
    for (size_t i = 0; i < n; i++) {
        const struct item *item;
        struct item room;

        CHECK(index_finger_seek(&mvcc->index, &finger, keys[i]));
        item = item_inspect(&finger.leaf->refs[finger.at], &room);
        list_previous_state(&mvcc->txn, entries[i].sub, item->version,
                            item_lease(item));
        index_finger_delete(&mvcc->index, &finger, entries[i].main,
                            entries[i].sub);
        tail_push(&mvcc->tail, &entries[i]);
    }
    pthread_rwlock_unlock(&mvcc->lock);
    count_keys(mvcc, -(int64_t)n);
    deletion->count += (int64_t)n;
    for (size_t i = 0; i < n && deletion->deleted != NULL; i++)
        deletion->deleted(deletion->arg, keys[i]);
    fiber_spend(n);
}

/* Deletes those of the keys that are live. There must be at most CHUNK_DELETE,
 * in ascending order. */
static void delete_live_keys(struct mvcc *mvcc, const struct bytes *keys,
                             size_t n, struct deletion *deletion)
{
    struct bytes live[CHUNK_DELETE];
    struct index_finger finger;
    size_t n_live = 0;

    finger.leaf = NULL;
    pthread_rwlock_rdlock(&mvcc->lock);
    for (size_t i = 0; i < n; i++)
        if (index_finger_seek(&mvcc->index, &finger, keys[i]))
            live[n_live++] = keys[i];
    pthread_rwlock_unlock(&mvcc->lock);
    if (n_live > 0)
        tombstone_keys(mvcc, live, n_live, deletion);
}

void mvcc_txn_delete_keys(struct mvcc *mvcc, const struct bytes *keys, size_t n)
{
    struct deletion deletion = {0};

    CHECK(mvcc->txn.open);
    mvcc->txn.deletes += (uint32_t)n;
    while (n > 0) {
        size_t bytes = 0;
        size_t len = 0;

        while (len < n && len < CHUNK_DELETE && bytes < CHUNK_DELETE_BYTES)
            bytes += keys[len++].len;
        delete_live_keys(mvcc, keys, len, &deletion);
        keys += len;
        n -= len;
    }
}

/* Collects up to one chunk of live keys from the cursor. Needs the lock.
 * Returns false at the end of the range; otherwise sets `resume` to the last
 * key scanned. */
static bool find_live(struct mvcc *mvcc, struct index_cursor *cursor,
                      struct buf *resume, size_t *ends, size_t *n)
{
    struct buf *keys = &mvcc->own->keys;
    unsigned dead = 0;

    keys->len = 0;
    *n = 0;
    /* Deleted keys that are not yet compacted also count in `visited`, whose
     * limit bounds how long the lock is held. */
    for (size_t visited = 0; visited < 8 * CHUNK_DELETE && *n < CHUNK_DELETE &&
                             keys->len < CHUNK_DELETE_BYTES;
         visited++) {
        const struct item *item;

        if (dead == INDEX_DEAD_MAX) {
            index_pass_dead(&mvcc->index, cursor, resume);
            dead = 0;
        }
        item = index_next(cursor);
        if (item == NULL)
            return false;
        dead = item->tombstone ? dead + 1 : 0;
        if (dead > 0)
            continue;
        index_key(cursor, keys);
        ends[(*n)++] = keys->len;
    }
    resume->len = 0;
    index_key(cursor, resume);
    return true;
}

/* Deletes up to one chunk of live keys. Returns false at the end of the range;
 * otherwise sets `resume` to the last key scanned. */
static bool delete_chunk(struct mvcc *mvcc, struct bytes key, bool after,
                         struct bytes end, struct buf *resume,
                         struct deletion *deletion)
{
    struct bytes keys[CHUNK_DELETE];
    size_t ends[CHUNK_DELETE];
    struct index_cursor cursor;
    size_t start = 0;
    size_t n;
    bool more;

    pthread_rwlock_rdlock(&mvcc->lock);
    index_seek(&mvcc->index, key, after, end, &cursor);
    more = find_live(mvcc, &cursor, resume, ends, &n);
    pthread_rwlock_unlock(&mvcc->lock);
    for (size_t i = 0; i < n; i++) {
        keys[i] = bytes_of(mvcc->own->keys.data + start, ends[i] - start);
        start = ends[i];
    }
    if (n > 0)
        tombstone_keys(mvcc, keys, n, deletion);
    return more;
}

int64_t mvcc_txn_delete_each(struct mvcc *mvcc, struct bytes key,
                             struct bytes end,
                             void (*deleted)(void *arg, struct bytes key),
                             void *arg)
{
    struct deletion deletion = {.deleted = deleted, .arg = arg};
    struct buf *resume = &mvcc->own->resume;
    struct bytes bound;
    bool after = false;

    CHECK(mvcc->txn.open);
    mvcc->txn.deletes++;
    if (!range_bounds(end, &bound)) {
        delete_live_keys(mvcc, &key, 1, &deletion);
        return deletion.count;
    }
    /* The event loop's reader has no range in progress here, so its `resume`
     * buffer is free for this use. */
    while (delete_chunk(mvcc, key, after, bound, resume, &deletion)) {
        key = bytes_of(resume->data, resume->len);
        after = true;
    }
    return deletion.count;
}

int64_t mvcc_txn_delete(struct mvcc *mvcc, struct bytes key, struct bytes end)
{
    return mvcc_txn_delete_each(mvcc, key, end, NULL, NULL);
}

const struct mvcc_change *mvcc_txn_changes(const struct mvcc *mvcc, size_t *n)
{
    *n = mvcc->txn.len;
    return *n <= MVCC_LISTED_MAX ? mvcc->txn.changes : NULL;
}

struct mvcc_span mvcc_txn_span(const struct mvcc *mvcc)
{
    return mvcc->txn.span;
}

int64_t mvcc_txn_end(struct mvcc *mvcc)
{
    struct txn *txn = &mvcc->txn;
    int64_t rev = mvcc_revision(mvcc);

    CHECK(txn->open);
    txn->open = false;
    if (txn->len > 0) {
        rev++;
        /* This publishes the whole transaction at once, because readers never
         * request a revision above mvcc->revision. */
        atomic_store(&mvcc->revision, rev);
    }
    count_up(&mvcc->counters.puts, txn->puts);
    count_up(&mvcc->counters.deletes, txn->deletes);
    count_up(&mvcc->counters.put_bytes, txn->put_bytes);
    count_up(&mvcc->counters.added_bytes, txn->record_bytes);
    count_up(&mvcc->counters.records, txn->len);
    count_up(&mvcc->own->ranges, txn->ranges);
    count_up(&mvcc->counters.txns,
             (uint64_t)txn->puts + txn->deletes + txn->ranges > 1);
    return rev;
}
