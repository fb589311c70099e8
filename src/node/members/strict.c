/* Refuses a membership change that would cost the cluster its quorum: --strict-reconfig-check
 * (source: etcd's mayAddMember and mayRemoveMember).
 *
 * The member that receives the request counts its connected peers. A connected voter that awaits
 * a snapshot acknowledges no entries either, but only the leader knows that. The leader therefore
 * also checks the changes that its followers forward. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/units.h"

/* A peer counts as healthy once it has been connected for this long (source:
 * etcd's HealthInterval). */
#define HEALTHY_NS (5 * NS_PER_S)

struct voter_census {
    size_t connected;      /* for HEALTHY_NS, including this member */
    size_t behind;         /* those of them that await a snapshot */
    uint64_t unhealthy_id; /* one that is not connected or is behind, or 0 */
};

static size_t voters_of_cluster(const struct members *members)
{
    size_t n;
    const struct cluster_member *m =
        cluster_members(members->domain->cluster, &n);
    size_t voters = 0;

    for (size_t i = 0; i < n; i++)
        voters += !m[i].is_learner;
    return voters;
}

bool members_awaits_snapshot(const struct members *members, uint64_t id)
{
    struct raft_progress_status progress[RAFT_CONF_CHANGES_MAX];
    const struct raft *raft;
    size_t n;

    if (!engine_has_raft(members->engine))
        return false;
    raft = engine_raft(members->engine);
    n = raft_progress(raft, progress, RAFT_CONF_CHANGES_MAX);
    for (size_t i = 0; i < n && i < RAFT_CONF_CHANGES_MAX; i++)
        if (progress[i].id == id)
            return progress[i].state == RAFT_PROGRESS_SNAPSHOT ||
                   progress[i].next < raft_first_index(raft);
    return false;
}

static struct voter_census count_voters(const struct members *members)
{
    const struct raft_ids *voters = engine_voters(members->engine);
    uint64_t now_ns = clock_mono_ns();
    struct voter_census census = {0};

    for (size_t i = 0; i < voters->count; i++) {
        uint64_t id = voters->ids[i];
        uint64_t since_ns = peers_active_since(members->remote.peers, id);
        bool connected = id == members->domain->member_id ||
                         (since_ns != 0 && since_ns + HEALTHY_NS < now_ns);
        bool behind = connected && members_awaits_snapshot(members, id);

        census.connected += connected;
        census.behind += behind;
        if (!connected || behind)
            census.unhealthy_id = id;
    }
    return census;
}

int members_may_add(struct members *members, bool is_learner)
{
    size_t voters = voters_of_cluster(members);
    struct voter_census census;
    size_t active;

    if (!members->config->flags.strict_reconfig)
        return 0;
    if (!is_learner && !cluster_may_add_voter(members->domain->cluster))
        return ERR_NOT_ENOUGH_STARTED;
    census = count_voters(members);
    /* A learner does not change the quorum, and may be meant to replace the voter that is behind. */
    active = census.connected - (is_learner ? 0 : census.behind);
    /* The new member counts as unreachable. A cluster with one voter is exempt,
     * because it could otherwise never grow. */
    if (voters == 1 || active >= (voters + 1) / 2 + 1)
        return 0;
    /* A host that joins right after another repeats its request for HEALTHY_NS. */
    if (log_rate_is_due(&members->refusal_log_ns, clock_mono_ns(), HEALTHY_NS))
        log_warn("rejecting member add request; local member has not been "
                 "connected to majority peers, reconfigure breaks active "
                 "quorum",
                 LOG_HEX("local-member-id", members->domain->member_id),
                 LOG_HEX("unhealthy-member-id", census.unhealthy_id),
                 LOG_U64("voters-awaiting-snapshot", census.behind));
    return ERR_UNHEALTHY;
}

int members_may_remove(const struct members *members, uint64_t id)
{
    const struct cluster_member *member =
        cluster_find(members->domain->cluster, id);
    size_t voters = voters_of_cluster(members);
    struct voter_census census;
    size_t active;

    if (!members->config->flags.strict_reconfig ||
        (member != NULL && member->is_learner))
        return 0;
    if (!cluster_may_remove_voter(members->domain->cluster, id))
        return ERR_NOT_ENOUGH_STARTED;
    /* A member that is down or behind is not part of the active quorum, so its
     * removal is safe. */
    if (id != members->domain->member_id &&
        (peers_active_since(members->remote.peers, id) == 0 ||
         members_awaits_snapshot(members, id)))
        return 0;
    census = count_voters(members);
    active = census.connected - census.behind;
    if (active >= 1 && active - 1 >= 1 + (voters - 1) / 2)
        return 0;
    log_warn("rejecting member remove request; local member has not been "
             "connected to all peers, reconfigure breaks active quorum",
             LOG_HEX("local-member-id", members->domain->member_id),
             LOG_HEX("requested-member-remove", id),
             LOG_U64("active-peers", active),
             LOG_HEX("unhealthy-member-id", census.unhealthy_id),
             LOG_U64("voters-awaiting-snapshot", census.behind));
    return ERR_UNHEALTHY;
}

static bool any_voter_awaits_snapshot(const struct members *members)
{
    const struct raft_ids *voters = engine_voters(members->engine);

    for (size_t i = 0; i < voters->count; i++)
        if (members_awaits_snapshot(members, voters->ids[i]))
            return true;
    return false;
}

/* Unless a voter awaits a snapshot, the proposer's own check stands. A second one could
 * turn a change that etcd accepts into a timeout. */
static bool breaks_quorum(struct members *members,
                          const struct raft_entry *entry)
{
    struct raft_conf_change cc;
    struct cluster_change change;

    if (entry->type == RAFT_ENTRY_NORMAL ||
        raft_conf_change_decode(&cc, entry->type, entry->data, entry->len) <
            0 ||
        cc.change_count != 1 || !any_voter_awaits_snapshot(members))
        return false;
    change = cluster_change_of(&cc);
    if (change.type == CLUSTER_REMOVE)
        return members_may_remove(members, change.id) < 0;
    return change.type == CLUSTER_ADD && !cluster_is_promotion(&change) &&
           members_may_add(members, false) < 0;
}

bool members_drops_proposal(struct members *members,
                            const struct raft_message *message)
{
    if (message->type != RAFT_MSG_PROP)
        return false;
    for (size_t i = 0; i < message->entry_count; i++)
        if (breaks_quorum(members, &message->entries[i]))
            return true;
    return false;
}
