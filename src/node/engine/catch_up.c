/* Bounds the memory of a follower from its startup until it first serves. It receives the
 * writes that it has missed much faster than clients made them, so the limits of a running
 * member (chorad/write_limits.h) would let a restart need more memory than the run did.
 *
 * The follower drops appends while its backlog is too large, but only as long as it has
 * entries to apply or writes to flush. The dropping therefore ends without further appends,
 * and a quorum that needs this member waits only for that work. */
#include "internal.h"

#include "chorad/base/rare.h"

static bool is_catching_up(const struct engine *engine)
{
    return engine->raft != NULL && !engine->halted && !engine->failed &&
           !engine->replacing &&
           atomic_load(&engine->status.stage) != NODE_SERVING;
}

static bool has_received(const struct engine *engine, uint64_t bytes)
{
    return raft_first_within(engine->raft, bytes) >
           engine->first_barrier.wal_commit + 1;
}

bool engine_lags_since_startup(const struct engine *engine)
{
    return is_catching_up(engine) && has_received(engine, REPLAY_BACKLOG_BYTES);
}

/* During a replay, the backlog consists of the entries received since startup.
 * Afterwards it consists of the unflushed writes and the unapplied entries.
 * Unapplied entries do not count while none can be applied, because their
 * commit may arrive only with the next append. */
static bool backlog_exceeds(const struct engine *engine, uint64_t bytes)
{
    uint64_t unflushed;

    if (engine->replay.active)
        return has_received(engine, bytes);
    unflushed = engine->hooks->unflushed_bytes(engine->arg);
    return unflushed >= bytes ||
           (engine_has_committed(engine) &&
            raft_first_within(engine->raft, bytes - unflushed) >
                engine->applied + 1);
}

bool engine_drops_to_catch_up(struct engine *engine,
                              const struct raft_message *append)
{
    engine->replay.dropped.from = RAFT_NONE;
    if (!is_catching_up(engine) ||
        !backlog_exceeds(engine, REPLAY_BACKLOG_BYTES))
        return false;
    engine->replay.dropped = (struct raft_message){.type = RAFT_MSG_APP,
                                                   .to = append->to,
                                                   .from = append->from,
                                                   .term = append->term,
                                                   .log_term = append->log_term,
                                                   .index = append->index};
    return true;
}

/* The leader would notice the dropped appends only after its next heartbeat.
 * This member would then receive at most REPLAY_BACKLOG_BYTES per heartbeat
 * interval, which may be less than the clients write. Raft is therefore given
 * the last dropped append without its entries and commit index, like a delayed
 * probe. The response makes the leader send again at once. */
static void resume_leader(struct engine *engine)
{
    struct raft_message probe = engine->replay.dropped;

    engine->replay.dropped.from = RAFT_NONE;
    if (probe.from != engine->leader || probe.term != engine->term ||
        engine_refusal(engine, &probe) != NULL)
        return;
    MARK_RARE("engine: follower asks for the appends that it has dropped");
    /* After a failure, the next heartbeat has the same effect. */
    (void)raft_step(engine->raft, &probe);
}

void engine_continue_catch_up(struct engine *engine)
{
    if (!is_catching_up(engine) || engine->replay.active)
        return;
    engine_flush_backlog(engine);
    if (engine->replay.dropped.from != RAFT_NONE &&
        !backlog_exceeds(engine, REPLAY_BACKLOG_BYTES / 2))
        resume_leader(engine);
}
