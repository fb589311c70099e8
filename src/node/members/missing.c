/* Stops a member whose list lacks a member that the cluster has.
 *
 * The Raft log does not record whether an addition was accepted, and members can disagree about
 * that (state/cluster/refused.c). A member that continued would skip the promotion too, and then
 * count too few voters in a quorum. Two kinds of entries show that the cluster has a member: the
 * attributes that it publishes, and its promotion. Such an entry is not applied, so the member
 * stops again at each startup. */
#include "internal.h"

#include <inttypes.h>

/* From this cluster version on, no leader proposes the promotion of an id that it does not have. */
#define MINOR_CHECKS_PROMOTION 6
/* membershippb.ClusterMemberAttrSetRequest (proto/). */
enum { ATTRIBUTES_MEMBER_ID = 1 };

/* These return the id of the member whose existence the entry shows, or 0. */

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

static uint64_t published_by(const struct raft_entry *entry)
{
    struct pb_field field;
    struct pb_reader r;
    uint64_t id = 0;

    if (entry->len == 0 || request_find(entry, &field) < 0)
        return 0;
    if (field.number == REQUEST_V2) {
        struct cluster_v2 v2 =
            cluster_v2_read(bytes_of(entry->data, entry->len));

        return v2.kind == CLUSTER_V2_ATTRIBUTES ? v2.id : 0;
    }
    if (field.number != REQUEST_MEMBER_ATTR)
        return 0;
    r = pb_over(field.bytes);
    while (pb_next(&r, &field) == PB_FIELD)
        if (field.number == ATTRIBUTES_MEMBER_ID && field.wire == PB_VARINT)
            id = field.value;
    return id;
}

static uint64_t missing_member(const struct members *members,
                               const struct raft_entry *entry)
{
    const struct cluster *cluster = members->domain->cluster;
    uint64_t id = entry->type == RAFT_ENTRY_NORMAL
                      ? published_by(entry)
                      : promoted_by(cluster, entry);

    return id != 0 && !cluster_knows(cluster, id) ? id : 0;
}

bool members_stop_if_missing(struct members *members,
                             const struct raft_entry *entry)
{
    uint64_t id = missing_member(members, entry);
    struct errmsg why;

    if (id == 0)
        return false;
    (void)err_set(&why, ERR_MEMBER_NOT_FOUND,
                  "the cluster's member %" PRIx64
                  " is missing from this member's list, so this member would "
                  "count too few voters. It has refused that member's "
                  "addition, probably because of a lower --max-learners. Give "
                  "all members the same value, remove this member with "
                  "`etcdctl member remove %" PRIx64
                  "`, and add it again with an empty data directory",
                  id, members->domain->member_id);
    engine_fail(members->engine, "applying an entry", why.text);
    return true;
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
