/* Samples the engine's state for the rules of node/health.h, and publishes their results
 * to other threads. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/rare.h"
#include "chorad/write_limits.h"

/* The appends that an etcd leader sends without waiting for a response. */
#define ETCD_INFLIGHT_MESSAGES 512

/* ---- the stage ---- */

static struct stage_sample sample_stage(const struct engine *engine,
                                        uint64_t now_ns)
{
    return (struct stage_sample){
        .election_ticks = engine_election_ticks(engine),
        .uptime_ns = now_ns - engine->leadership.opened_ns,
        .request_timeout_ns = engine_timeout_ns(engine),
        .commit = atomic_load(&engine->status.commit),
        .applied = engine->applied,
        .has_leader = engine->leader != RAFT_NONE,
        .is_sole_voter = engine_is_sole_voter(engine),
    };
}

void engine_check_stage(struct engine *engine, uint64_t now_ns)
{
    struct stage_sample sample;

    if (atomic_load(&engine->status.stage) == NODE_SERVING)
        return;
    sample = sample_stage(engine, now_ns);
    atomic_store(&engine->status.stage,
                 stage_tick(&engine->first_barrier, &sample));
}

void engine_begin_serving(struct engine *engine)
{
    /* Avoid a redundant write to a shared cache line: a leader calls this
     * function for each Raft update, and other threads read the stage for every
     * client call. */
    if (atomic_load(&engine->status.stage) != NODE_SERVING)
        atomic_store(&engine->status.stage, NODE_SERVING);
}

/* ---- availability ---- */

/* A leader that is not known to run chorad is assumed to have etcd's smaller window. */
static uint64_t leader_window_messages(const struct engine *engine)
{
    return engine->hooks->runs_chorad(engine->arg, engine->leader)
               ? INFLIGHT_MESSAGES
               : ETCD_INFLIGHT_MESSAGES;
}

static struct availability_sample sample_availability(
    const struct engine *engine)
{
    struct raft_status status;

    raft_status(engine->raft, &status);
    return (struct availability_sample){
        .election_ticks = engine_election_ticks(engine),
        .election_ns = engine_election_ns(engine),
        .applied = engine->applied,
        .is_leader = engine->role == RAFT_LEADER,
        .is_sole_voter = engine_is_sole_voter(engine),
        .has_leader = engine->leader != RAFT_NONE,
        .has_seen_leader_exit = engine->fast_failover.has_seen_exit,
        .is_applying = engine_has_committed(engine),
        .awaits_read_index = engine->reads.round != NULL,
        .disk_is_stalled = atomic_load(&engine->status.disk_is_stalled),
        .store_is_full = engine_store_is_full(engine),
        .has_handed_over = engine->stall.handover_term != 0,
        .wal_busy_ns = wal_writer_stalled_ns(engine->writer),
        .submitted_appends = engine->appends.submitted,
        .finished_appends = engine->appends.finished,
        .unsynced_bytes = status.unsynced_size,
        .window_messages = leader_window_messages(engine),
        .window_bytes = write_limits()->inflight_bytes,
    };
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

static void publish_availability(struct engine *engine,
                                 const struct availability_sample *sample)
{
    struct availability_facts now =
        availability_decide(&engine->availability, sample);
    enum node_availability before =
        atomic_exchange(&engine->status.availability, now.availability);

    atomic_store(&engine->status.outage, now.outage);
    atomic_store(&engine->status.has_lost_leader, now.has_lost_leader);
    if (engine->flags.redirect_clients)
        log_redirection(before, now.availability);
}

void engine_confirm_availability(struct engine *engine)
{
    struct availability_sample sample = sample_availability(engine);

    availability_confirm(&engine->availability, &sample);
    publish_availability(engine, &sample);
}

void engine_reset_leaderless_time(struct engine *engine)
{
    struct availability_sample sample = sample_availability(engine);

    availability_note_leader(&engine->availability, &sample);
    publish_availability(engine, &sample);
}

void engine_check_availability(struct engine *engine)
{
    struct availability_sample sample = sample_availability(engine);

    atomic_store(&engine->status.is_sole_voter, sample.is_sole_voter);
    availability_tick(&engine->availability, &sample);
    publish_availability(engine, &sample);
    if (availability_needs_barrier(&engine->availability, &sample))
        engine_ask_leader(engine);
}
