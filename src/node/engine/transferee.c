/* Decides which voters may receive leadership in a transfer whose target no
 * operator has named.
 *
 * Raft works over connections that only one side can open, but followers
 * forward lease renewals to the leader's registered URL. A voter is therefore
 * *reachable* only if the leader has dialed the voter's registered URL, and at
 * least as many voters have dialed the voter as have dialed the leader. It is
 * *stable* once it has been connected and responding for a waiting time.
 *
 * A voter has a *shortfall* while fewer voters have dialed it than have dialed
 * the leader. The leader remembers a lasting shortfall. Otherwise the shortfall
 * would be hidden whenever the member that cannot dial the voter is down,
 * because the two counts are then equal.
 *
 * A *failure* is a transfer that the voter did not complete, or a leadership
 * that it lost without a transfer. Each doubles its waiting time, at most
 * FAILURES_MAX times. Followers also count the failures that they see, because
 * one of them will be the next leader. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/rare.h"

/* The waiting time without failures, in election timeouts. */
#define STABLE_TIMEOUTS 5
#define FAILURES_MAX 6
/* A voter's failures are forgotten this many election timeouts after its last
 * one. That is twice the longest waiting time. */
#define FORGET_TIMEOUTS (2U * STABLE_TIMEOUTS << FAILURES_MAX)
/* A shortfall is confirmed after this many election timeouts. By then, running voters have
 * dialed a restarted one, and a voter that hangs counts as silent. */
#define SHORTFALL_TIMEOUTS 2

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

    /* A restart or a reconnect may have removed the cause of the shortfall. */
    if (voter->dialed_since_ns != dialed_since_ns)
        voter->shortfall = (struct dial_shortfall){0};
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
        engine->transferees.expected = engine->member_id;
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

/* Only a leader receives heartbeat responses, so a voter's silence begins no
 * earlier than this member's election. */
static bool is_silent(const struct engine *engine, uint64_t id, uint64_t now_ns)
{
    uint64_t limit_ns = engine_election_ns(engine);

    return engine->role == RAFT_LEADER &&
           engine->leadership.since_ns + limit_ns < now_ns &&
           engine_report_of(engine, id)->at_ns + limit_ns < now_ns;
}

static void check_shortfall(struct engine *engine, struct transferee *voter,
                            uint64_t now_ns)
{
    uint64_t expected = engine->transferees.dialed_by;
    const struct follower_report *report = engine_report_of(engine, voter->id);
    struct dial_shortfall *shortfall = &voter->shortfall;
    uint64_t election_ns = engine_election_ns(engine);
    bool is_known = engine->role == RAFT_LEADER &&
                    voter->dialed_since_ns != 0 && report->id == voter->id &&
                    now_ns <= report->at_ns + election_ns;

    if (shortfall->voters != engine->conf.voters.count ||
        shortfall->seen_ns + FORGET_TIMEOUTS * election_ns < now_ns ||
        (is_known && shortfall->needed != 0 &&
         report->dialed_by >= shortfall->needed))
        *shortfall = (struct dial_shortfall){0};
    if (!is_known || report->dialed_by >= expected) {
        shortfall->since_ns = 0;
        return;
    }
    if (shortfall->since_ns == 0)
        shortfall->since_ns = now_ns;
    shortfall->seen_ns = now_ns;
    shortfall->voters = engine->conf.voters.count;
    if (shortfall->needed != 0 ||
        now_ns < shortfall->since_ns + SHORTFALL_TIMEOUTS * election_ns)
        return;
    shortfall->needed = expected;
    log_warn("not every voter can dial a member, so its --leader-priority is "
             "ignored. "
             "Check that its peer URL is reachable from all members",
             LOG_HEX("member-id", voter->id));
}

/* A leader that no voter can dial does not expect the transferee to dial it. */
static bool has_links(const struct engine *engine,
                      const struct transferee *voter)
{
    return voter->dialed_since_ns != 0 && voter->shortfall.needed == 0 &&
           (voter->has_dialed || engine->transferees.dialed_by == 1);
}

void engine_check_transferees(struct engine *engine, uint64_t now_ns)
{
    const struct raft_ids *voters = &engine->conf.voters;
    uint64_t forget_ns = FORGET_TIMEOUTS * engine_election_ns(engine);

    count_leader_failure(engine, now_ns);
    engine->transferees.dialed_by = 0;
    for (size_t i = 0; i < voters->count; i++) {
        const struct transferee *voter =
            find_transferee(engine, voters->ids[i]);

        /* A silent voter does not count. If it hangs, its streams to the leader
         * stay open, but it does not dial a restarted member, which would then
         * appear to have a shortfall. */
        engine->transferees.dialed_by +=
            voters->ids[i] == engine->member_id ||
            (voter->has_dialed && !is_silent(engine, voter->id, now_ns));
    }
    for (size_t i = 0; i < voters->count; i++) {
        struct transferee *voter = engine_transferee(engine, voters->ids[i]);

        check_shortfall(engine, voter, now_ns);
        if (is_silent(engine, voter->id, now_ns) ||
            (engine->role == RAFT_LEADER && !has_links(engine, voter)))
            voter->unstable_ns = now_ns;
        if (voter->failed_ns + forget_ns < now_ns)
            voter->failures = 0;
    }
}

bool engine_quorum_needs(const struct engine *engine, uint64_t id)
{
    const struct raft_ids *voters = &engine->conf.voters;
    size_t others = 0;

    for (size_t i = 0; i < voters->count; i++)
        others += voters->ids[i] == engine->member_id ||
                  (voters->ids[i] != id &&
                   !is_silent(engine, voters->ids[i],
                              engine->freshness.last_tick_ns));
    return raft_ids_has(voters, id) && others <= voters->count / 2;
}

/* ---- whether a voter may receive leadership ---- */

static bool is_reachable(const struct engine *engine, uint64_t id)
{
    return has_links(engine, find_transferee(engine, id)) &&
           engine_report_of(engine, id)->dialed_by >=
               engine->transferees.dialed_by &&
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

/* From worst to best. A transfer to a voter that lags or hangs may time out. */
enum transferee_rank {
    RANK_CONNECTED,
    RANK_REACHABLE,
    RANK_CURRENT, /* and responding; higher ranks are also reachable */
    RANK_UNSTABLE,
    RANK_STABLE,
    RANK_UNSTABLE_WITH_PRIORITY, /* above 0, and without failures */
    RANK_STABLE_WITH_PRIORITY,
};

static int rank_transferee(const struct engine *engine,
                           const struct raft_progress_status *follower)
{
    uint64_t id = follower->id;
    bool has_priority = engine_report_of(engine, id)->priority > 0;

    if (follower->match < engine->priority.checked_commit ||
        !engine_delay_is_below(engine, id, engine_election_ns(engine)))
        return is_reachable(engine, id) ? RANK_REACHABLE : RANK_CONNECTED;
    if (!is_reachable(engine, id))
        return RANK_CURRENT;
    if (is_stable(engine, id))
        return has_priority ? RANK_STABLE_WITH_PRIORITY : RANK_STABLE;
    return has_priority && find_transferee(engine, id)->failures == 0
               ? RANK_UNSTABLE_WITH_PRIORITY
               : RANK_UNSTABLE;
}

/* Returns a negative, zero or positive number if `a` is a worse, equal or better
 * transferee. */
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
            p->is_learner || p->id == engine->member_id ||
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
