/* Remembers the members that this member has refused to add.
 *
 * The Raft log does not record whether a change was accepted. For a learner that etcd or an
 * older release has proposed, that depends on more than the log: on --max-learners at that time,
 * and on whether the etcd release still counted an updated learner as one. But a learner that
 * publishes its attributes has started, and one that is promoted has caught up, so the cluster
 * has accepted it. Either entry therefore adds it after all. A learner that never starts stays
 * unknown here, which changes no quorum. A voter is remembered too, because a learner that only
 * this member has accepted can hold its URL. After a restart, only the refusals since the WAL's
 * newest snapshot record are known; node/members/missing.c covers the others. */
#include "internal.h"

/* Beyond this, the oldest is forgotten. Clients that retry get a new id each second. */
#define REFUSED_MAX 1024

struct cluster_member *refused_find(const struct cluster *cluster, uint64_t id)
{
    for (size_t i = 0; i < cluster->refused.n; i++)
        if (cluster->refused.members[i].id == id)
            return &cluster->refused.members[i];
    return NULL;
}

void refused_forget(struct cluster *cluster, uint64_t id)
{
    struct cluster_member *refused = refused_find(cluster, id);

    if (refused != NULL)
        member_list_drop(&cluster->refused, refused);
}

void cluster_note_refusal(struct cluster *cluster,
                          const struct cluster_change *change)
{
    struct cluster_list *list = &cluster->refused;
    struct cluster_member *known = refused_find(cluster, change->id);
    struct cluster_member member;

    /* The member's attributes may still follow its removal. */
    if (change->type == CLUSTER_REMOVE) {
        refused_forget(cluster, change->id);
        cluster->removed_unknown[cluster->removed_unknown_count++ %
                                 REMOVED_UNKNOWN_MAX] = change->id;
        return;
    }
    if (members_find(cluster, change->id) != NULL ||
        cluster_is_removed(cluster, change->id) ||
        member_from_json(change->context, &member) < 0)
        return;
    if (member.id == change->id && known != NULL &&
        change->type == CLUSTER_UPDATE) {
        strings_free(known->peer_urls);
        known->peer_urls = strings_copy(member.peer_urls);
    } else if (member.id == change->id && known == NULL &&
               change->type != CLUSTER_UPDATE &&
               !cluster_is_promotion(change)) {
        if (list->n == REFUSED_MAX)
            member_list_drop(list, &list->members[0]);
        list->members =
            mem_realloc(list->members, (list->n + 1) * sizeof(member));
        list->members[list->n++] = cluster_member_copy(&member);
    }
    cluster_member_close(&member);
}

bool cluster_knows(const struct cluster *cluster, uint64_t id)
{
    for (size_t i = 0; i < REMOVED_UNKNOWN_MAX; i++)
        if (cluster->removed_unknown[i] == id)
            return true;
    return members_find(cluster, id) != NULL ||
           cluster_is_removed(cluster, id) || refused_find(cluster, id) != NULL;
}
