/* Moves leadership to the healthy, current voter with the highest
 * --leader-priority.
 *
 * The leader checks its followers twice per election timeout. It transfers only
 * to a strictly higher priority. A leader that an operator has chosen makes no
 * such transfer in its term. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/rare.h"
#include "chorad/write_limits.h"

/* A follower must be healthy and outrank the leader in this many consecutive checks. For a
 * leader with priority 0, one is enough. */
#define STEADY_CHECKS 10U
/* A leader that has handed over because of a stall reports priority 0 for this
 * many election timeouts. Repeated stalls double that time, at most
 * DOUBLINGS_MAX times. */
#define PENALTY_TIMEOUTS 10
#define DOUBLINGS_MAX 6

void engine_suspend_priority(struct engine *engine, uint64_t now_ns)
{
    struct leader_priority *p = &engine->priority;
    uint64_t min_ns = PENALTY_TIMEOUTS * engine_election_ns(engine);
    uint64_t max_ns = min_ns << DOUBLINGS_MAX;

    if (p->penalty_ns == 0 || now_ns - p->stalled_ns > 2 * max_ns)
        p->penalty_ns = min_ns;
    else if (p->penalty_ns < max_ns)
        p->penalty_ns *= 2;
    p->stalled_ns = now_ns;
}

static bool is_fit_to_lead(const struct engine *engine, uint64_t now_ns)
{
    bool apply_lags =
        engine->apply_since_ns != 0 &&
        engine->apply_since_ns + engine_election_ns(engine) < now_ns;

    return now_ns >=
               engine->priority.stalled_ns + engine->priority.penalty_ns &&
           !engine->halted && !apply_lags && engine_is_fresh(engine) &&
           engine->hooks->may_lead(engine->arg);
}

/* The limits on the delay and the backlog are half of those at which a stalled
 * leader transfers its leadership (stall.c). */
static bool is_healthy_and_current(const struct engine *engine,
                                   const struct raft_progress_status *follower)
{
    const struct follower_report *report =
        engine_report_of(engine, follower->id);

    return engine_delay_is_below(engine, follower->id,
                                 engine_election_ns(engine) / 2) &&
           report->unflushed_bytes < write_limits()->hold_proposals_bytes / 2 &&
           follower->match >= engine->priority.checked_commit;
}

/* Checks each follower. Returns the best one that outranks this member, or RAFT_NONE. */
static uint64_t find_preferred(struct engine *engine)
{
    struct raft_progress_status progress[RAFT_CONF_CHANGES_MAX];
    size_t n = raft_progress(engine->raft, progress, RAFT_CONF_CHANGES_MAX);
    uint64_t own = engine->flags.leader_priority;
    unsigned needed = own == 0 ? 1 : STEADY_CHECKS;
    uint64_t highest = own;
    uint64_t best = RAFT_NONE;

    for (size_t i = 0; i < n && i < RAFT_CONF_CHANGES_MAX; i++) {
        const struct raft_progress_status *follower = &progress[i];
        uint64_t priority = engine_report_of(engine, follower->id)->priority;
        struct transferee *voter;

        if (follower->is_learner)
            continue;
        voter = engine_transferee(engine, follower->id);
        if (voter->checked_term != engine->term)
            voter->healthy_checks = 0;
        voter->checked_term = engine->term;
        if (priority > own && is_healthy_and_current(engine, follower))
            voter->healthy_checks += voter->healthy_checks < needed;
        else
            voter->healthy_checks = 0;
        if (priority > highest && voter->healthy_checks == needed &&
            engine_may_receive_leadership(engine, follower)) {
            highest = priority;
            best = follower->id;
        }
    }
    return best;
}

static void check_followers(struct engine *engine)
{
    uint64_t best = find_preferred(engine);

    if (best == RAFT_NONE)
        return;
    log_info(
        "transferring leadership to a member with a higher --leader-priority",
        LOG_HEX("local-member-id", engine->member_id),
        LOG_HEX("transferee-member-id", best));
    MARK_RARE("engine: leadership moves to a higher priority");
    engine_transfer(engine, best, false);
}

void engine_check_priority(struct engine *engine, uint64_t now_ns)
{
    struct leader_priority *p = &engine->priority;
    struct raft_status status;

    raft_status(engine->raft, &status);
    p->offered =
        is_fit_to_lead(engine, now_ns) ? engine->flags.leader_priority : 0;
    if (status.role == RAFT_LEADER &&
        now_ns < p->checked_ns + engine_election_ns(engine) / 2)
        return;
    p->checked_ns = now_ns;
    p->checked_commit = p->latest_commit;
    p->latest_commit = status.commit;
    if (status.role == RAFT_LEADER && status.term != p->manual_term &&
        status.lead_transferee == RAFT_NONE)
        check_followers(engine);
}
