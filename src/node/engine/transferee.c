/* Decides which voters may receive leadership in a transfer that no operator has asked for.
 *
 * Raft works over connections that only one side can open, but followers forward lease
 * renewals to the leader's registered URL. A voter is therefore *reachable* only if the
 * leader has dialed it there, and as many voters have dialed it as have dialed the leader.
 * It is *stable* once it has been connected and responding for a waiting time.
 *
 * A *failure* is a transfer that the voter did not complete, or a leadership that it lost
 * without a transfer. Each doubles its waiting time. Every member counts the failures, so
 * the next leader knows them too. */
#include "internal.h"

#include "chorad/base/rare.h"

/* The waiting time without failures, in election timeouts. */
#define STABLE_TIMEOUTS 5
#define FAILURES_MAX 6
/* Failures are forgotten after twice the longest waiting time without another. */
#define FORGET_TIMEOUTS (2U * STABLE_TIMEOUTS << FAILURES_MAX)

/* ---- what is known about each voter ---- */

static const struct transferee *find_transferee(const struct engine *engine,
                                                uint64_t id)
{
    static const struct transferee unknown;

    for (size_t i = 0; i < RAFT_CONF_CHANGES_MAX; i++)
        if (engine->transferees.voters[i].id == id)
            return &engine->transferees.voters[i];
    return &unknown;
}

struct transferee *engine_transferee(struct engine *engine, uint64_t id)
{
    struct transferee *all = engine->transferees.voters;
    size_t at = 0;

    for (size_t i = 0; i < RAFT_CONF_CHANGES_MAX; i++)
        if (all[i].id == id)
            return &all[i];
    while (at + 1 < RAFT_CONF_CHANGES_MAX &&
           raft_ids_has(&engine->conf.voters, all[at].id))
        at++;
    all[at] = (struct transferee){.id = id};
    return &all[at];
}

void engine_note_link(struct engine *engine, uint64_t id,
                      uint64_t dialed_since_ns, bool has_dialed)
{
    struct transferee *voter = engine_transferee(engine, id);

    voter->dialed_since_ns = dialed_since_ns;
    voter->has_dialed = has_dialed;
}

void engine_expect_leader(struct engine *engine,
                          const struct raft_message *message)
{
    /* Only the vote request of a transfer has a context. */
    if (message->type == RAFT_MSG_VOTE && message->context != NULL &&
        message->term > engine->term)
        engine->transferees.expected = message->from;
    if (message->type == RAFT_MSG_TIMEOUT_NOW && message->term >= engine->term)
        engine->transferees.expected = engine->config.member_id;
}

static void count_leader_failure(struct engine *engine, uint64_t now_ns)
{
    uint64_t expected = engine->transferees.expected;
    struct raft_status status;
    struct transferee *voter;

    raft_status(engine->raft, &status);
    if (status.leader == RAFT_NONE || status.lead_transferee != RAFT_NONE)
        return;
    engine->transferees.expected = status.leader;
    if (expected == RAFT_NONE || expected == status.leader)
        return;
    MARK_RARE("engine: a member fails as leader or transferee");
    voter = engine_transferee(engine, expected);
    voter->failures += voter->failures < FAILURES_MAX;
    voter->failed_ns = voter->unstable_ns = now_ns;
}

/* Only a leader receives reports, so the silence counts from its election. */
static bool is_silent(const struct engine *engine, uint64_t id, uint64_t now_ns)
{
    uint64_t limit_ns = engine_election_ns(engine);

    return engine->role == RAFT_LEADER &&
           engine->leadership.since_ns + limit_ns < now_ns &&
           engine_report_of(engine, id)->at_ns + limit_ns < now_ns;
}

void engine_check_transferees(struct engine *engine, uint64_t now_ns)
{
    const struct raft_ids *voters = &engine->conf.voters;
    uint64_t forget_ns = FORGET_TIMEOUTS * engine_election_ns(engine);

    count_leader_failure(engine, now_ns);
    engine->transferees.dialed_by = 0;
    for (size_t i = 0; i < voters->count; i++) {
        struct transferee *voter = engine_transferee(engine, voters->ids[i]);

        engine->transferees.dialed_by +=
            voter->has_dialed || voter->id == engine->config.member_id;
        if (is_silent(engine, voter->id, now_ns))
            voter->unstable_ns = now_ns;
        if (voter->failed_ns + forget_ns < now_ns)
            voter->failures = 0;
    }
}

/* ---- the rule ---- */

/* A leader that no voter can dial does not expect the transferee to dial it. */
static bool is_reachable(const struct engine *engine, uint64_t id)
{
    const struct transferee *voter = find_transferee(engine, id);
    uint64_t dialed_by = engine->transferees.dialed_by;

    return voter->dialed_since_ns != 0 &&
           (voter->has_dialed || dialed_by == 1) &&
           engine_report_of(engine, id)->dialed_by >= dialed_by &&
           engine_delay_is_below(engine, id, engine_election_ns(engine));
}

static bool is_stable(const struct engine *engine, uint64_t id)
{
    const struct transferee *voter = find_transferee(engine, id);
    uint64_t wait_ns = STABLE_TIMEOUTS * engine_election_ns(engine)
                       << voter->failures;
    uint64_t now_ns = engine->freshness.last_tick_ns;

    return voter->dialed_since_ns + wait_ns <= now_ns &&
           voter->unstable_ns + wait_ns <= now_ns;
}

bool engine_may_receive_leadership(const struct engine *engine,
                                   const struct raft_progress_status *follower)
{
    return !follower->is_learner && is_reachable(engine, follower->id) &&
           is_stable(engine, follower->id) &&
           follower->match >= engine->priority.checked_commit;
}

/* ---- a leader that cannot stay ---- */

static int rank_transferee(const struct engine *engine,
                           const struct raft_progress_status *follower)
{
    return is_reachable(engine, follower->id) +
           engine_may_receive_leadership(engine, follower);
}

/* Returns a negative, zero or positive number if `a` is a worse, equal or better
 * transferee. A transfer to a member that lags or hangs times out, and blocks proposals. */
static int compare_transferees(const struct engine *engine,
                               const struct raft_progress_status *a,
                               const struct raft_progress_status *b)
{
    uint64_t a_priority = engine_report_of(engine, a->id)->priority;
    uint64_t b_priority = engine_report_of(engine, b->id)->priority;
    int order = rank_transferee(engine, a) - rank_transferee(engine, b);

    if (order != 0)
        return order;
    if (a->match != b->match)
        return a->match > b->match ? 1 : -1;
    if (a->recent_active != b->recent_active)
        return a->recent_active - b->recent_active;
    return (a_priority > b_priority) - (a_priority < b_priority);
}

/* Among equally good voters, chooses the one that has been connected
 * longest. */
uint64_t engine_choose_transferee(const struct engine *engine,
                                  transferee_filter qualifies)
{
    struct raft_progress_status progress[RAFT_CONF_CHANGES_MAX];
    size_t n = raft_progress(engine->raft, progress, RAFT_CONF_CHANGES_MAX);
    const struct raft_progress_status *best = NULL;
    uint64_t best_since_ns = 0;

    for (size_t i = 0; i < n && i < RAFT_CONF_CHANGES_MAX; i++) {
        const struct raft_progress_status *p = &progress[i];
        uint64_t since_ns =
            p->is_learner || p->id == engine->config.member_id ||
                    (qualifies != NULL && !qualifies(engine, p))
                ? 0
                : engine->hooks->active_since(engine->arg, p->id);
        int order = best != NULL ? compare_transferees(engine, p, best) : 1;

        if (since_ns != 0 &&
            (order > 0 || (order == 0 && since_ns < best_since_ns))) {
            best = p;
            best_since_ns = since_ns;
        }
    }
    return best != NULL ? best->id : RAFT_NONE;
}
