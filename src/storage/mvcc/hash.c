/* Computes HashKV over the key bucket. Members that have applied the same
 * operations get the same hash for the same hash_rev and compact_rev, unless no
 * key counts as kept; see struct kept and hasher_result. */
#include "pin.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/metrics.h"
#include "chorad/base/units.h"
#include "record.h"
#include <string.h>

/* ---- the hashes that compactions have computed ------------------------ */

void hash_remember(struct mvcc *mvcc, const struct mvcc_hash *hash)
{
    size_t at;

    log_info("storing new hash", LOG_U64("hash", hash->hash),
             LOG_I64("revision", hash->hash_rev),
             LOG_I64("compact-revision", hash->compact_rev));
    pthread_mutex_lock(&mvcc->hash_lock);
    if (mvcc->n_hashes == HASHES_MAX) {
        mvcc->n_hashes--;
        memmove(mvcc->hashes, mvcc->hashes + 1,
                mvcc->n_hashes * sizeof(mvcc->hashes[0]));
    }
    /* Compaction revisions only increase, so appending keeps the array
     * sorted. */
    at = mvcc->n_hashes++;
    mvcc->hashes[at] = *hash;
    pthread_mutex_unlock(&mvcc->hash_lock);
}

static bool stored_hash(struct mvcc *mvcc, int64_t rev, struct mvcc_hash *out)
{
    bool found = false;

    pthread_mutex_lock(&mvcc->hash_lock);
    for (size_t i = 0; i < mvcc->n_hashes && !found; i++) {
        if (mvcc->hashes[i].hash_rev == rev) {
            *out = mvcc->hashes[i];
            found = true;
        }
    }
    pthread_mutex_unlock(&mvcc->hash_lock);
    return found;
}

size_t mvcc_hashes(struct mvcc *mvcc, struct mvcc_hash *out, size_t max)
{
    size_t n;

    pthread_mutex_lock(&mvcc->hash_lock);
    n = mvcc->n_hashes < max ? mvcc->n_hashes : max;
    memcpy(out, mvcc->hashes + mvcc->n_hashes - n, n * sizeof(*out));
    pthread_mutex_unlock(&mvcc->hash_lock);
    return n;
}

/* ---- hashing on demand ------------------------------------------------ */

struct scan {
    struct mvcc *mvcc;
    struct hasher hasher;
    /* If set, a record at or below the compacted revision is hashed only if it
     * is live at `live_at`. */
    bool omits_compacted;
    int64_t live_at;
    int err; /* from a damaged record */
};

/* Returns whether the record is its key's live revision at `rev`. The index
 * still has that revision, because hash_once holds a pin at or below `rev`. */
static bool is_live(struct mvcc *mvcc, int64_t rev, const struct rev_key *at,
                    struct bytes record)
{
    struct item_rev newest;
    const struct item *item;
    struct item room;
    bool live;

    pthread_rwlock_rdlock(&mvcc->lock);
    item = index_find(&mvcc->index, record_key(record), &room);
    live = item != NULL && item_live_at(item, rev, &newest) &&
           newest.main == at->rev.main && newest.sub == at->rev.sub;
    pthread_rwlock_unlock(&mvcc->lock);
    return live;
}

static int hash_record(void *arg, struct bytes key, struct bytes record)
{
    struct scan *scan = arg;
    struct rev_key at;

    if (store_ends_jobs(scan->mvcc->store))
        return ERR_STOPPED;
    if (rev_decode(key, &at) < 0) {
        scan->err = ERR_CORRUPT;
        return STORE_ENOUGH;
    }
    if (at.rev.main > scan->hasher.rev)
        return STORE_ENOUGH;
    if (at.rev.main <= scan->hasher.compacted && scan->omits_compacted &&
        !is_live(scan->mvcc, scan->live_at, &at, record))
        return 0;
    hasher_add(&scan->hasher, &at, true, key, record);
    return 0;
}

/* The search for a key that etcd's HashKV counts as kept, which is one that is
 * live at `rev`. A key that was deleted and put again in that same revision
 * does not count, because etcd examines the generation that ended there. */
struct kept {
    struct mvcc *mvcc;
    int64_t rev;
    bool any;
};

static int stop_at_kept(void *arg, const struct mvcc_kv *kv)
{
    struct kept *kept = arg;
    const struct item *item;
    struct item room;

    kept->any = true;
    if (kv->create_rev == kept->rev) {
        pthread_rwlock_rdlock(&kept->mvcc->lock);
        item = index_find(&kept->mvcc->index, kv->key, &room);
        kept->any = item == NULL || !item_reborn_at(item, kept->rev);
        pthread_rwlock_unlock(&kept->mvcc->lock);
    }
    return kept->any ? MVCC_ENOUGH : 0;
}

/* Sets *any if at least one key counts as kept at `rev`; see struct kept. */
static int any_kept(struct mvcc *mvcc, struct mvcc_reader *reader, int64_t rev,
                    bool *any)
{
    static const struct mvcc_range all = {
        .key = {(const uint8_t *)"", 0},
        .end = {(const uint8_t *)"", 1},
        .want = MVCC_KEYS,
    };
    struct kept kept = {.mvcc = mvcc, .rev = rev};
    int64_t count;
    int err = range_at(reader, &all, rev, (struct visitor){stop_at_kept, &kept},
                       &count);

    *any = kept.any;
    return err < 0 ? err : 0;
}

static int hash_at(struct mvcc *mvcc, struct mvcc_reader *reader,
                   struct mvcc_hash *out)
{
    struct scan scan = {.mvcc = mvcc};
    bool compacting = atomic_load(&mvcc->finished) < out->compact_rev;
    bool any;
    int err = any_kept(mvcc, reader, out->hash_rev, &any);

    if (err == 0)
        /* The scan sees only what is on disk. */
        err = store_flush_wait(mvcc->store);
    if (err == 0)
        err = store_read_begin(reader->store);
    if (err < 0)
        return err;
    /* If no key is kept, etcd hashes every stored record. A running compaction
     * has deleted different records on each member, so hash only those that it
     * will leave. */
    scan.live_at = any ? out->hash_rev : out->compact_rev;
    scan.omits_compacted = any || compacting;
    hasher_init(&scan.hasher, out->compact_rev, out->hash_rev, any);
    scan.hasher.is_empty = !any;
    err = store_scan_once(reader->store, STORE_KEY, bytes_of("", 0),
                          hash_record, &scan);
    store_read_end(reader->store);
    *out = hasher_result(&scan.hasher);
    out->incomparable = compacting && !any;
    return err < 0 ? err : scan.err;
}

/* Returns the hash for a negative revision, which covers no records. */
static int hash_of_nothing(struct mvcc *mvcc, int64_t rev,
                           struct mvcc_hash *out)
{
    struct hasher hasher;

    *out = (struct mvcc_hash){.compact_rev = mvcc_compacted(mvcc),
                              .hash_rev = rev};
    hasher_init(&hasher, out->compact_rev, rev, false);
    out->hash = hasher.crc;
    return 0;
}

static int hash_once(struct mvcc *mvcc, int64_t rev, struct mvcc_hash *out)
{
    uint64_t begin = clock_mono_ns();
    struct mvcc_reader *reader;
    struct mvcc_pin held;
    int64_t current;
    int err;

    /* A hash that a compaction has stored is the same on all members, whatever
     * each has deleted since. As in etcd, this lookup comes first: after a
     * compaction at revision 0, `rev` 0 selects its hash instead of the current
     * revision. */
    if (stored_hash(mvcc, rev, out))
        return 0;
    current = mvcc_revision(mvcc);
    if (rev > current)
        return ERR_FUTURE_REV;
    if (rev < 0)
        return hash_of_nothing(mvcc, rev, out);
    *out = (struct mvcc_hash){.hash_rev = rev > 0 ? rev : current};
    err = mvcc_reader_open(mvcc, &reader);
    if (err < 0)
        return err;
    /* The pin keeps later compactions from removing anything until the hash is
     * complete. */
    pin_add_strict(mvcc, &held);
    out->compact_rev = held.rev;
    err = out->hash_rev < out->compact_rev ? ERR_COMPACTED
                                           : hash_at(mvcc, reader, out);
    pin_remove(&held);
    mvcc_reader_close(reader);
    metric_observe(metrics_hash_rev_seconds(),
                   (double)(clock_mono_ns() - begin) / NS_PER_S);
    return err;
}

/* Retries if mvcc_swap ran meanwhile, because the hash could then mix old and
 * new contents. */
int mvcc_hash_kv(struct mvcc *mvcc, int64_t rev, struct mvcc_hash *out)
{
    uint64_t swaps;
    int err;

    do {
        swaps = atomic_load(&mvcc->swaps);
        err = hash_once(mvcc, rev, out);
    } while (swaps != atomic_load(&mvcc->swaps));
    return err;
}

int mvcc_hash(struct mvcc *mvcc, uint32_t *hash, int64_t *rev)
{
    uint64_t begin = clock_mono_ns();
    int err = store_hash(mvcc->store, hash);

    *rev = mvcc_revision(mvcc);
    metric_observe(metrics_hash_seconds(),
                   (double)(clock_mono_ns() - begin) / NS_PER_S);
    return err;
}
