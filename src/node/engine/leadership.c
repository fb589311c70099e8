/* Handles leader changes, leadership transfers and the first election. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* For this long after startup, a member that reaches a majority shortens its
 * first election timeout. etcd's adjustTicks waits equally long for peers. */
#define SETTLE_NS (5 * NS_PER_S)

/* ---- leader changes ---- */

/* Logs the change in the words of etcd's Raft library, which alerts and diagnostic scripts
 * search for. */
static void log_leader_as_etcd(const struct engine *engine, uint64_t before,
                               uint64_t leader)
{
    char change[64];
    char text[128];

    if (leader == RAFT_NONE)
        (void)snprintf(change, sizeof(change), "lost leader %" PRIx64, before);
    else if (before == RAFT_NONE)
        (void)snprintf(change, sizeof(change), "elected leader %" PRIx64,
                       leader);
    else
        (void)snprintf(change, sizeof(change),
                       "changed leader from %" PRIx64 " to %" PRIx64, before,
                       leader);
    (void)snprintf(text, sizeof(text),
                   "raft.node: %" PRIx64 " %s at term %" PRIu64,
                   engine->member_id, change, engine->term);
    log_info(text);
}

static void leader_changed(struct engine *engine, uint64_t leader, bool self)
{
    uint64_t before = engine->leader;

    log_leader_as_etcd(engine, before, leader);
    engine->leader = leader;
    if (leader == RAFT_NONE) {
        log_warn("lost leader", LOG_HEX("former-leader-id", before),
                 LOG_HEX("local-member-id", engine->member_id));
        return;
    }
    engine->fast_failover.has_seen_exit = false;
    engine_check_stage(engine, clock_mono_ns());
    metric_inc(engine->metrics.leader_changes);
    log_info("leader elected", LOG_HEX("leader-id", leader),
             LOG_HEX("local-member-id", engine->member_id));
    /* Earlier proposals may have been lost with the previous leader. A new
     * leader records the time for timeout_error, and a follower passes a read
     * barrier before it proposes again. */
    if (self) {
        engine->leadership.since_ns = clock_mono_ns();
        engine_confirm_availability(engine);
    } else {
        engine_reset_leaderless_time(engine);
        engine_lose_freshness(engine);
    }
    engine_check_transferees(engine, clock_mono_ns());
}

void engine_note_leader(struct engine *engine,
                        const struct raft_soft_state *soft)
{
    bool led = engine->role == RAFT_LEADER;
    bool leads = soft->role == RAFT_LEADER;

    engine->role = soft->role;
    if (leads && !led)
        log_info("this member became leader",
                 LOG_HEX("member-id", engine->member_id),
                 LOG_U64("term", engine->term));
    if (leads != led)
        engine->hooks->leads(engine->arg, leads);
    if (soft->leader != engine->leader)
        leader_changed(engine, soft->leader, leads);
}

/* engine_refresh comes first, because held requests are proposed only after its
 * read barrier has passed. */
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

/* ---- leadership transfer ---- */

static size_t count_since(const struct engine *engine,
                          const struct raft_ids *ids, uint64_t since_ns)
{
    size_t connected = 0;

    for (size_t i = 0; i < ids->count; i++) {
        uint64_t id = ids->ids[i];
        uint64_t active_ns;

        if (id == engine->member_id) {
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

void engine_transfer(struct engine *engine, uint64_t to, bool manual)
{
    engine->leadership.transfer_ns = clock_mono_ns();
    engine->leadership.transfer_term = engine->term;
    engine->priority.transfer_is_manual = manual;
    engine->transferees.expected = to;
    raft_transfer_leader(engine->raft, to);
}

bool engine_has_handed_over(const struct engine *engine)
{
    const struct leadership *l = &engine->leadership;

    return !engine_ends(engine) && !engine->halted &&
           l->transfer_term + 1 == engine->term &&
           clock_mono_ns() - l->transfer_ns < engine_timeout_ns(engine);
}

static void finish_transfer(struct node_transfer *transfer, int err)
{
    transfer->err = err;
    transfer->done(transfer);
}

static void start_handing_over(struct engine *engine,
                               struct node_transfer *transfer, bool manual,
                               uint64_t timeout_ns)
{
    log_info("leadership transfer starting",
             LOG_HEX("local-member-id", engine->member_id),
             LOG_HEX("transferee-member-id", transfer->to));
    /* Raft reports no result for a transfer. engine_check_transfers completes
     * it when the new leader is known. */
    transfer->timeout_ns = clock_mono_ns() + timeout_ns;
    transfer->err = ERR_TIMEOUT_TRANSFER;
    transfer->next = engine->leadership.transfers;
    engine->leadership.transfers = transfer;
    engine_transfer(engine, transfer->to, manual);
    engine_pump(engine);
}

void engine_move_leader(struct engine *engine, struct node_transfer *transfer)
{
    if (engine->role == RAFT_LEADER && transfer->to == engine->member_id)
        engine->priority.manual_term = engine->term;
    if (engine_ends(engine))
        finish_transfer(transfer, ERR_STOPPED);
    else if (engine->role != RAFT_LEADER)
        finish_transfer(transfer, ERR_NOT_LEADER);
    else if (!raft_ids_has(&engine->conf.voters, transfer->to))
        finish_transfer(transfer, ERR_BAD_TRANSFEREE);
    else if (transfer->to == engine->member_id)
        finish_transfer(transfer, 0);
    else
        start_handing_over(engine, transfer, true, engine_timeout_ns(engine));
}

void engine_hand_over(struct engine *engine, struct node_transfer *transfer)
{
    bool leads = !engine_ends(engine) && engine->role == RAFT_LEADER;

    transfer->to = leads ? engine_choose_transferee(engine, NULL) : RAFT_NONE;
    if (!leads)
        finish_transfer(transfer, ERR_NOT_LEADER);
    else if (transfer->to == RAFT_NONE)
        finish_transfer(transfer, ERR_UNHEALTHY);
    else
        start_handing_over(engine, transfer, false, engine_election_ns(engine));
}

/* Updates the transfer's result, and returns whether it is final. */
static bool is_transfer_over(const struct engine *engine,
                             struct node_transfer *transfer, uint64_t now_ns)
{
    if (engine_ends(engine)) {
        transfer->err = ERR_STOPPED;
        return true;
    }
    if (transfer->err < 0 && engine->leader == transfer->to) {
        transfer->err = 0;
        transfer->timeout_ns = now_ns + engine_election_ns(engine);
    }
    return transfer->timeout_ns <= now_ns ||
           (transfer->err == 0 && engine->leadership.to_successor == 0);
}

void engine_check_transfers(struct engine *engine, uint64_t now_ns)
{
    struct node_transfer **at = &engine->leadership.transfers;
    struct node_transfer *ended = NULL;

    while (*at != NULL) {
        struct node_transfer *transfer = *at;
        if (!is_transfer_over(engine, transfer, now_ns)) {
            at = &transfer->next;
            continue;
        }
        *at = transfer->next;
        transfer->next = ended;
        ended = transfer;
    }
    /* Run the callbacks after the scan, because `done` may start another transfer. */
    while (ended != NULL) {
        struct node_transfer *transfer = ended;
        ended = transfer->next;
        log_info(
            "leadership transfer finished",
            LOG_HEX("local-member-id", engine->member_id),
            LOG_HEX("new-leader-member-id", engine->leader),
            LOG_STR("error", transfer->err < 0 ? err_text(transfer->err) : ""));
        transfer->done(transfer);
    }
}

/* ---- startup ---- */

void engine_defer_self_election(struct engine *engine, bool defers)
{
    engine->defers_self_election = defers;
}

bool engine_campaign_alone(struct engine *engine)
{
    /* Wait until all committed entries are applied: they may add other voters. */
    if (engine->leadership.campaigned || engine_ends(engine) ||
        engine->raft == NULL || !engine_is_sole_voter(engine) ||
        engine->leader != RAFT_NONE || engine->defers_self_election ||
        engine->applied < atomic_load(&engine->status.commit))
        return false;
    engine->leadership.campaigned = true;
    raft_campaign(engine->raft);
    return true;
}

void engine_settle_ticks(struct engine *engine, uint64_t now_ns)
{
    struct leadership *l = &engine->leadership;
    unsigned ticks = engine_election_ticks(engine);
    size_t reachable;

    if (l->ticks_settled)
        return;
    if (!engine->flags.election_tick_advance || engine->leader != RAFT_NONE ||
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
             LOG_HEX("local-member-id", engine->member_id),
             LOG_U64("forward-ticks", ticks - 2),
             LOG_U64("active-remote-members", reachable - 1));
    /* Leave two ticks, in which a heartbeat from an existing leader can arrive. */
    for (unsigned i = 0; i + 2 < ticks; i++)
        raft_tick(engine->raft);
}
