/* Reports a lasting loss of the quorum, and keeps the members that a recovery dropped
 * away from the recovered member. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/units.h"

#define QUIET_ELECTION_TIMEOUTS 10
#define LOG_EVERY_NS (60 * NS_PER_S)

void members_check_quorum(struct members *members, uint64_t now_ns)
{
    const struct engine *engine = members->engine;
    uint64_t quiet_ns = QUIET_ELECTION_TIMEOUTS * engine_election_ns(engine);

    /* The first leader's term is at least 2. Before term 2, there is nothing to
     * recover. A member does not campaign during a replay. */
    if (engine->leader != RAFT_NONE || engine->term < 2 || members->is_copy ||
        engine->replay.active || members->leader_seen_ns == 0)
        members->leader_seen_ns = now_ns;
    if (now_ns - members->leader_seen_ns < quiet_ns ||
        !log_rate_is_due(&members->quorum_log_ns, now_ns, LOG_EVERY_NS))
        return;
    log_warn(
        "this member has no leader; the cluster may have lost its quorum",
        LOG_NS("duration", now_ns - members->leader_seen_ns),
        LOG_U64("voters", engine->conf.voters.count),
        LOG_U64("reachable-voters",
                engine_connected_since(engine, now_ns, true)),
        LOG_STR("remedy",
                "start the other members or repair the network; if a majority "
                "is permanently lost, stop the remaining members and use "
                "`chorad recover` (see `chorad recover --help`)"));
}

struct removal_search {
    struct members *members;
    uint64_t commit;
};

static int note_removal(void *arg, const struct raft_entry *entry,
                        struct errmsg *msg)
{
    const struct removal_search *search = arg;
    struct members *members = search->members;
    struct raft_conf_change cc;

    (void)msg;
    if (entry->index <= search->commit &&
        raft_conf_change_decode(&cc, entry->type, entry->data, entry->len) ==
            0 &&
        cc.change_count == 1 && cc.changes[0].type == RAFT_CONF_REMOVE_NODE &&
        cc.changes[0].node_id != members->domain->member_id) {
        raft_ids_add(&members->leaving_ids, cc.changes[0].node_id);
        members->leaving_index = entry->index;
    }
    return 0;
}

/* A recovery appends removals to the WAL, and applying a long WAL takes many
 * event-loop iterations. The removed members are therefore shut out from
 * startup on. Otherwise one with the old history could overwrite this member's
 * log, or report this member as removed. */
int members_note_removals(struct members *members,
                          const struct wal_contents *log, uint64_t applied,
                          struct errmsg *msg)
{
    struct removal_search search = {members, log->hard_state.commit};
    struct wal_visit visit = {.after = applied,
                              .only_changes = true,
                              .entry = note_removal,
                              .arg = &search};

    return wal_contents_visit(log, &visit, msg);
}

/* Once the removals are applied, cluster_is_removed reports these members. */
bool members_is_leaving(const struct members *members, uint64_t id)
{
    return members->engine->applied < members->leaving_index &&
           raft_ids_has(&members->leaving_ids, id);
}
