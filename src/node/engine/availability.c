/* Measures which calls this member can complete, and for how long it has been
 * unable to deliver watch events. chorad/node_health.h derives the
 * consequences.
 *
 * A follower passes a read barrier once per election timeout. That proves that it reaches
 * the leader, that the leader has a quorum, and that it receives and applies entries. Time
 * is counted in ticks, so a pause of the process does not count. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/rare.h"
#include "chorad/write_limits.h"

/* Limits in election timeouts for the counters of struct availability. UNCONFIRMED_MAX
 * and UNFED_MAX include the timeout that passes before a barrier starts. */
#define LEADERLESS_MAX 2
#define UNREACHED_MAX 3
#define UNCONFIRMED_MAX 4
#define UNFED_MAX 21
/* The appends that an etcd leader sends without waiting for a response. */
#define ETCD_INFLIGHT_MESSAGES 512

static bool has_lasted(const struct engine *engine, uint64_t ticks,
                       uint64_t timeouts)
{
    return ticks >= timeouts * engine_election_ticks(engine);
}

/* Streams that require a leader end 2.5 election timeouts after they began to lack one.
 * etcd takes two to three. */
static bool has_outlasted_streams(const struct engine *engine, uint64_t ticks)
{
    return has_lasted(engine, 2 * ticks, 5);
}

/* Returns for how long streams have lacked a leader. An etcd follower needs one to two
 * election timeouts to notice that its leader has exited. A member that has seen the exit
 * (fast_failover.c) deducts 1.5 timeouts, so that on average its streams last as long as
 * on etcd. */
static uint64_t streams_leaderless_ticks(const struct engine *engine)
{
    uint64_t ticks = engine->availability.leaderless_ticks;
    uint64_t early_ticks = engine->fast_failover.has_seen_exit
                               ? engine_election_ticks(engine) * 3 / 2
                               : 0;

    return ticks > early_ticks ? ticks - early_ticks : 0;
}

/* A leader that is not known to run chorad is assumed to have etcd's smaller window. */
static uint64_t leader_window_messages(const struct engine *engine)
{
    return engine->hooks->runs_chorad(engine->arg, engine->leader)
               ? INFLIGHT_MESSAGES
               : ETCD_INFLIGHT_MESSAGES;
}

/* Returns whether this follower's stalled WAL has nearly filled the leader's
 * window of in-flight appends. Once the window is full, the follower's
 * proposals still commit, but it no longer receives their entries and cannot
 * respond. A request cannot be refused after it was proposed, so the rest of
 * the window is left for the proposals in flight. */
static bool window_is_closing(const struct engine *engine)
{
    uint64_t messages = engine->appends.submitted - engine->appends.finished;
    struct raft_status status;

    if (messages < engine->availability.unsynced_messages)
        messages = engine->availability.unsynced_messages;
    raft_status(engine->raft, &status);
    return engine->role != RAFT_LEADER &&
           wal_writer_stalled_ns(engine->writer) >
               engine_election_ns(engine) / 2 &&
           (messages > leader_window_messages(engine) * 7 / 8 ||
            status.unsynced_size > write_limits()->inflight_bytes * 3 / 4);
}

/* A former leader that has handed over because of a stall counts as blocked at
 * once. Either its store's backlog blocks its proposals, or it cannot
 * acknowledge the new leader's first append until its sync ends. */
static bool disk_blocks_follower(const struct engine *engine)
{
    if (engine->role == RAFT_LEADER)
        return false;
    return engine->stall.handover_term != 0 ||
           (atomic_load(&engine->status.disk_is_stalled) &&
            (engine_store_is_full(engine) || window_is_closing(engine)));
}

/* Returns whether this member counts as leaderless for watches that require a leader. */
static bool is_detached(const struct engine *engine)
{
    return streams_leaderless_ticks(engine) > 0 ||
           disk_blocks_follower(engine) ||
           has_lasted(engine, engine->availability.unconfirmed_ticks,
                      UNCONFIRMED_MAX);
}

static enum node_availability classify_availability(const struct engine *engine)
{
    const struct availability *a = &engine->availability;

    if (has_lasted(engine, a->unconfirmed_ticks, UNCONFIRMED_MAX))
        return engine->leader == RAFT_NONE ||
                       has_lasted(engine, a->unreached_ticks, UNREACHED_MAX)
                   ? NODE_CUT_OFF
                   : NODE_BEHIND;
    if (disk_blocks_follower(engine))
        return NODE_DISK_BLOCKED;
    if (a->leaderless_ticks > engine_election_ticks(engine) / 4)
        return NODE_ELECTING;
    return window_is_closing(engine) ? NODE_DISK_SLOW : NODE_AVAILABLE;
}

static enum node_outage classify_outage(const struct engine *engine)
{
    const struct availability *a = &engine->availability;

    if (has_lasted(engine, a->unfed_ticks, UNFED_MAX))
        return NODE_OUTAGE_LONG;
    return has_outlasted_streams(engine, a->detached_ticks)
               ? NODE_OUTAGE_LEADER_LOST
               : NODE_OUTAGE_SHORT;
}

static void log_redirection(enum node_availability before,
                            enum node_availability now)
{
    bool was_redirecting = health_redirection_reason(before) != NULL;
    const char *reason = health_redirection_reason(now);

    if (!was_redirecting && reason != NULL) {
        MARK_RARE("engine: member becomes unavailable");
        log_warn("redirecting clients to other members",
                 LOG_STR("reason", reason));
    } else if (was_redirecting && reason == NULL) {
        log_info("no longer redirecting clients");
    }
}

static void publish_availability(struct engine *engine)
{
    enum node_availability now = classify_availability(engine);
    enum node_availability before =
        atomic_exchange(&engine->status.availability, now);

    atomic_store(&engine->status.outage, classify_outage(engine));
    atomic_store(
        &engine->status.has_lost_leader,
        has_outlasted_streams(engine, streams_leaderless_ticks(engine)));
    if (engine->config.redirect_clients)
        log_redirection(before, now);
}

static void reset_leaderless_ticks(struct engine *engine)
{
    struct availability *a = &engine->availability;

    a->leaderless_ticks = 0;
    /* A follower that is behind or has a stalled disk stays detached. */
    if (engine->role == RAFT_LEADER || !is_detached(engine))
        a->detached_ticks = 0;
}

static void reset_outage(struct engine *engine)
{
    struct availability *a = &engine->availability;

    a->unconfirmed_ticks = 0;
    a->unreached_ticks = 0;
    a->unfed_ticks = 0;
    reset_leaderless_ticks(engine);
}

void engine_confirm_availability(struct engine *engine)
{
    reset_outage(engine);
    publish_availability(engine);
}

void engine_reset_leaderless_time(struct engine *engine)
{
    reset_leaderless_ticks(engine);
    publish_availability(engine);
}

static void count_follower_tick(struct engine *engine)
{
    struct availability *a = &engine->availability;
    uint64_t timeout = engine_election_ticks(engine);

    if (engine->leader == RAFT_NONE) {
        /* Learning of a new leader does not reset `unconfirmed_ticks`: the
         * member must also catch up and pass a barrier. */
        if (++a->leaderless_ticks >= LEADERLESS_MAX * timeout)
            a->unconfirmed_ticks = UNCONFIRMED_MAX * timeout;
    } else {
        /* Ticks spent applying committed entries do not count, because a large
         * entry delays every member alike. */
        a->unconfirmed_ticks += !engine_has_committed(engine);
        if (a->unconfirmed_ticks >= timeout)
            engine_ask_leader(engine);
    }
    a->unreached_ticks += engine->reads.round != NULL;
    a->detached_ticks = is_detached(engine) ? a->detached_ticks + 1 : 0;
    /* A lagging member still delivers watch events while it applies entries. */
    a->unfed_ticks = engine->applied == a->applied ? a->unfed_ticks + 1 : 0;
}

void engine_check_availability(struct engine *engine)
{
    struct availability *a = &engine->availability;
    bool is_sole_voter = engine_is_sole_voter(engine);

    atomic_store(&engine->status.is_sole_voter, is_sole_voter);
    if (engine->role == RAFT_LEADER || is_sole_voter)
        reset_outage(engine);
    else
        count_follower_tick(engine);
    if (engine->appends.finished != a->finished_appends ||
        engine->appends.finished == engine->appends.submitted)
        a->unsynced_messages = 0;
    a->finished_appends = engine->appends.finished;
    a->applied = engine->applied;
    publish_availability(engine);
}
