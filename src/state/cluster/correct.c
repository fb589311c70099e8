/* Corrects a stored membership outside the Raft log. */
#include "internal.h"

#include <stdlib.h>

static bool is_same_member(const struct cluster_member *a,
                           const struct cluster_member *b)
{
    char *a_json = cluster_member_json(a);
    char *b_json = cluster_member_json(b);
    bool is_same = strcmp(a_json, b_json) == 0;

    free(a_json);
    free(b_json);
    return is_same;
}

static void adopt_member(struct cluster *cluster, struct cluster_member from)
{
    const struct cluster_member *own = members_find(cluster, from.id);
    struct cluster_member member;

    if (own != NULL && from.name[0] == '\0')
        from.name = own->name;
    if (own != NULL && is_same_member(own, &from))
        return;
    member = cluster_member_copy(&from);
    members_remove(cluster, member.id);
    member_persist(cluster, &member);
    members_insert(cluster, member);
}

static void adopt_removed(struct cluster *cluster, const struct cluster *from)
{
    size_t kept = 0;

    for (size_t i = 0; i < cluster->removed_len; i++) {
        uint64_t id = cluster->removed[i];
        char key[17];

        if (cluster_is_removed(from, id)) {
            cluster->removed[kept++] = id;
            continue;
        }
        member_print_key(key, id);
        record_delete(cluster, STORE_MEMBERS_REMOVED, key);
    }
    cluster->removed_len = kept;
    for (size_t i = 0; i < from->removed_len; i++) {
        if (cluster_is_removed(cluster, from->removed[i]))
            continue;
        removed_persist(cluster, from->removed[i], REMOVED_VALUE);
        removed_add(cluster, from->removed[i]);
    }
}

void cluster_adopt(struct cluster *cluster, const struct cluster *from)
{
    for (size_t i = cluster->len; i-- > 0;) {
        uint64_t id = cluster->members[i].id;

        if (refused_find(from, id) != NULL)
            adopt_member(cluster, *refused_find(from, id));
        else if (members_find(from, id) == NULL)
            members_remove(cluster, id);
    }
    for (size_t i = 0; i < from->len; i++)
        adopt_member(cluster, from->members[i]);
    adopt_removed(cluster, from);
    if (from->version != NULL && (cluster->version == NULL ||
                                  strcmp(cluster->version, from->version) != 0))
        cluster_set_version(cluster, from->version);
}

void cluster_drop_member(struct cluster *cluster, uint64_t id)
{
    members_remove(cluster, id);
}

void cluster_mark_voter(struct cluster *cluster, uint64_t id)
{
    struct cluster_member *member = members_find(cluster, id);

    member->is_learner = false;
    member_persist(cluster, member);
}
