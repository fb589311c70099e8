/* Keeps applying from outrunning the compactions near the quota.
 *
 * A member that catches up applies writes much faster than clients made them, while the
 * compactions between them take their usual time. While a compaction is unfinished, its
 * next entry therefore waits if it would take the occupied pages beyond a limit. Without an
 * unfinished compaction, the store holds no more records than any other member's did at
 * the same entry. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/log.h"

/* A hung disk or a long hash can delay a compaction indefinitely. A member that leads or
 * serves clients waits only this long, which is less than the request timeout. */
#define SERVING_WAIT_MS 5000

/* Returns the limit for compactions that begin with `occupied` bytes. It always allows some
 * growth, so that a member whose data really is near or above the quota does not stop
 * at every compaction. */
static uint64_t compaction_limit_bytes(uint64_t occupied, uint64_t quota_bytes)
{
    if (occupied >= quota_bytes)
        return occupied + quota_bytes / 10;
    if (occupied < quota_bytes / 2)
        occupied = quota_bytes / 2;
    return occupied + (quota_bytes - occupied) / 2;
}

static bool outruns_compactions(struct quota *quota, uint64_t cost)
{
    const struct domain *domain = quota->domain;
    uint64_t occupied;

    if (domain->quota_bytes == 0 || !mvcc_is_compacting(domain->mvcc)) {
        quota->limit_bytes = 0;
        return false;
    }
    occupied = store_size(domain->store).occupied;
    if (quota->limit_bytes == 0) {
        quota->limit_bytes =
            compaction_limit_bytes(occupied, domain->quota_bytes);
        quota->limit_rev = mvcc_compacted(domain->mvcc);
    }
    CHECK(quota->limit_bytes >= domain->quota_bytes / 4 * 3); /* invariant 5 */
    /* Unflushed writes count twice, because `occupied` has only an estimate for them, and
     * they may leave their pages half empty. */
    return occupied + store_pending_bytes(domain->store) + cost >
           quota->limit_bytes;
}

/* Runs on the store's flush thread. */
static void on_compactions_ended(void *arg, int err)
{
    (void)err;
    engine_retry_apply(arg);
}

/* A member that is current applies at the leader's pace, so a wait would only delay its
 * clients. After a short partition or the loss of the leader, the only sign of a backlog is
 * that compactions pile up. A leader's own entries were checked when it proposed them. */
static bool is_catching_up(const struct quota *quota,
                           const struct raft_entry *entry)
{
    const struct engine *engine = quota->engine;
    bool piles_up = mvcc_compacted(quota->domain->mvcc) > quota->limit_rev;

    if (engine_is_leader(engine))
        return piles_up && entry->term < engine_term(engine);
    if (piles_up || !engine_is_serving(engine))
        return true;
    return engine_has_leader(engine) &&
           (!engine_is_fresh(engine) || !engine_is_available(engine));
}

bool quota_may_apply(struct quota *quota, const struct raft_entry *entry)
{
    struct engine *engine = quota->engine;

    if (!outruns_compactions(quota, entry->len)) {
        quota->waited_ms = 0;
        return true;
    }
    if (!is_catching_up(quota, entry) || quota->waited_ms >= SERVING_WAIT_MS)
        return true;
    mvcc_expedite_compactions(quota->domain->mvcc, on_compactions_ended,
                              engine);
    return false;
}

/* Time is counted in ticks, so a pause of the process does not count. */
void quota_count_wait(struct quota *quota)
{
    const struct engine *engine = quota->engine;

    if (!engine_apply_waits(engine) ||
        (!engine_is_leader(engine) && !engine_is_serving(engine)))
        return;
    quota->waited_ms += engine_heartbeat_ms(engine);
    if (quota->waited_ms >= SERVING_WAIT_MS)
        log_warn("the compaction is not freeing space; applying further "
                 "writes, which may exceed the quota",
                 LOG_U64("size-bytes", store_size(quota->domain->store).total),
                 LOG_U64("quota-bytes", quota->domain->quota_bytes),
                 LOG_STR("remedy", "check this member's disk"));
}
