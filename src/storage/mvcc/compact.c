/* Compacts old revisions. Readers lose access at once; the index and the store are
 * cleaned in the background.
 *
 *   mvcc_compact --> INDEX ----------------> RECORDS --------------> finished
 *   (the loop)       waits for the pins      batches of the key      hash,
 *                    below `rev`, then       bucket up to `rev`,     log, done
 *                    pieces of the tree      hashed, then deleted
 *                    `----------- flush thread -----------'
 *
 * What the index lets go of is noted, so that no record has to be looked for in
 * it: the loop would wait for each of these looks whose thread has lost the
 * processor.
 *
 * A crash in between leaves scheduledCompactRev above finishedCompactRev on
 * disk, and mvcc_open starts again from the beginning. */
#include "compact.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/metrics.h"
#include "chorad/base/size.h"
#include "chorad/base/units.h"
#include "pin.h"
#include "record.h"
#include <stdlib.h>

/* Items compacted under one hold of the lock, and in one step. Readers and the
 * loop wait for a chunk, the flush of new writes for a step. */
#define CHUNK_ITEMS 64
#define CHUNK_BYTES 1048576 /* of keys that go */
#define CHUNK_REVS 1024
#define STEP_CHUNKS 128
/* Whatever a step frees, the loop's next malloc has to sort. */
#define STEP_REVS 512
#define PIN_POLL_NS (50 * NS_PER_MS)

enum phase { PHASE_INDEX, PHASE_RECORDS };

struct compaction {
    struct mvcc *mvcc;
    struct compact_request request;
    struct pin_wait wait;

    enum phase phase;
    uint64_t began_ns; /* the phase */
    struct buf resume; /* INDEX: the last key of the chunk before */
    struct buf gone;   /* the keys that a chunk takes away */
    bool any_kept;
    uint32_t noted; /* revisions of the key behind `resume`; 0: none */
    struct mvcc_rev *dropped;
    size_t n_dropped;
    size_t cap_dropped;

    size_t past;          /* RECORDS: so many of `dropped` lie behind */
    struct mvcc_rev next; /* where the next batch begins */
    struct hasher hasher;
    uint32_t batch;
    uint64_t deleted;
    int err;
};

static uint64_t ms_since(uint64_t begin_ns)
{
    return (clock_mono_ns() - begin_ns) / NS_PER_MS;
}

/* ---- the index ------------------------------------------------------- */

/* The newest revision stays, or is a tombstone, which needs no note. False: there
 * are `max` notes, and the next chunk goes on with this key. Until then its
 * revisions up to the compaction's don't change. */
static bool note_dropped(struct compaction *c, const struct item *item,
                         size_t max)
{
    uint32_t n = item_count(item, c->request.rev);

    for (; c->noted + 1 < n; c->noted++) {
        struct item_rev at;

        if (c->n_dropped == max)
            return false;
        item_get(item, c->noted, &at);
        c->dropped[c->n_dropped++] = (struct mvcc_rev){at.main, at.sub};
    }
    c->noted = 0;
    return true;
}

/* One piece of the tree under the lock; false at its end. */
static bool compact_chunk(struct mvcc *mvcc, struct compaction *c, bool resumed)
{
    size_t ends[CHUNK_ITEMS];
    const struct item *item = NULL;
    struct index_cursor cursor;
    size_t start = 0;
    size_t notes_max = c->n_dropped + CHUNK_REVS;
    size_t n_gone = 0;

    /* Before the lock: megabytes may have to move for it. */
    c->dropped =
        mem_grow(c->dropped, &c->cap_dropped, notes_max, sizeof(c->dropped[0]));
    pthread_rwlock_wrlock(&mvcc->lock);
    index_seek(&mvcc->index, bytes_of(c->resume.data, c->resume.len),
               resumed && c->noted == 0, bytes_of(NULL, 0), &cursor);
    for (size_t n = 0; n < CHUNK_ITEMS && c->gone.len < CHUNK_BYTES &&
                       c->n_dropped < notes_max;
         n++) {
        enum item_left left;

        item = index_next(&cursor);
        if (item == NULL || !note_dropped(c, item, notes_max))
            break;
        left = index_compact(&mvcc->index, &cursor, c->request.rev);
        c->any_kept = c->any_kept || left == ITEM_KEPT;
        if (left != ITEM_GONE)
            continue;
        index_key(&cursor, &c->gone);
        ends[n_gone++] = c->gone.len;
    }
    if (item != NULL) {
        c->resume.len = 0;
        index_key(&cursor, &c->resume);
    }
    /* Only now: a removal would move what the cursor points to. */
    for (size_t i = 0; i < n_gone; i++) {
        index_remove(&mvcc->index,
                     bytes_of(c->gone.data + start, ends[i] - start));
        start = ends[i];
    }
    c->gone.len = 0;
    pthread_rwlock_unlock(&mvcc->lock);
    return item != NULL;
}

static int order_revs(const void *a, const void *b)
{
    const struct mvcc_rev *l = a;
    const struct mvcc_rev *r = b;

    if (l->main != r->main)
        return l->main < r->main ? -1 : 1;
    return (l->sub > r->sub) - (l->sub < r->sub);
}

static void begin_records(struct compaction *c)
{
    if (c->n_dropped > 0)
        qsort(c->dropped, c->n_dropped, sizeof(c->dropped[0]), order_revs);
    metric_observe(metrics_index_pause_ms(), (double)ms_since(c->began_ns));
    hasher_init(&c->hasher, c->request.prev, c->request.rev, c->any_kept);
    c->phase = PHASE_RECORDS;
    c->began_ns = clock_mono_ns();
}

static int64_t step_index(struct mvcc *mvcc, struct compaction *c)
{
    size_t enough = c->n_dropped + STEP_REVS;

    if (c->began_ns == 0) {
        /* The one before has failed. What it was to take isn't known any more:
         * this one would take the tombstones behind, and the keys come back. */
        if (atomic_load(&mvcc->finished) != c->request.prev) {
            c->err = ERR_CORRUPT;
            return -1;
        }
        if (!pin_try_prune(mvcc, &c->wait))
            return (int64_t)PIN_POLL_NS;
        log_info("compact tree index", LOG_I64("revision", c->request.rev));
        c->began_ns = clock_mono_ns();
        /* Before the empty key, which a restored snapshot may have. */
        buf_reserve(&c->resume, 1);
        if (!compact_chunk(mvcc, c, false)) {
            begin_records(c);
            return 0;
        }
    }
    for (int i = 0; i < STEP_CHUNKS && c->n_dropped < enough; i++) {
        if (!compact_chunk(mvcc, c, true)) {
            begin_records(c);
            break;
        }
    }
    return 0;
}

/* ---- the records ----------------------------------------------------- */

/* Records come in the order of their revisions. */
static bool keeps_revision(struct compaction *c, const struct rev_key *at)
{
    /* Also one that the index has never known, as a tombstone on a deleted key
     * is. */
    if (at->tombstone && at->rev.main < c->request.rev)
        return false;
    while (c->past < c->n_dropped &&
           order_revs(&c->dropped[c->past], &at->rev) < 0)
        c->past++;
    return c->past == c->n_dropped ||
           order_revs(&c->dropped[c->past], &at->rev) != 0;
}

static enum store_verdict judge_revision(void *arg, struct bytes key,
                                         struct bytes record)
{
    struct compaction *c = arg;
    struct rev_key at;
    bool kept;

    if (rev_decode(key, &at) != 0) {
        c->err = ERR_CORRUPT;
        return STORE_STOP;
    }
    if (at.rev.main > c->request.rev ||
        c->batch == c->mvcc->config.compact_batch)
        return STORE_STOP;
    c->batch++;
    /* Where the next batch goes on, whether this record stays or not. */
    c->next = (struct mvcc_rev){at.rev.main, at.rev.sub + 1};
    kept = keeps_revision(c, &at);
    hasher_add(&c->hasher, &at, kept, key, record);
    if (kept)
        return STORE_KEEP;
    c->deleted++;
    return STORE_DROP;
}

static int64_t step_records(struct mvcc *mvcc, struct compaction *c,
                            struct store_txn *txn)
{
    uint64_t begin = clock_mono_ns();
    uint64_t deleted = c->deleted;
    uint8_t space[REV_KEY_MAX];
    struct bytes from = rev_encode((struct rev_key){.rev = c->next}, space);

    c->batch = 0;
    if (store_txn_scan(txn, STORE_KEY, from, judge_revision, c) < 0)
        return -1;
    if (c->err < 0)
        return -1;
    if (c->batch == mvcc->config.compact_batch) {
        metric_observe(metrics_db_pause_ms(), (double)ms_since(begin));
        /* The pause is for what was written. Most of a large store is only
         * read, at each compaction, and would take 10 s a million records. */
        return c->deleted > deleted ? (int64_t)mvcc->config.compact_pause_ns
                                    : 0;
    }
    /* In the transaction of the last deletions, so that it is never there
     * before they are. */
    c->err = store_txn_put(
        txn, STORE_META, bytes_of(META_FINISHED, sizeof(META_FINISHED) - 1),
        rev_encode((struct rev_key){.rev = {c->request.rev, 0}}, space));
    metric_observe(metrics_db_pause_ms(), (double)ms_since(begin));
    return -1;
}

/* ---- the job --------------------------------------------------------- */

/* The index lies in memory: the transactions of its steps stay empty. */
static int64_t compact_step(void *arg, struct store_txn *txn)
{
    struct compaction *c = arg;

    return c->phase == PHASE_INDEX ? step_index(c->mvcc, c)
                                   : step_records(c->mvcc, c, txn);
}

static void report_compaction(const struct mvcc *mvcc,
                              const struct compaction *c)
{
    struct store_size size = store_size(mvcc->store);
    uint64_t now_s = clock_wall_ns() / NS_PER_S;
    char *total = size_text(size.total);
    char *in_use = size_text(size.in_use);

    log_info("finished scheduled compaction",
             LOG_I64("compact-revision", c->request.rev),
             LOG_NS("took", clock_mono_ns() - c->began_ns),
             LOG_U64("number-of-keys-compacted", c->deleted),
             LOG_U64("hash", c->hasher.crc),
             LOG_U64("current-db-size-bytes", size.total),
             LOG_STR("current-db-size", total),
             LOG_U64("current-db-size-in-use-bytes", size.in_use),
             LOG_STR("current-db-size-in-use", in_use));
    free(total);
    free(in_use);
    metric_observe(metrics_db_total_ms(), (double)ms_since(c->began_ns));
    metric_add(metrics_compact_keys(), (double)c->deleted);
    metric_set(metrics_compact_last(), (double)now_s);
}

static void end_compaction(struct mvcc *mvcc, const struct compaction *c)
{
    struct mvcc_hash hash = {.hash = c->hasher.crc,
                             .compact_rev = c->request.prev,
                             .hash_rev = c->request.rev};

    report_compaction(mvcc, c);
    if (c->request.complete)
        hash_remember(mvcc, &hash);
    else
        log_info("previous compaction was interrupted, skip storing "
                 "compaction hash value");
    atomic_store(&mvcc->finished, c->request.rev);
}

static void compaction_finished(void *arg, int err)
{
    struct compaction *c = arg;

    if (err == 0)
        err = c->err;
    if (err == 0)
        end_compaction(c->mvcc, c);
    else
        log_warn("Failed compaction", LOG_STR("error", err_text(err)));
    if (c->request.done != NULL)
        c->request.done(c->request.arg, err);
    buf_close(&c->resume);
    buf_close(&c->gone);
    free(c->dropped);
    free(c);
}

void compact_start(struct mvcc *mvcc, const struct compact_request *request)
{
    struct compaction *c = mem_zalloc(sizeof(*c));

    c->mvcc = mvcc;
    c->request = *request;
    c->wait = pin_begin_wait(mvcc, request->rev, request->done != NULL);
    store_job(mvcc->store, compact_step, compaction_finished, c);
}

int mvcc_compact(struct mvcc *mvcc, int64_t rev,
                 void (*done)(void *arg, int err), void *arg)
{
    int64_t prev = atomic_load(&mvcc->compacted);
    struct compact_request request = {.rev = rev,
                                      .prev = prev,
                                      .complete =
                                          atomic_load(&mvcc->finished) == prev,
                                      .done = done,
                                      .arg = arg};
    uint8_t space[REV_KEY_MAX];

    if (rev <= prev)
        return ERR_COMPACTED;
    if (rev > mvcc_revision(mvcc))
        return ERR_FUTURE_REV;
    /* prev is also the newest one scheduled. Readers below `rev` are refused
     * from here on, before anything is taken away. */
    atomic_store(&mvcc->compacted, rev);
    store_put(mvcc->store, STORE_META,
              bytes_of(META_SCHEDULED, sizeof(META_SCHEDULED) - 1),
              rev_encode((struct rev_key){.rev = {rev, 0}}, space));
    /* The job begins when that record is on disk. Otherwise a crash could leave
     * a store that lacks records and doesn't say so. */
    compact_start(mvcc, &request);
    if (done != NULL)
        store_unthrottle_check(mvcc->store);
    return 0;
}
