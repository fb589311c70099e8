/* Passes the remaining time of leases from one leader to the next, as countdowns in the
 * Raft log (chorad/lease.h).
 *
 * Before a transfer, the leader proposes a countdown for every lease. A crash gives no such
 * chance, so a new leader also proposes them at intervals for its idle leases. A lease that
 * is kept alive therefore costs one write per election, and none in between. */
#include "internal.h"

#include "chorad/base/rare.h"
#include "chorad/base/units.h"
#include "raft_internal.pb-c.h"

#define COUNTDOWNS_PER_ENTRY 2048
/* The interval grows with the term's age, so a crash loses at most this fraction of it, and
 * a stable cluster stays quiet. */
#define INTERVAL_DIVISOR 4
#define INTERVAL_MIN_NS (500 * NS_PER_MS)
/* The least time that a resumed lease has left. A renewal that was in flight during the
 * election needs it to reach the new leader. */
#define RESUME_MIN_HEARTBEATS 3

struct countdown_batch {
    struct engine *engine;
    int64_t ids[COUNTDOWNS_PER_ENTRY];
    uint64_t remaining_ms[COUNTDOWNS_PER_ENTRY];
    size_t n;
};

static void propose_countdown_batch(struct countdown_batch *batch)
{
    Etcdserverpb__LeaseCheckpointRequest req =
        ETCDSERVERPB__LEASE_CHECKPOINT_REQUEST__INIT;

    req.countdown_applied = batch->engine->applied;
    req.countdown_ids = batch->ids;
    req.countdown_ms = batch->remaining_ms;
    req.n_countdown_ids = req.n_countdown_ms = batch->n;
    engine_propose_internal(batch->engine, REQUEST_LEASE_CHECKPOINT, &req.base,
                            batch->engine->term);
    batch->n = 0;
}

static void add_countdown(void *arg, struct lease_countdown countdown)
{
    struct countdown_batch *batch = arg;

    if (batch->n == COUNTDOWNS_PER_ENTRY)
        propose_countdown_batch(batch);
    batch->ids[batch->n] = countdown.id;
    batch->remaining_ms[batch->n++] = countdown.remaining_ms;
}

/* Returns whether there were any. */
static bool propose_countdowns(struct leases *leases, bool only_idle)
{
    struct countdown_batch batch = {.engine = leases->engine};

    if (lessor_is_primary(leases->domain->lessor))
        lessor_measure_countdowns(leases->domain->lessor, only_idle,
                                  leases->engine->applied, add_countdown,
                                  &batch);
    if (batch.n == 0)
        return false;
    propose_countdown_batch(&batch);
    return true;
}

void leases_hand_over(struct leases *leases)
{
    (void)propose_countdowns(leases, false);
}

void leases_check_countdowns(struct leases *leases, uint64_t now_ns)
{
    uint64_t interval_ns = (now_ns - leases->promoted_ns) / INTERVAL_DIVISOR;

    if (leases->countdowns_due_ns == 0 || now_ns < leases->countdowns_due_ns)
        return;
    if (interval_ns < INTERVAL_MIN_NS)
        interval_ns = INTERVAL_MIN_NS;
    leases->countdowns_due_ns =
        propose_countdowns(leases, true) ? now_ns + interval_ns : 0;
}

void leases_promote(struct leases *leases, uint64_t now_ns)
{
    const struct engine *engine = leases->engine;
    struct lessor *lessor = leases->domain->lessor;
    uint64_t min_ns =
        RESUME_MIN_HEARTBEATS * engine->config.heartbeat_ms * NS_PER_MS;

    lessor_promote(lessor, now_ns, engine_election_ns(engine));
    lessor_expire_until(lessor, now_ns);
    leases->horizon = (struct horizon){.tick_ns = now_ns};
    leases->promoted_ns = now_ns;
    leases->countdowns_due_ns = 0;
    /* A sole voter may come from a forced new cluster, whose log lacks cancellations. */
    if (engine->conf.voters.count < 2)
        return;
    leases->countdowns_due_ns = now_ns + INTERVAL_MIN_NS;
    if (lessor_resume_countdowns(lessor, engine->term, now_ns, min_ns) > 0) {
        MARK_RARE("leases: new leader resumes a countdown");
        /* The next leader accepts only those of this term. */
        (void)propose_countdowns(leases, true);
    }
}
