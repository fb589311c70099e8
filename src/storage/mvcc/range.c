/* Serves range reads. It finds revisions in the index under the lock, then reads
 * their records from the tail or the store without it. */
#include "internal.h"

#include "chorad/base/fiber.h"
#include "record.h"
#include <stdlib.h>
#include <string.h>

/* Limits per chunk, during which the lock is held: keys collected for the
 * visitor, keys scanned, and bytes of collected keys. */
#define CHUNK_HITS 256
#define CHUNK_COUNT 2048
#define CHUNK_KEY_BYTES 1048576
/* count_at_once gives up if the tail has more changes than this after the
 * requested revision. */
#define NEWER_MAX 256
/* Copying this many bytes takes about as long as scanning one key. */
#define KEY_BYTES 512

/* Returns the error for a record that is neither in the tail nor in the store.
 * Either a compaction has deleted it meanwhile, or the store has lost it. */
static int missing(const struct mvcc *mvcc, int64_t rev)
{
    return mvcc_pruned(mvcc) > rev ? ERR_COMPACTED : ERR_CORRUPT;
}

static struct bytes from_tail(const struct mvcc *mvcc,
                              const struct item_rev *rev)
{
    const struct tail_entry *entry =
        tail_find(&mvcc->tail, rev->main, rev->sub);

    return entry != NULL ? tail_record(entry) : bytes_of(NULL, 0);
}

/* ---- a reader's budget ---- */

static int spend_keys(const struct mvcc_reader *reader, size_t keys)
{
    struct mvcc_budget *budget = reader->budget;

    if (budget == NULL)
        return 0;
    budget->keys -= (int64_t)keys;
    return budget->keys < 0 ? ERR_TOOBIG : 0;
}

static int spend_record(const struct mvcc_reader *reader, struct bytes record)
{
    struct mvcc_budget *budget = reader->budget;

    if (budget == NULL || record.data == NULL)
        return 0;
    budget->bytes -= (int64_t)record.len + MVCC_RECORD_COST;
    return budget->bytes < 0 ? ERR_TOOBIG : 0;
}

/* ---- records that are only measured ---- */

static bool wants_records(enum mvcc_want want)
{
    return want == MVCC_RECORDS || want == MVCC_MEASURE;
}

/* Returns how many bytes of records are read. Later records are only
 * measured. */
static size_t whole_bytes(const struct mvcc_range *range)
{
    return range->want == MVCC_MEASURE ? range->bytes : SIZE_MAX;
}

/* Subtracts a record's length from *whole, the bytes that may still be read.
 * Returns false if the record does not fit; it and all later records are then
 * only measured. */
static bool take_whole(size_t *whole, size_t bytes)
{
    bool fits = bytes <= *whole && *whole > 0;

    *whole = fits ? *whole - bytes : 0;
    return fits;
}

/* ---- hits ---- */

/* Copies what `want` needs of an item's revision from the index and the tail.
 * Call it before releasing the lock under which the item was found, because
 * other threads may then change both. */
static struct hit make_hit(const struct mvcc *mvcc, const struct item *item,
                           const struct item_rev *rev, enum mvcc_want want,
                           size_t *whole)
{
    struct hit hit = {.main = rev->main,
                      .sub = rev->sub,
                      .created = rev->created,
                      .version = rev->version};

    if (want == MVCC_LEASES) {
        hit.read = rev->main != item->main || rev->sub != item->sub;
        hit.lease = hit.read ? 0 : item_lease(item);
    } else if (wants_records(want)) {
        hit.read = take_whole(whole, rev->bytes);
        hit.record.len = rev->bytes;
    }
    if (hit.read)
        hit.record = bytes_of(from_tail(mvcc, rev).data, rev->bytes);
    return hit;
}

static bool is_in_store(const struct hit *hit)
{
    return hit->read && hit->record.data == NULL;
}

static struct bytes store_key_of(const struct hit *hit, uint8_t *space)
{
    return rev_encode((struct rev_key){.rev = {hit->main, hit->sub}}, space);
}

/* If any hit's record is in the store, begins a read transaction, prefetches
 * those records and sets *reading. The caller ends the transaction. A record
 * leaves the tail only once it is on disk, so a hit that was not in the tail is
 * in the store, unless a compaction has deleted it. */
static int prefetch_hits(struct mvcc_reader *reader, const struct hit *hits,
                         size_t n, bool *reading)
{
    uint8_t space[REV_KEY_MAX];

    for (size_t i = 0; i < n; i++) {
        int err;

        if (!is_in_store(&hits[i]))
            continue;
        err = *reading ? 0 : store_read_begin(reader->store);
        if (err < 0)
            return err;
        *reading = true;
        store_prefetch(reader->store, store_key_of(&hits[i], space));
    }
    return 0;
}

static int load_hit(struct mvcc_reader *reader, struct hit *hit, int64_t rev)
{
    uint8_t space[REV_KEY_MAX];
    int err = is_in_store(hit)
                  ? store_get(reader->store, STORE_KEY,
                              store_key_of(hit, space), &hit->record)
                  : 0;

    if (err == ERR_NOTFOUND)
        return missing(reader->mvcc, rev);
    return err < 0 ? err : spend_record(reader, hit->record);
}

static int visit_hit(const struct hit *hit, struct bytes key,
                     enum mvcc_want want, struct visitor visitor)
{
    struct mvcc_kv kv = {.key = key,
                         .create_rev = hit->created,
                         .mod_rev = hit->main,
                         .version = hit->version,
                         .lease = hit->lease,
                         .record = hit->record};
    struct mvcc_fields fields;

    if (want == MVCC_LEASES && hit->read) {
        if (mvcc_decode(hit->record, &fields) < 0)
            return ERR_CORRUPT;
        kv.lease = fields.lease;
        kv.record = bytes_of(NULL, 0);
    }
    return visitor.visit(visitor.arg, &kv);
}

/* ---- one key --------------------------------------------------------- */

static int range_one(struct mvcc_reader *reader, const struct mvcc_range *range,
                     int64_t rev, struct visitor visitor, int64_t *count)
{
    struct mvcc *mvcc = reader->mvcc;
    size_t whole = whole_bytes(range);
    struct item_rev found;
    const struct item *item;
    struct hit hit = {0};
    struct item room;
    bool reading = false;
    bool live;
    int err;

    /* The tail's records stay in memory until reader_exit, even after the lock
     * is released. */
    reader_enter(reader);
    pthread_rwlock_rdlock(&mvcc->lock);
    /* Check this under the lock. A compaction could otherwise remove the
     * revision from the index between the check and the lookup. */
    if (rev < oldest_readable(mvcc, range->pinned)) {
        pthread_rwlock_unlock(&mvcc->lock);
        reader_exit(reader);
        return ERR_COMPACTED;
    }
    /* Most reads are of one key, so this path avoids a range's cursor and key
     * copies. */
    item = index_find(&mvcc->index, range->key, &room);
    live = item != NULL && item_live_within(item, rev, range->changes, &found);
    if (live)
        hit = make_hit(mvcc, item, &found, range->want, &whole);
    pthread_rwlock_unlock(&mvcc->lock);

    err = prefetch_hits(reader, &hit, 1, &reading);
    if (err == 0)
        err = load_hit(reader, &hit, rev);
    if (err == 0 && live && range->want != MVCC_COUNT)
        err = visit_hit(&hit, range->key, range->want, visitor);
    if (reading)
        store_read_end(reader->store);
    reader_exit(reader);
    *count = live;
    fiber_spend(1 + hit.record.len / KEY_BYTES);
    return err;
}

/* ---- many keys ------------------------------------------------------- */

/* The state of a range read between its chunks. */
struct walk {
    struct mvcc_reader *reader;
    struct bytes key;
    struct bytes end;
    int64_t rev;
    uint32_t changes;
    bool pinned;
    int64_t left;   /* keys that may still be visited */
    int64_t enough; /* counting may stop at this many keys */
    int64_t count;
    size_t whole; /* bytes of records that may still be read */
    enum mvcc_want want;
    /* For page_counts.h. `list.rev` is 0 unless the count needs them. */
    struct paged_list list;
    struct buf last_key; /* the one that has reached the limit */
    /* Unless it is empty, `count` also includes the keys from this one up to the
     * range. */
    struct buf counted_from;
    bool counted; /* `count` is known without a scan */
    bool resumed;
    bool done;
    size_t n_hits;
    size_t n_read; /* hits whose records are needed */
    size_t n_seen; /* keys scanned in this chunk */
};

static void add_hit(struct walk *walk, const struct index_cursor *cursor,
                    const struct item *item, const struct item_rev *rev)
{
    struct mvcc_reader *reader = walk->reader;
    struct hit *hit = &reader->hits[walk->n_hits++];

    *hit = make_hit(reader->mvcc, item, rev, walk->want, &walk->whole);
    hit->key_at = reader->keys.len;
    index_key(cursor, &reader->keys);
    hit->key_len = reader->keys.len - hit->key_at;
    walk->left--;
    if (walk->left == 0 && walk->list.rev != 0)
        index_key(cursor, &walk->last_key);
    walk->n_read += hit->read;
}

static bool is_within(const struct walk *walk, struct bytes key)
{
    return bytes_cmp(key, walk->key) >= 0 &&
           (walk->end.data == NULL || bytes_cmp(key, walk->end) < 0);
}

/* Returns 0 unless the entry is the newest change of a key in the range. For
 * such an entry, returns 1 if the key has become live since the walk's
 * revision, -1 if it has ceased to be live, and otherwise 0. */
static int64_t change_since(const struct walk *walk,
                            const struct tail_entry *entry)
{
    struct bytes key = record_key(tail_record(entry));
    const struct item *item;
    struct item_rev rev;
    struct item room;

    if (!is_within(walk, key))
        return 0;
    item = index_find(&walk->reader->mvcc->index, key, &room);
    /* Count each key only once, at its newest change. */
    if (item == NULL || item->main != entry->main || item->sub != entry->sub)
        return 0;
    return !item->tombstone - item_live_at(item, walk->rev, &rev);
}

/* Counts the whole range from the index's live counts. Needs the lock. Those
 * counts include the newest changes, even of an open transaction. Under write
 * load the reader's revision is usually a few changes old, so the count is
 * corrected from the tail. Returns false if the revision is too old for that;
 * the keys must then be counted one by one. */
static bool count_at_once(struct walk *walk)
{
    const struct mvcc *mvcc = walk->reader->mvcc;
    size_t newer = tail_search(&mvcc->tail, walk->rev + 1, 0);

    /* Some of the newer changes have been flushed, and have left the tail. */
    if (mvcc_revision(mvcc) > walk->rev &&
        tail_first_main(&mvcc->tail) > walk->rev + 1)
        return false;
    if (mvcc->tail.len - newer > NEWER_MAX)
        return false;
    walk->count = (int64_t)index_count(&mvcc->index, walk->key, walk->end);
    for (size_t i = newer; i < mvcc->tail.len; i++)
        walk->count -= change_since(walk, tail_at(&mvcc->tail, i));
    return true;
}

/* Takes the count from an earlier page of the list. Only a complete count of a
 * committed revision can be shared. Needs the lock. */
static bool count_from_last_page(struct walk *walk)
{
    struct mvcc *mvcc = walk->reader->mvcc;

    if (walk->enough != INT64_MAX || walk->changes != 0 ||
        walk->rev > mvcc_revision(mvcc) || !is_within(walk, walk->key))
        return false;
    walk->list =
        (struct paged_list){walk->rev, atomic_load(&mvcc->swaps), walk->end};
    walk->count = page_counts_find(&mvcc->page_counts, &walk->list, walk->key,
                                   &walk->counted_from);
    return walk->count > 0;
}

/* Returns true if nothing has changed since the walk's revision. Keys that the
 * index marks as deleted are then also deleted at that revision. Needs the
 * lock. */
static bool is_newest(const struct walk *walk)
{
    const struct mvcc *mvcc = walk->reader->mvcc;

    return mvcc_revision(mvcc) <= walk->rev &&
           tail_search(&mvcc->tail, walk->rev + 1, 0) == mvcc->tail.len;
}

static bool has_enough(const struct walk *walk)
{
    return walk->left <= 0 && (walk->counted || walk->count >= walk->enough);
}

/* Scans the next chunk of the index, and collects its hits. Needs the lock. */
static void collect(struct walk *walk)
{
    struct mvcc_reader *reader = walk->reader;
    struct index_cursor cursor;
    unsigned dead = 0;

    walk->n_hits = 0;
    walk->n_read = 0;
    walk->n_seen = 0;
    reader->keys.len = 0;
    index_seek(&reader->mvcc->index, walk->key, walk->resumed, walk->end,
               &cursor);
    /* Keys that are not live at the revision also count toward CHUNK_COUNT,
     * which bounds how long the lock is held. */
    for (; walk->n_seen < CHUNK_COUNT && walk->n_hits < CHUNK_HITS &&
           reader->keys.len < CHUNK_KEY_BYTES && !has_enough(walk);
         walk->n_seen++) {
        const struct item *item;
        struct item_rev rev;

        if (dead == INDEX_DEAD_MAX && is_newest(walk)) {
            index_pass_dead(&reader->mvcc->index, &cursor, &reader->resume);
            dead = 0;
        }
        item = index_next(&cursor);
        if (item == NULL) {
            walk->done = true;
            return;
        }
        dead++;
        if (!item_live_within(item, walk->rev, walk->changes, &rev))
            continue;
        dead = 0;
        walk->count += !walk->counted;
        if (walk->left > 0)
            add_hit(walk, &cursor, item, &rev);
    }
    walk->done = has_enough(walk);
    if (walk->done)
        return;
    /* Copy the key to resume at, because a compaction may remove it from the
     * index before the next chunk. */
    reader->resume.len = 0;
    index_key(&cursor, &reader->resume);
    walk->key = bytes_of(reader->resume.data, reader->resume.len);
    walk->resumed = true;
}

static struct bytes hit_key(const struct mvcc_reader *reader,
                            const struct hit *hit)
{
    return bytes_of(reader->keys.data + hit->key_at, hit->key_len);
}

static int visit_hits(struct walk *walk, struct visitor visitor)
{
    struct mvcc_reader *reader = walk->reader;
    bool reading = false;
    int err = prefetch_hits(reader, reader->hits, walk->n_hits, &reading);

    for (size_t i = 0; i < walk->n_hits && err == 0; i++) {
        struct hit *hit = &reader->hits[i];

        err = load_hit(reader, hit, walk->rev);
        if (err == 0)
            err = visit_hit(hit, hit_key(reader, hit), walk->want, visitor);
    }
    if (reading)
        store_read_end(reader->store);
    return err;
}

/* Returns the cost of the chunk, in scanned keys. */
static size_t chunk_cost(const struct walk *walk)
{
    size_t cost = walk->n_seen;

    for (size_t i = 0; i < walk->n_hits; i++)
        cost += walk->reader->hits[i].key_len / KEY_BYTES;
    return cost;
}

static int walk_chunk(struct walk *walk, struct visitor visitor)
{
    struct mvcc_reader *reader = walk->reader;
    struct mvcc *mvcc = reader->mvcc;
    int err;

    reader_enter(reader);
    pthread_rwlock_rdlock(&mvcc->lock);
    /* Check this for every chunk: a compaction may have removed keys of the
     * range since the previous one. */
    if (walk->rev < oldest_readable(mvcc, walk->pinned)) {
        pthread_rwlock_unlock(&mvcc->lock);
        reader_exit(reader);
        return ERR_COMPACTED;
    }
    /* If only a few keys must be counted, scanning them is faster. */
    if (!walk->resumed && walk->enough > CHUNK_HITS)
        walk->counted = count_at_once(walk) || count_from_last_page(walk);
    collect(walk);
    pthread_rwlock_unlock(&mvcc->lock);
    err = spend_keys(reader, chunk_cost(walk));
    if (err == 0)
        err = visit_hits(walk, visitor);
    reader_exit(reader);
    return err;
}

static int walk_to_end(struct walk *walk, struct visitor visitor)
{
    int err = 0;

    while (err == 0 && !walk->done) {
        err = walk_chunk(walk, visitor);
        fiber_spend(walk->n_seen + walk->n_read);
    }
    return err;
}

/* Subtracts the keys before `start` from a count that an earlier page has
 * provided. */
static int discount_passed_keys(struct walk *walk, struct bytes start)
{
    struct walk passed = {
        .reader = walk->reader,
        .key = bytes_of(walk->counted_from.data, walk->counted_from.len),
        .end = start,
        .rev = walk->rev,
        .pinned = walk->pinned,
        /* This is never reached, but keeps the walk from using page counts. */
        .enough = INT64_MAX - 1,
        .want = MVCC_COUNT};
    int err = walk_to_end(&passed, (struct visitor){0});

    walk->count -= passed.count;
    return err;
}

int range_at(struct mvcc_reader *reader, const struct mvcc_range *range,
             int64_t rev, struct visitor visitor, int64_t *count)
{
    struct walk walk = {.reader = reader,
                        .key = range->key,
                        .rev = rev,
                        .changes = range->changes,
                        .pinned = range->pinned,
                        .left = range->limit > 0 ? range->limit : INT64_MAX,
                        .enough = range->enough > 0 ? range->enough : INT64_MAX,
                        .whole = whole_bytes(range),
                        .want = range->want};
    int err;

    *count = 0;
    if (!range_bounds(range->end, &walk.end))
        return range_one(reader, range, rev, visitor, count);
    if (walk.want == MVCC_COUNT)
        walk.left = 0;
    if (reader->hits == NULL)
        reader->hits = mem_alloc(CHUNK_HITS * sizeof(*reader->hits));
    err = walk_to_end(&walk, visitor);
    if (err == 0 && walk.counted_from.len > 0)
        err = discount_passed_keys(&walk, range->key);
    if (err == 0 && walk.last_key.len > 0)
        page_counts_add(&reader->mvcc->page_counts, &walk.list, range->key,
                        bytes_of(walk.last_key.data, walk.last_key.len),
                        walk.count - range->limit);
    buf_close(&walk.last_key);
    buf_close(&walk.counted_from);
    *count = walk.count;
    return err;
}

int mvcc_last_change(struct mvcc_reader *reader, struct bytes key, int64_t rev,
                     struct mvcc_kv *out)
{
    struct mvcc *mvcc = reader->mvcc;
    const struct item *item;
    struct item_rev found;
    struct item room;
    bool known;

    pthread_rwlock_rdlock(&mvcc->lock);
    item = index_find(&mvcc->index, key, &room);
    known = item != NULL && item_at(item, rev, &found);
    pthread_rwlock_unlock(&mvcc->lock);
    if (!known)
        return ERR_NOTFOUND;
    *out = (struct mvcc_kv){.key = key, .mod_rev = found.main};
    if (!found.tombstone) {
        out->create_rev = found.created;
        out->version = found.version;
    }
    return 0;
}

/* Returns true if a read of the current revision can be retried: a compaction
 * or mvcc_swap has made that revision unreadable before any key was visited. */
static bool overtaken(const struct mvcc_reader *reader,
                      const struct mvcc_range *range, int64_t rev, int err,
                      bool visited)
{
    return err == ERR_COMPACTED && range->rev <= 0 && !visited &&
           mvcc_revision(reader->mvcc) > rev;
}

struct counting {
    struct visitor visitor;
    bool any;
};

static int visit_counting(void *arg, const struct mvcc_kv *kv)
{
    struct counting *c = arg;

    c->any = true;
    return c->visitor.visit(c->visitor.arg, kv);
}

int mvcc_range(struct mvcc_reader *reader, const struct mvcc_range *range,
               mvcc_visit_cb visit, void *arg, struct mvcc_range_result *result)
{
    struct counting counting = {{visit, arg}, false};
    int64_t rev;
    int err;

    atomic_fetch_add_explicit(&reader->ranges, 1, memory_order_relaxed);
    do {
        int64_t current = mvcc_revision(reader->mvcc);

        rev = range->rev <= 0 ? current : range->rev;
        result->rev = current;
        result->count = 0;
        if (rev > current)
            return ERR_FUTURE_REV;
        err = range_at(reader, range, rev,
                       (struct visitor){visit_counting, &counting},
                       &result->count);
    } while (overtaken(reader, range, rev, err, counting.any));
    return err;
}
