/* The plants in startup, repair, rejoin and recovery. Each was once a real fault. */
#include "api/services/redirection/call_needs.h"
#include "checks/exits.h"
#include "chorad/base/file.h"
#include "chorad/data_dir.h"
#include "chorad/recovery.h"
#include "faults/harm.h"
#include "faults/rejoin.h"
#include "node/internal.h"
#include "node/repair/internal.h"
#include "node/standing/internal.h"
#include "node/startup/internal.h"
#include "plant.h"
#include "system/member.h"

PLANT(force_acts_again, "force-acts-again",
      "--force-new-cluster is not spent for a member that joined with it",
      "has not caught up", FOCUS_FORCE);
PLANT(instruction_not_canceled, "instruction-not-canceled",
      "--force-new-cluster acts beside a serving quorum",
      "beside a serving quorum", FOCUS_FORCE | FOCUS_OLD_QUORUM);
PLANT(removed_keeps_voting, "removed-keeps-voting",
      "a member that has learned of its removal stays in Raft until it exits",
      "after it was told of its removal");
PLANT(rollback_ignored, "rollback-ignored",
      "a member ignores the proof that it has lost acknowledged entries",
      "has not caught up", FOCUS_ROLL_BACK | FOCUS_REJOIN);
PLANT(live_member_replaced, "live-member-replaced",
      "a rejoin removes a member that the leader still hears", "which it hears",
      FOCUS_SWAP | FOCUS_EMPTY | FOCUS_REJOIN);
PLANT(damage_stops_all, "damage-stops-all",
      "a member that cannot repair a record raises CORRUPT",
      "has the CORRUPT alarm", FOCUS_FLIP_STORE);
PLANT(rejoin_deletes_wal, "rejoin-deletes-wal",
      "a rejoin deletes the old WAL instead of moving it",
      "the last segment of a used WAL",
      FOCUS_EMPTY | FOCUS_REJOIN | FOCUS_WAL_VOLUME);
PLANT(pending_deletes_data, "pending-deletes-data",
      "a pending rejoin deletes data that was moved back from lost/",
      "the last segment of a used WAL");
PLANT(repair_deletes_copy, "repair-deletes-copy",
      "a resumed repair deletes kv.damaged before a newer copy replaces it",
      "while the member has no other store", FOCUS_FLIP_STORE);
PLANT(unsynced_trusted, "unsynced-trusted",
      "startup relies on data that a killed process has not synced",
      "that a killed process has not synced");
PLANT(empty_member_serves, "empty-member-serves",
      "a member serves clients before it has caught up",
      "serves clients from a new directory",
      FOCUS_SERVICES | FOCUS_EMPTY | FOCUS_REJOIN);
PLANT(scrub_stops_at_zeros, "scrub-stops-at-zeros",
      "the scrub takes zeros for the end of the WAL", "misses damage",
      FOCUS_ZERO_WAL);
PLANT(token_blocks_rejoin, "token-blocks-rejoin",
      "an emptied member ignores a cluster whose id differs from its settings",
      "has not caught up");
PLANT(replaced_stays_out, "replaced-stays-out",
      "a directory whose id a rejoin has replaced never rejoins",
      "has not caught up");
PLANT(recover_keeps_revision, "recover-keeps-revision",
      "a recovery that loses writes reuses their revisions",
      "a watcher can resume after it", FOCUS_RECOVER);
PLANT(inspects_page_cache, "inspects-page-cache",
      "recover inspect reports entries that a power failure can lose",
      "refuses its plan|lacks the write", FOCUS_RECOVER);
PLANT(restart_serves_past, "restart-serves-past",
      "a restarted member serves at once if it has caught up before",
      "serves the past after its startup", FOCUS_SERVICES);
PLANT(unchecked_wal_votes, "unchecked-wal-votes",
      "a store that does not open is repaired without a quorum, and its member "
      "votes",
      "votes with a WAL that it could not check", FOCUS_DROP_CACHE);
PLANT(recovery_skipped, "recovery-skipped",
      "a member with a recovery plan runs in its old cluster if that has a "
      "quorum",
      "without carrying out its recovery", FOCUS_RECOVER | FOCUS_OLD_QUORUM);
PLANT(clone_accepted, "clone-accepted",
      "members accept any process that has a member's id",
      "is displaced by its clone", FOCUS_CLONE);
PLANT(clone_acks_kept, "clone-acks-kept",
      "a leader keeps a clone's acknowledgements when the original returns",
      "is displaced by its clone", FOCUS_CLONE);

static const struct startup_row *row_with(enum startup_action action)
{
    static struct startup_row row;

    row = (struct startup_row){.action = action, .reason = "planted"};
    return &row;
}

SIM_WRAP(const struct startup_row *, startup_decide,
         const struct startup_facts *facts)
{
    const struct startup_row *row = __real_startup_decide(facts);

    exits_note_decision(facts, row);
    if (instruction_not_canceled.on && row->action == ACTION_IGNORE_FORCE &&
        startup_is(facts, WAL_SOUND))
        return row_with(ACTION_FORCE);
    if (recovery_skipped.on && row->action == ACTION_EXIT &&
        sim.life->saw_quorum && startup_is(facts, INSTRUCTION_RECOVER) &&
        startup_is(facts, WAL_SOUND)) {
        startup_set((struct startup_facts *)(uintptr_t)facts, INSTRUCTION_NONE);
        return __real_startup_decide(facts);
    }
    if (damage_stops_all.on && row->action == ACTION_REFUSE_CLIENTS &&
        startup_is(facts, STORE_BAD_RECORD))
        return row_with(ACTION_ALARM);
    if (replaced_stays_out.on && startup_is(facts, ID_REMOVED))
        return row_with(ACTION_LEAVE);
    return row;
}

SIM_WRAP(int, identity_read_file, const char *dir, uint64_t member_id,
         struct identity *identity, struct errmsg *msg)
{
    int err = __real_identity_read_file(dir, member_id, identity, msg);

    /* Only a rejoin gives a member an id that its flags do not lead to. */
    if (force_acts_again.on && err == 0 &&
        member_id != cluster_member_id(member_urls(sim.life->slot), "sim"))
        identity->forced = false;
    return err;
}

SIM_WRAP(void, standing_note_removed, struct standing *standing, bool verified)
{
    if (!removed_keeps_voting.on)
        __real_standing_note_removed(standing, verified);
}

SIM_WRAP(void, standing_note_message, struct standing *standing,
         const struct raft_message *message, const char *refusal)
{
    if (!rollback_ignored.on || refusal == NULL)
        __real_standing_note_message(standing, message, refusal);
}

SIM_WRAP(bool, members_is_silent, const struct members *members, uint64_t id)
{
    return live_member_replaced.on || __real_members_is_silent(members, id);
}

SIM_WRAP(int, rejoin_move_aside, const struct node_config *config,
         const struct cluster_start *start, struct rejoin_move move,
         struct errmsg *msg)
{
    bool was_pending =
        file_exists(data_path(config->data_dir, DATA_REJOIN_PENDING).text);
    int err;

    if (!move.resumes)
        sim_rejoin_check_move(sim.life);
    if ((rejoin_deletes_wal.on && move.empty_store) ||
        (pending_deletes_data.on && was_pending && !move.resumes))
        return rejoin_remove_unused(config, start, msg);
    err = __real_rejoin_move_aside(config, start, move, msg);
    if (err == 0)
        harm_data_was_moved_aside(sim.life->slot);
    return err;
}

SIM_WRAP(int, repair_undo_rename, const struct node_config *config,
         struct errmsg *msg)
{
    if (repair_deletes_copy.on)
        (void)file_remove_tree(
            data_path(config->data_dir, DATA_STORE_DAMAGED).text, NULL);
    return __real_repair_undo_rename(config, msg);
}

SIM_WRAP(enum node_stage, call_required_stage, struct rpc_call *call)
{
    return empty_member_serves.on && !node_has_caught_up(sim.life->node)
               ? NODE_STARTING
               : __real_call_required_stage(call);
}

SIM_WRAP(int, wal_scrub, const struct wal_scrub *scrub, struct errmsg *msg)
{
    int err = __real_wal_scrub(scrub, msg);

    return scrub_stops_at_zeros.on && err == ERR_CORRUPT &&
                   strstr(msg->text, "synced") != NULL
               ? 0
               : err;
}

SIM_WRAP(void, report_merge, struct peer_report *report,
         struct peer_report *response)
{
    if (token_blocks_rejoin.on &&
        response->cluster_id != member_first_cluster_id())
        response->peers = PEERS_SILENT;
    __real_report_merge(report, response);
}

SIM_WRAP(int, recovery_set_revision, struct recovery_plan *plan,
         const uint64_t *bump, struct errmsg *msg)
{
    return recover_keeps_revision.on
               ? 0
               : __real_recovery_set_revision(plan, bump, msg);
}

SIM_WRAP(int, wal_sync_stopped, const char *dir, struct errmsg *msg)
{
    return inspects_page_cache.on ? 0 : __real_wal_sync_stopped(dir, msg);
}

SIM_WRAP(int, data_dir_sync, const char *data_dir, struct errmsg *msg)
{
    return unsynced_trusted.on ? 0 : __real_data_dir_sync(data_dir, msg);
}

SIM_WRAP(enum node_stage, node_startup_stage, const struct node *node)
{
    return restart_serves_past.on && node_has_caught_up(node)
               ? NODE_SERVING
               : __real_node_startup_stage(node);
}

SIM_WRAP(bool, repair_can_check_wal, const struct node_config *config)
{
    return unchecked_wal_votes.on || __real_repair_can_check_wal(config);
}

SIM_WRAP(int, standing_mark_wal_unchecked, const char *wal_dir,
         uint64_t member_id, struct errmsg *msg)
{
    return unchecked_wal_votes.on
               ? 0
               : __real_standing_mark_wal_unchecked(wal_dir, member_id, msg);
}

SIM_WRAP(enum peers_verdict, standing_judge_process, struct standing *standing,
         uint64_t id, uint64_t process_id, bool at_url)
{
    return clone_accepted.on ? PEERS_ACCEPT
                             : __real_standing_judge_process(
                                   standing, id, process_id, at_url);
}

SIM_WRAP(uint64_t, standing_read_process, const struct standing *standing,
         uint64_t id, unsigned status, struct bytes body)
{
    return clone_accepted.on
               ? 0
               : __real_standing_read_process(standing, id, status, body);
}

SIM_WRAP(void, raft_lower_match, struct raft *raft, uint64_t id, uint64_t index)
{
    if (!clone_acks_kept.on)
        __real_raft_lower_match(raft, id, index);
}
