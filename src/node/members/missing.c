/* Handles an entry which shows that this member's list lacks a member of the cluster.
 *
 * The Raft log does not record whether an addition was accepted, and members can disagree about
 * that (state/cluster/refused.c). A member that continued would skip the promotion too, and then
 * count too few voters in a quorum. Two kinds of entries show that the cluster has a member: the
 * attributes that it publishes, and its promotion. chorad's attributes have all that is needed to
 * add the member. Any other such entry is not applied, so this member stops, and again at each
 * startup. It cannot wait for a promotion, because the other member may already be a voter. */
#include "internal.h"

#include <inttypes.h>

/* From this cluster version on, no leader proposes the promotion of an id that it does not have. */
#define MINOR_CHECKS_PROMOTION 6

/* Returns the id of the member that a configuration change promotes, or 0. */
static uint64_t promoted_by(const struct cluster *cluster,
                            const struct raft_entry *entry)
{
    struct raft_conf_change cc;
    struct cluster_change change;

    if (cluster_minor_version(cluster) < MINOR_CHECKS_PROMOTION ||
        raft_conf_change_decode(&cc, entry->type, entry->data, entry->len) <
            0 ||
        cc.change_count != 1)
        return 0;
    change = cluster_change_of(&cc);
    return cluster_is_promotion(&change) ? change.id : 0;
}

static uint64_t missing_member(const struct members *members,
                               const struct raft_entry *entry)
{
    const struct cluster *cluster = members->domain->cluster;
    uint64_t id = entry->type == RAFT_ENTRY_NORMAL
                      ? request_publisher_of(entry).id
                      : promoted_by(cluster, entry);

    return id != 0 && !cluster_knows(cluster, id) ? id : 0;
}

bool members_know_subject(struct members *members,
                          const struct raft_entry *entry)
{
    uint64_t id = missing_member(members, entry);
    struct errmsg why;

    if (id == 0 ||
        cluster_add_published(members->domain->cluster, id,
                              request_publisher_of(entry).record) == 0)
        return true;
    (void)err_set(
        &why, ERR_MEMBER_NOT_FOUND,
        "the cluster's member %" PRIx64
        " is missing from this member's list, so this member could "
        "count too few voters. It has refused that member's "
        "addition, probably because of another --max-learners. Remove "
        "this member with `etcdctl member remove %" PRIx64
        "`, and add it again with an empty data directory and the "
        "--max-learners that the cluster had at that addition. If the "
        "others have no quorum, start this member with chorad 0.4.0 first",
        id, members->domain->member_id);
    engine_fail(members->engine, "applying an entry", why.text);
    return false;
}

/* A member learns of the leader only from the leader's messages, so the leader knows every
 * member that can rightly send it such an entry. */
const char *members_refuse_proposal(const struct members *members,
                                    const struct raft_message *message)
{
    if (message->type != RAFT_MSG_PROP)
        return NULL;
    for (size_t i = 0; i < message->entry_count; i++)
        if (missing_member(members, &message->entries[i]) != 0)
            return "unknown-member";
    return NULL;
}
