/* Passes the remaining time of leases from one leader to the next, as countdowns in the
 * Raft log (chorad/lease.h).
 *
 * After a transfer, the former leader proposes a final countdown for every lease. A crash
 * gives no such chance, so a leader also proposes countdowns at intervals while it has idle
 * leases. */
#include "internal.h"

#include "chorad/base/rare.h"
#include "chorad/base/units.h"
#include "raft_internal.pb-c.h"

#define COUNTDOWNS_PER_ENTRY 2048
/* The interval between countdowns is the term's age divided by this number, so
 * that a stable cluster writes few of them. */
#define INTERVAL_DIVISOR 4
#define INTERVAL_MIN_NS (500 * NS_PER_MS)
/* A countdown leaves a lease at least this many heartbeat intervals. A renewal
 * that was in flight during the election needs that time to reach the new
 * leader. */
#define REMAINING_MIN_HEARTBEATS 3

struct countdown_batch {
    struct engine *engine;
    struct countdown_entry entry;
    int64_t ids[COUNTDOWNS_PER_ENTRY];
    uint64_t remaining_ms[COUNTDOWNS_PER_ENTRY];
    uint64_t idle_ms[COUNTDOWNS_PER_ENTRY];
    size_t n;
};

static void propose_countdown_batch(struct countdown_batch *batch)
{
    Etcdserverpb__LeaseCheckpointRequest req =
        ETCDSERVERPB__LEASE_CHECKPOINT_REQUEST__INIT;

    req.countdown_applied = batch->entry.applied;
    req.countdown_final_term = batch->entry.final_term;
    req.countdown_ids = batch->ids;
    req.countdown_ms = batch->remaining_ms;
    req.countdown_idle_ms = batch->idle_ms;
    req.n_countdown_ids = req.n_countdown_ms = req.n_countdown_idle_ms =
        batch->n;
    if (batch->entry.final_term != 0)
        engine_propose_to_successor(batch->engine, REQUEST_LEASE_CHECKPOINT,
                                    &req.base);
    else
        engine_propose_internal(batch->engine, REQUEST_LEASE_CHECKPOINT,
                                &req.base, batch->entry.term);
    batch->n = 0;
}

static void add_countdown(void *arg, struct lease_countdown countdown)
{
    struct countdown_batch *batch = arg;
    uint64_t min_ms =
        REMAINING_MIN_HEARTBEATS * engine_heartbeat_ms(batch->engine);

    if (countdown.remaining_ms > 0 && countdown.remaining_ms < min_ms)
        countdown.remaining_ms = min_ms;
    if (batch->n == COUNTDOWNS_PER_ENTRY)
        propose_countdown_batch(batch);
    batch->ids[batch->n] = countdown.id;
    batch->remaining_ms[batch->n] = countdown.remaining_ms;
    batch->idle_ms[batch->n++] = countdown.idle_ms;
}

/* Returns whether any lease needed a countdown. */
static bool propose_countdowns(struct leases *leases, bool final)
{
    struct countdown_batch batch = {
        .engine = leases->engine,
        .entry = {.term = leases->term,
                  .applied = engine_applied(leases->engine),
                  .final_term = final ? leases->term : 0}};

    if (lessor_is_primary(leases->domain->lessor))
        lessor_measure_countdowns(leases->domain->lessor, &batch.entry,
                                  add_countdown, &batch);
    if (batch.n == 0)
        return false;
    propose_countdown_batch(&batch);
    return true;
}

void leases_check_countdowns(struct leases *leases, uint64_t now_ns)
{
    uint64_t interval_ns =
        (now_ns - engine_leader_since_ns(leases->engine)) / INTERVAL_DIVISOR;

    if (leases->countdowns_due_ns == 0 || now_ns < leases->countdowns_due_ns)
        return;
    if (interval_ns < INTERVAL_MIN_NS)
        interval_ns = INTERVAL_MIN_NS;
    leases->countdowns_due_ns =
        propose_countdowns(leases, false) ? now_ns + interval_ns : 0;
}

void leases_promote(struct leases *leases, uint64_t now_ns)
{
    const struct engine *engine = leases->engine;
    struct lessor *lessor = leases->domain->lessor;

    lessor_promote(lessor, now_ns, engine_election_ns(engine));
    leases->horizon = (struct horizon){.tick_ns = now_ns};
    leases->was_held = false;
    leases->term = engine_term(engine);
    leases->countdowns_due_ns = 0;
    /* A sole voter resumes no countdowns. It may come from a forced new
     * cluster, whose log can lack the entries that cleared them. */
    if (engine_voter_count(engine) < 2)
        return;
    leases->countdowns_due_ns = now_ns + INTERVAL_MIN_NS;
    if (lessor_resume_countdowns(lessor, engine_term(engine), now_ns) > 0) {
        MARK_RARE("leases: new leader resumes a countdown");
        /* Propose the countdowns again at once, because the next leader accepts
         * only those of this term. */
        (void)propose_countdowns(leases, false);
    }
}

void leases_demote(struct leases *leases)
{
    /* Final countdowns are proposed only after a transfer. Any other former
     * leader may have counted time in which it had no quorum. */
    if (engine_has_handed_over(leases->engine))
        (void)propose_countdowns(leases, true);
    lessor_demote(leases->domain->lessor);
    leases_abandon_clearings(leases);
}
