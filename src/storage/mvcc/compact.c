/* Runs compactions. Readers lose access to old revisions at once, and a job on the flush
 * thread then removes them in steps:
 *
 *   PINS -----------> INDEX ---------> LISTED ------------> SCAN
 *   waits for the     drops old        deletes records      deletes or lists the
 *   pins below        revisions and    that an earlier      records that are not
 *   `rev`             notes them       compaction listed    yet listed
 *
 * To list a record is to add it to the CRC list (crc_list.h).
 *
 * Steps alternate with the flushes of new writes. A compaction that lags behind the
 * writes takes larger steps without pauses. Flushes then get less time, and the limit on
 * unflushed bytes slows the writers.
 *
 * A crash leaves scheduledCompactRev above finishedCompactRev on disk, and mvcc_open
 * starts the compaction again. */
#include "compaction.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/metrics.h"
#include "chorad/base/rare.h"
#include "chorad/base/size.h"
#include "chorad/base/units.h"
#include "record.h"
#include <stdlib.h>

/* Index steps are small, because the event loop's next malloc has to sort all
 * heap chunks that a step has freed. */
#define INDEX_STEP_REVS 512
#define PIN_POLL_NS (50 * NS_PER_MS)
/* Work is counted in revisions that the index drops and in records that are
 * visited. A write causes about two units of work. At four units per write, a
 * compaction therefore takes about half of the time until the next one. */
#define WORK_PER_WRITE 4
/* The largest budget of one step: the work for a full flush batch. */
#define STEP_WORK_MAX (WORK_PER_WRITE * 10000)

static uint64_t ms_since(uint64_t begin_ns)
{
    return (clock_mono_ns() - begin_ns) / NS_PER_MS;
}

static size_t limit_work(uint64_t work)
{
    return work < STEP_WORK_MAX ? work : STEP_WORK_MAX;
}

/* Returns the work for the next step: `usual`, or more if the compaction lags. An
 * expedited one always counts as lagging. */
static size_t plan_step(struct compaction *c, struct store_txn *txn,
                        size_t usual)
{
    uint64_t due =
        WORK_PER_WRITE * (atomic_load(&c->mvcc->counters.records) - c->written);
    uint64_t done = c->n_dropped + c->visited;

    if (c->request.rev <= atomic_load(&c->mvcc->expedited))
        due = done + (uint64_t)STEP_WORK_MAX + 1;
    c->lags = due > done + usual;
    if (!c->lags)
        return usual;
    MARK_RARE("mvcc: compaction lags behind the writes");
    store_txn_skip_pacing(txn);
    return limit_work(due - done);
}

static int64_t await_pins(struct compaction *c)
{
    /* After a failed compaction, the index no longer shows which records it
     * left in the store. This compaction would delete the tombstones that
     * follow those records, and the deleted keys would reappear. */
    if (atomic_load(&c->mvcc->finished) != c->request.prev) {
        c->err = ERR_CORRUPT;
        return -1;
    }
    if (!pin_try_prune(c->mvcc, &c->wait))
        return (int64_t)PIN_POLL_NS;
    log_info("compact tree index", LOG_I64("revision", c->request.rev));
    c->phase = COMPACTION_INDEX;
    c->began_ns = clock_mono_ns();
    return 0;
}

/* The index is in memory, so the transaction stays empty. */
static int64_t step_index(struct compaction *c, struct store_txn *txn)
{
    if (compaction_step_index(c, plan_step(c, txn, INDEX_STEP_REVS))) {
        compaction_begin_store(c);
        metric_observe(metrics_index_pause_ms(), (double)ms_since(c->began_ns));
        c->began_ns = clock_mono_ns();
    }
    return 0;
}

static int64_t step_store(struct compaction *c, struct store_txn *txn)
{
    const struct mvcc_config *config = &c->mvcc->config;
    uint64_t batch_end = c->deleted_before_batch + config->compact_batch;
    size_t budget = plan_step(c, txn, limit_work(batch_end - c->deleted));
    uint64_t begin_ns = clock_mono_ns();
    bool has_ended = compaction_step_store(c, txn, budget);

    metric_observe(metrics_db_pause_ms(), (double)ms_since(begin_ns));
    if (has_ended)
        return -1;
    /* A large batch, or one of large values, takes several steps. */
    if (c->deleted < batch_end)
        return 0;
    c->deleted_before_batch = c->deleted;
    return c->lags ? 0 : (int64_t)config->compact_pause_ns;
}

static int64_t compact_step(void *arg, struct store_txn *txn)
{
    struct compaction *c = arg;

    if (c->phase == COMPACTION_PINS)
        return await_pins(c);
    return c->phase == COMPACTION_INDEX ? step_index(c, txn)
                                        : step_store(c, txn);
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

static void end_compaction(struct mvcc *mvcc, struct compaction *c)
{
    struct mvcc_hash hash = hasher_result(&c->hasher);

    report_compaction(mvcc, c);
    if (c->request.complete)
        hash_remember(mvcc, &hash);
    else
        log_info("previous compaction was interrupted, skip storing "
                 "compaction hash value");
    mvcc->listed = c->kept;
    mvcc->listed_below = c->request.rev;
    c->kept = (struct crc_list){0};
    atomic_store(&mvcc->finished, c->request.rev);
}

static void compaction_finished(void *arg, int err)
{
    struct compaction *c = arg;

    if (err == 0)
        err = c->err;
    atomic_store(&c->mvcc->compaction_failed,
                 err < 0 && err != ERR_CANCELED && err != ERR_STOPPED);
    if (err == 0)
        end_compaction(c->mvcc, c);
    else
        log_warn("Failed compaction", LOG_STR("error", err_text(err)));
    if (c->request.done != NULL)
        c->request.done(c->request.arg, err);
    buf_close(&c->resume);
    buf_close(&c->gone);
    buf_close(&c->scratch);
    free(c->dropped);
    crc_list_clear(&c->listed);
    crc_list_clear(&c->kept);
    free(c);
}

void compact_start(struct mvcc *mvcc, const struct compact_request *request)
{
    struct compaction *c = mem_zalloc(sizeof(*c));

    c->mvcc = mvcc;
    c->request = *request;
    c->written = atomic_load(&mvcc->counters.records);
    c->wait = pin_begin_wait(mvcc, request->rev, request->done != NULL);
    store_job(mvcc->store, compact_step, compaction_finished, c);
}

bool mvcc_compaction_failed(const struct mvcc *mvcc)
{
    return atomic_load(&mvcc->compaction_failed);
}

bool mvcc_is_compacting(const struct mvcc *mvcc)
{
    return atomic_load(&mvcc->finished) < atomic_load(&mvcc->compacted) &&
           !mvcc_compaction_failed(mvcc);
}

static int64_t end_empty_job(void *arg, struct store_txn *txn)
{
    (void)arg;
    (void)txn;
    return -1;
}

void mvcc_expedite_compactions(struct mvcc *mvcc,
                               void (*done)(void *arg, int err), void *arg)
{
    int64_t rev = atomic_load(&mvcc->compacted);

    if (atomic_exchange(&mvcc->expedited, rev) == rev)
        return;
    store_unthrottle_check(mvcc->store);
    /* Jobs run in order, so this one ends after the compactions. */
    store_job(mvcc->store, end_empty_job, done, arg);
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
    /* Reads below `rev` are refused from here on, before anything is
     * removed. */
    atomic_store(&mvcc->compacted, rev);
    store_put(mvcc->store, STORE_META,
              bytes_of(META_SCHEDULED, sizeof(META_SCHEDULED) - 1),
              rev_encode((struct rev_key){.rev = {rev, 0}}, space));
    /* The job starts only once that record is on disk. A crash could otherwise
     * leave a store with deleted records but no sign of the compaction. */
    compact_start(mvcc, &request);
    if (done != NULL)
        store_unthrottle_check(mvcc->store);
    return 0;
}
