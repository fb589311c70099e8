/* Handles leader changes, leadership transfers and stepping down. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include <stdlib.h>

/* A member that has just come up and reaches the others need not wait for the
 * whole of an election timeout (source: etcd's adjustTicks). */
#define SETTLE_NS (5 * NS_PER_S)

static uint64_t election_ns(const struct engine *engine)
{
    return engine->config.election_ms * NS_PER_MS;
}

/* ---- changes ---- */

static void leader_changed(struct engine *engine, uint64_t leader, bool self)
{
    uint64_t before = engine->leader;

    engine->leader = leader;
    if (leader == RAFT_NONE) {
        log_warn("lost leader", LOG_HEX("former-leader-id", before),
                 LOG_HEX("local-member-id", engine->config.member_id));
        return;
    }
    metric_inc(engine->metrics.leader_changes);
    log_info("leader elected", LOG_HEX("leader-id", leader),
             LOG_HEX("local-member-id", engine->config.member_id));
    /* What was proposed before may have been lost with the leader before this
     * one. */
    if (self)
        engine->leadership.since_ns = clock_mono_ns();
    else
        engine_lose_freshness(engine);
}

void engine_note_leader(struct engine *engine,
                        const struct raft_soft_state *soft)
{
    bool led = engine->role == RAFT_LEADER;
    bool leads = soft->role == RAFT_LEADER;

    engine->role = soft->role;
    if (leads && !led)
        log_info("this member became leader",
                 LOG_HEX("member-id", engine->config.member_id),
                 LOG_U64("term", engine->term));
    if (leads != led)
        engine->hooks->leads(engine->arg, leads);
    if (soft->leader != engine->leader)
        leader_changed(engine, soft->leader, leads);
}

/* Freshness first: without it nothing that is held is proposed. */
void engine_follow_leader(struct engine *engine)
{
    if (engine->leader != RAFT_NONE) {
        engine_refresh(engine);
        engine_release_deferred(engine);
        engine_release_held(engine);
        engine_ask_again(engine);
    }
    engine_check_transfers(engine, clock_mono_ns());
}

/* ---- handing it on ---- */

static size_t count_since(const struct engine *engine,
                          const struct raft_ids *ids, uint64_t since_ns)
{
    size_t connected = 0;

    for (size_t i = 0; i < ids->count; i++) {
        uint64_t id = ids->ids[i];
        uint64_t active_ns;

        if (id == engine->config.member_id) {
            connected++;
            continue;
        }
        active_ns = engine->hooks->active_since(engine->arg, id);
        connected += active_ns != 0 && active_ns < since_ns;
    }
    return connected;
}

size_t engine_connected_since(const struct engine *engine, uint64_t since_ns,
                              bool voters_only)
{
    size_t voters = count_since(engine, &engine->conf.voters, since_ns);

    return voters_only
               ? voters
               : voters + count_since(engine, &engine->conf.learners, since_ns);
}

/* RAFT_NONE: no other voter can be reached. */
static uint64_t longest_connected(const struct engine *engine)
{
    uint64_t longest = RAFT_NONE;
    uint64_t oldest_ns = UINT64_MAX;

    for (size_t i = 0; i < engine->conf.voters.count; i++) {
        uint64_t id = engine->conf.voters.ids[i];
        uint64_t since_ns = id == engine->config.member_id
                                ? 0
                                : engine->hooks->active_since(engine->arg, id);
        if (since_ns != 0 && since_ns < oldest_ns) {
            oldest_ns = since_ns;
            longest = id;
        }
    }
    return longest;
}

static void finish_transfer(struct node_transfer *transfer, int err)
{
    transfer->err = err;
    transfer->done(transfer);
}

static void start_handing_over(struct engine *engine,
                               struct node_transfer *transfer,
                               uint64_t timeout_ns)
{
    log_info("leadership transfer starting",
             LOG_HEX("local-member-id", engine->config.member_id),
             LOG_HEX("transferee-member-id", transfer->to));
    /* Ended by engine_check_transfers, when the new leader is heard of: Raft
     * has no answer to this. */
    transfer->timeout_ns = clock_mono_ns() + timeout_ns;
    transfer->next = engine->leadership.transfers;
    engine->leadership.transfers = transfer;
    raft_transfer_leader(engine->raft, transfer->to);
    engine_pump(engine);
}

void engine_move_leader(struct engine *engine, struct node_transfer *transfer)
{
    if (engine_ends(engine))
        finish_transfer(transfer, ERR_STOPPED);
    else if (engine->role != RAFT_LEADER)
        finish_transfer(transfer, ERR_NOT_LEADER);
    else if (!raft_ids_has(&engine->conf.voters, transfer->to))
        finish_transfer(transfer, ERR_BAD_TRANSFEREE);
    else if (transfer->to == engine->config.member_id)
        finish_transfer(transfer, 0);
    else
        start_handing_over(engine, transfer, engine_timeout_ns(engine));
}

void engine_hand_over(struct engine *engine, struct node_transfer *transfer)
{
    transfer->to = longest_connected(engine);
    if (engine_ends(engine) || engine->role != RAFT_LEADER)
        finish_transfer(transfer, ERR_NOT_LEADER);
    else if (transfer->to == RAFT_NONE)
        finish_transfer(transfer, ERR_UNHEALTHY);
    else
        start_handing_over(engine, transfer, election_ns(engine));
}

/* False: it goes on. */
static bool is_transfer_over(const struct engine *engine,
                             const struct node_transfer *transfer,
                             uint64_t now_ns, int *err)
{
    if (engine_ends(engine))
        *err = ERR_STOPPED;
    else if (engine->leader == transfer->to)
        *err = 0;
    else if (transfer->timeout_ns <= now_ns)
        *err = ERR_TIMEOUT_TRANSFER;
    else
        return false;
    return true;
}

void engine_check_transfers(struct engine *engine, uint64_t now_ns)
{
    struct node_transfer **at = &engine->leadership.transfers;
    struct node_transfer *ended = NULL;

    while (*at != NULL) {
        struct node_transfer *transfer = *at;
        if (!is_transfer_over(engine, transfer, now_ns, &transfer->err)) {
            at = &transfer->next;
            continue;
        }
        *at = transfer->next;
        transfer->next = ended;
        ended = transfer;
    }
    /* Only now, as `done` may begin another one. */
    while (ended != NULL) {
        struct node_transfer *transfer = ended;
        ended = transfer->next;
        log_info(
            "leadership transfer finished",
            LOG_HEX("local-member-id", engine->config.member_id),
            LOG_HEX("new-leader-member-id", engine->leader),
            LOG_STR("error", transfer->err < 0 ? err_text(transfer->err) : ""));
        transfer->done(transfer);
    }
}

/* ---- a log that stalls ---- */

/* Time in which the whole member stood still says nothing about its disk. */
static uint64_t stalled_ns(const struct engine *engine)
{
    uint64_t stalled = wal_writer_stalled_ns(engine->writer);
    uint64_t awake = clock_mono_ns() - engine->freshness.awake_since_ns;

    return stalled < awake ? stalled : awake;
}

static bool stalls(const struct engine *engine)
{
    return stalled_ns(engine) > election_ns(engine);
}

/* The follower that is nearest to the end of the log; 0: none is there. */
static uint64_t best_follower(const struct engine *engine, bool *has_all)
{
    struct raft_progress_status progress[RAFT_CONF_CHANGES_MAX];
    size_t n = raft_progress(engine->raft, progress, RAFT_CONF_CHANGES_MAX);
    const struct raft_progress_status *best = NULL;

    for (size_t i = 0; i < n && i < RAFT_CONF_CHANGES_MAX; i++)
        if (progress[i].id != engine->config.member_id &&
            !progress[i].is_learner && progress[i].recent_active &&
            (best == NULL || progress[i].match > best->match))
            best = &progress[i];
    /* A follower without the newest entries would lose the election. */
    *has_all = best != NULL && best->match == raft_last_index(engine->raft);
    return best != NULL ? best->id : RAFT_NONE;
}

/* A follower that has all of the log takes over at once. Under load there is
 * always something on its way: then the leader takes nothing more until the
 * next tick, and the follower gets there. Without one the others notice after
 * an election timeout. */
void engine_check_stall(struct engine *engine)
{
    bool begun = engine->leadership.gives_up;
    bool has_all;
    uint64_t to;

    engine->leadership.gives_up = false;
    if (engine->role != RAFT_LEADER || engine->conf.voters.count < 2 ||
        !stalls(engine))
        return;
    if (!begun) {
        to = best_follower(engine, &has_all);
        log_warn("WAL writes are stalled; giving up leadership. Check the disk",
                 LOG_HEX("local-member-id", engine->config.member_id),
                 LOG_HEX("transferee-member-id", to),
                 LOG_NS("stalled-for", stalled_ns(engine)));
        if (to != RAFT_NONE)
            raft_transfer_leader(engine->raft, to);
        if (to != RAFT_NONE && !has_all) {
            engine->leadership.gives_up = true;
            return;
        }
    }
    raft_step_down(engine->raft);
}

/* A member that can't write its log can't lead, and should not disturb those
 * who can. */
bool engine_may_tick(const struct engine *engine)
{
    return engine->role == RAFT_LEADER || engine->conf.voters.count < 2 ||
           !stalls(engine);
}

/* ---- at the start ---- */

bool engine_campaign_alone(struct engine *engine)
{
    /* Its log may hold changes of the configuration that add others. */
    if (engine->leadership.campaigned || engine_ends(engine) ||
        engine->raft == NULL || engine->conf.voters.count != 1 ||
        engine->conf.voters.ids[0] != engine->config.member_id ||
        engine->leader != RAFT_NONE ||
        engine->applied < atomic_load(&engine->status.commit))
        return false;
    engine->leadership.campaigned = true;
    raft_campaign(engine->raft);
    return true;
}

void engine_settle_ticks(struct engine *engine, uint64_t now_ns)
{
    struct leadership *l = &engine->leadership;
    unsigned ticks =
        (unsigned)(engine->config.election_ms / engine->config.heartbeat_ms);
    size_t reachable;

    if (l->ticks_settled)
        return;
    if (!engine->config.election_tick_advance || engine->leader != RAFT_NONE ||
        now_ns - l->opened_ns > SETTLE_NS) {
        l->ticks_settled = true;
        return;
    }
    reachable = engine_connected_since(engine, UINT64_MAX, false);
    if (engine->conf.voters.count < 2 ||
        reachable < engine->conf.voters.count / 2 + 1)
        return;
    l->ticks_settled = true;
    log_info("initialized peer connections; fast-forwarding election ticks",
             LOG_HEX("local-member-id", engine->config.member_id),
             LOG_U64("forward-ticks", ticks - 2),
             LOG_U64("active-remote-members", reachable - 1));
    /* Two are left, so that a leader there is can still be heard of. */
    for (unsigned i = 0; i + 2 < ticks; i++)
        raft_tick(engine->raft);
}
