/* Detects a stalled disk, and moves leadership away from it.
 *
 * A member's stall is the time for which its current WAL write has run, or for which its
 * store's backlog has blocked proposals. Its delay is the longer of its stall and its last
 * sync. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/rare.h"
#include "chorad/base/units.h"
#include "chorad/write_limits.h"

/* On a slow disk, timeout_factor stretches the election timeout to about this
 * many syncs. An election takes two syncs. The remaining time separates the
 * members' randomized timeouts. */
#define SYNCS_PER_TIMEOUT 4
/* The election timeout is stretched by at most this factor, which bounds the
 * wait for an election after the disks have recovered. */
#define TIMEOUT_FACTOR_MAX 8

/* Excludes time in which the whole process was paused, which is no evidence of a slow
 * disk. */
static uint64_t while_awake(const struct engine *engine, uint64_t span_ns)
{
    uint64_t awake_ns = clock_mono_ns() - engine->freshness.awake_since_ns;

    return span_ns < awake_ns ? span_ns : awake_ns;
}

static uint64_t wal_stall_ns(const struct engine *engine)
{
    return while_awake(engine, wal_writer_stalled_ns(engine->writer));
}

static uint64_t store_stall_ns(struct engine *engine, uint64_t now_ns)
{
    struct stall *stall = &engine->stall;

    if (!engine_store_is_full(engine))
        stall->full_since_ns = 0;
    else if (stall->full_since_ns == 0)
        stall->full_since_ns = now_ns;
    return stall->full_since_ns != 0
               ? while_awake(engine, now_ns - stall->full_since_ns)
               : 0;
}

/* A candidate asks for votes only after a sync. If a sync takes longer than the spread of
 * the randomized timeouts, all members campaign at once and split the vote. Candidates and
 * their voters therefore stretch the election timeout to several syncs. */
static uint64_t timeout_factor(const struct engine *engine)
{
    uint64_t factor = SYNCS_PER_TIMEOUT *
                      wal_writer_usual_sync_ns(engine->writer) /
                      engine_election_ns(engine);

    if (engine->leader != RAFT_NONE || engine->role == RAFT_PRE_CANDIDATE)
        return 1;
    return factor < TIMEOUT_FACTOR_MAX ? factor : TIMEOUT_FACTOR_MAX;
}

/* A member that cannot write its WAL cannot lead, so it must not disrupt the others with
 * elections. */
bool engine_may_campaign(const struct engine *engine)
{
    if (engine->conf.voters.count < 2)
        return !engine->defers_self_election;
    return wal_stall_ns(engine) <= engine_election_ns(engine);
}

void engine_tick_raft(struct engine *engine)
{
    if (engine->role != RAFT_LEADER && !engine_may_campaign(engine))
        return;
    if (++engine->stall.held_ticks < timeout_factor(engine))
        return;
    engine->stall.held_ticks = 0;
    raft_tick(engine->raft);
}

/* An etcd follower does not respond while it syncs its WAL, so a leader could
 * lose its quorum when all disks are slow. A follower that reports no delay
 * (etcd or an older chorad) therefore counts as active after its last heartbeat
 * response for SYNCS_PER_TIMEOUT times the leader's own delay, up to the
 * request timeout. */
static void excuse_syncing_followers(struct engine *engine)
{
    const struct raft_ids *voters = &engine->conf.voters;
    uint64_t limit_ns = SYNCS_PER_TIMEOUT * engine->stall.delay_ns;

    /* If every entry is committed, the followers have nothing to sync, and this
     * member's delay may be out of date. */
    if (engine->stall.commit >= raft_last_index(engine->raft))
        return;
    if (limit_ns > engine_timeout_ns(engine))
        limit_ns = engine_timeout_ns(engine);
    for (size_t i = 0; i < voters->count; i++)
        if (engine_report_of(engine, voters->ids[i])->is_blank &&
            engine_delay_is_below(engine, voters->ids[i], limit_ns))
            raft_report_active(engine->raft, voters->ids[i]);
}

/* ---- handing over ---- */

/* A follower's delay must be below half of the leader's stall, so that equally slow members
 * do not pass leadership around. */
static bool is_faster(const struct engine *engine, uint64_t id)
{
    return engine_delay_is_below(engine, id, engine->stall.stall_ns / 2) &&
           (engine->stall.full_since_ns == 0 ||
            engine_report_of(engine, id)->unflushed_bytes <
                write_limits()->hold_proposals_bytes / 2);
}

/* Returns whether a quorum of the voters is faster than this leader. Otherwise
 * commits would wait for a slow disk under any leader. */
static bool quorum_is_faster(const struct engine *engine)
{
    const struct raft_ids *voters = &engine->conf.voters;
    size_t faster = 0;

    for (size_t i = 0; i < voters->count; i++)
        faster += is_faster(engine, voters->ids[i]);
    return faster > voters->count / 2;
}

static bool may_take_over(const struct engine *engine,
                          const struct raft_progress_status *follower)
{
    return is_faster(engine, follower->id) &&
           follower->match >= engine->priority.checked_commit;
}

static void hand_over(struct engine *engine)
{
    struct stall *stall = &engine->stall;
    uint64_t to = engine_choose_transferee(engine, may_take_over);

    if (to == RAFT_NONE)
        return;
    log_warn(
        stall->full_since_ns != 0
            ? "store writes are stalled; giving up leadership. Check the disk"
            : "WAL writes are stalled; giving up leadership. Check the disk",
        LOG_HEX("local-member-id", engine->member_id),
        LOG_HEX("transferee-member-id", to),
        LOG_NS("stalled-for", stall->stall_ns));
    MARK_RARE("engine: stalled leader hands over");
    stall->handover_term = engine->term;
    engine_suspend_priority(engine, clock_mono_ns());
    engine_transfer(engine, to, false);
}

/* A transfer blocks proposals. If it fails, the leader therefore steps down instead of
 * repeating it, and the others elect a leader after their timeout. */
static void check_leader(struct engine *engine)
{
    struct stall *stall = &engine->stall;
    struct raft_status status;

    if (stall->stall_ns <= engine_election_ns(engine)) {
        stall->handover_term = 0;
        return;
    }
    raft_status(engine->raft, &status);
    if (status.role != RAFT_LEADER || status.lead_transferee != RAFT_NONE)
        return;
    if (stall->handover_term == status.term)
        raft_step_down(engine->raft);
    else if (quorum_is_faster(engine))
        hand_over(engine);
}

/* ---- measuring ---- */

/* chorad followers with hung disks still respond to heartbeats, so the commit
 * index is what shows that no quorum can write. */
static uint64_t commit_stall_ns(struct engine *engine, uint64_t now_ns)
{
    struct stall *stall = &engine->stall;
    uint64_t commit = atomic_load(&engine->status.commit);

    if (commit != stall->commit || commit >= raft_last_index(engine->raft) ||
        engine->leader == RAFT_NONE)
        stall->commit_ns = now_ns;
    stall->commit = commit;
    return while_awake(engine, now_ns - stall->commit_ns);
}

void engine_check_stall(struct engine *engine, uint64_t now_ns)
{
    struct stall *stall = &engine->stall;
    uint64_t wal_ns = wal_stall_ns(engine);
    uint64_t store_ns = store_stall_ns(engine, now_ns);
    uint64_t sync_ns = wal_writer_last_sync_ns(engine->writer);

    /* Cap the duration of the last sync. The disk of an idle member may have
     * recovered since a long hang. */
    if (sync_ns > engine_stall_limit_ns(engine))
        sync_ns = engine_stall_limit_ns(engine);
    stall->stall_ns = wal_ns > store_ns ? wal_ns : store_ns;
    stall->delay_ns = stall->stall_ns > sync_ns ? stall->stall_ns : sync_ns;
    atomic_store(&engine->status.disk_is_stalled,
                 stall->stall_ns > engine_stall_limit_ns(engine));
    atomic_store(&engine->status.commit_is_stalled,
                 commit_stall_ns(engine, now_ns) >
                     engine_stall_limit_ns(engine));
    metric_set(engine->metrics.disk_stall, (double)stall->stall_ns / NS_PER_S);
    metric_set(engine->metrics.recent_sync,
               (double)wal_writer_usual_sync_ns(engine->writer) / NS_PER_S);
    excuse_syncing_followers(engine);
    check_leader(engine);
}
