/* Applies membership changes from the Raft log. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/json.h"
#include <stdlib.h>
#include <string.h>

struct cluster_change cluster_change_of(const struct raft_conf_change *cc)
{
    return (struct cluster_change){
        .type = (enum cluster_change_type)cc->changes[0].type,
        .id = cc->changes[0].node_id,
        .context = cc->context,
    };
}

/* ---- validation (source: etcd's ValidateConfigurationChange) ---- */

/* Returns whether a member other than `id` has one of these URLs. As in etcd,
 * URLs are compared as strings, so two names for one address count as
 * different. */
static bool are_urls_taken(const struct cluster *cluster, uint64_t id,
                           char *const *urls)
{
    for (size_t i = 0; i < cluster->len; i++) {
        const struct cluster_member *m = &cluster->members[i];
        for (char *const *mine = m->peer_urls; m->id != id && *mine != NULL;
             mine++)
            for (char *const *url = urls; *url != NULL; url++)
                if (strcmp(*mine, *url) == 0)
                    return true;
    }
    return false;
}

static size_t count_learners(const struct cluster *cluster)
{
    size_t n = 0;

    for (size_t i = 0; i < cluster->len; i++)
        n += cluster->members[i].is_learner;
    return n;
}

/* Raft uses the same change type for adding a voter and for promoting a
 * learner. The context distinguishes them (source: etcd's
 * ConfigChangeContext). */
bool cluster_is_promotion(const struct cluster_change *change)
{
    json_object *obj = json_read(change->context, json_type_object);
    json_object *field;
    bool is = change->type != CLUSTER_REMOVE &&
              change->type != CLUSTER_UPDATE && obj != NULL &&
              json_object_object_get_ex(obj, "isPromote", &field) &&
              json_object_get_boolean(field);

    json_object_put(obj);
    return is;
}

static int check_promotion(const struct cluster *cluster, uint64_t id)
{
    const struct cluster_member *member = members_find(cluster, id);

    if (member == NULL)
        return refused_find(cluster, id) != NULL ? 0 : ERR_MEMBER_NOT_FOUND;
    return member->is_learner ? 0 : ERR_NOT_LEARNER;
}

/* With the proposer's limit, the verdict is the same on all members, whatever their flags are
 * now or at a replay. */
static size_t proposed_limit(struct bytes context, size_t otherwise)
{
    json_object *obj = json_read(context, json_type_object);
    json_object *field = json_member(obj, CONTEXT_MAX_LEARNERS, json_type_int);
    size_t limit = field != NULL ? json_object_get_uint64(field) : otherwise;

    json_object_put(obj);
    return limit;
}

/* etcd 3.4 and 3.5 allow one learner and have no flag for it. While such a member
 * may apply an entry too, a higher limit would accept a learner that it refuses.
 * During a downgrade to 3.5, the members still have their flags. */
static size_t learner_limit(const struct cluster *cluster,
                            const struct cluster_change *change,
                            size_t max_learners)
{
    int64_t minor = cluster_minor_version(cluster);

    return (minor == 4 || minor == 5) && cluster->downgrade == NULL
               ? 1
               : proposed_limit(change->context, max_learners);
}

static int check_new_member(const struct cluster *cluster,
                            const struct cluster_change *change,
                            const struct cluster_member *member,
                            size_t max_learners)
{
    if (members_find(cluster, change->id) != NULL)
        return ERR_MEMBER_EXISTS;
    if (are_urls_taken(cluster, 0, member->peer_urls))
        return ERR_PEER_URL_EXISTS;
    /* The limit is checked only when a learner is added, so existing learners
     * may exceed it. */
    if (member->is_learner && change->type == CLUSTER_ADD_LEARNER &&
        count_learners(cluster) + 1 >
            learner_limit(cluster, change, max_learners))
        return ERR_TOO_MANY_LEARNERS;
    return 0;
}

static int check_with_member(const struct cluster *cluster,
                             const struct cluster_change *change,
                             size_t max_learners)
{
    struct cluster_member member;
    int err = member_from_json(change->context, &member);

    if (err < 0)
        return err;
    /* The ids must match: Raft uses the change's id, and the store uses the id
     * in the context. */
    if (member.id != change->id)
        err = ERR_INVALID;
    else if (change->type != CLUSTER_UPDATE)
        err = cluster_is_promotion(change)
                  ? check_promotion(cluster, change->id)
                  : check_new_member(cluster, change, &member, max_learners);
    else if (members_find(cluster, change->id) == NULL)
        err = ERR_MEMBER_NOT_FOUND;
    else if (are_urls_taken(cluster, change->id, member.peer_urls))
        err = ERR_PEER_URL_EXISTS;
    cluster_member_close(&member);
    return err;
}

int cluster_check(const struct cluster *cluster,
                  const struct cluster_change *change, size_t max_learners)
{
    /* All members must reach the same result, so apart from max_learners it
     * depends only on the change and the applied membership. */
    if (change->id == 0 || cluster_is_removed(cluster, change->id))
        return ERR_MEMBER_NOT_FOUND;
    if (change->type == CLUSTER_REMOVE)
        return members_find(cluster, change->id) != NULL ? 0
                                                         : ERR_MEMBER_NOT_FOUND;
    return check_with_member(cluster, change, max_learners);
}

/* ---- applying changes ---- */

/* Also records the id as removed, so that peers can notify a removed member
 * that has missed the entry. */
static void forget_member(struct cluster *cluster, uint64_t id, bool vacate)
{
    const struct cluster_member *member = members_find(cluster, id);

    removed_persist(cluster, id, REMOVED_VALUE);
    if (member != NULL && vacate)
        vacancy_open(cluster, member);
    else if (member != NULL)
        vacancy_close(cluster, member->peer_urls);
    members_remove(cluster, id);
    removed_add(cluster, id);
    log_info("removed member", LOG_HEX("removed-remote-peer-id", id));
}

static void add_new_member(struct cluster *cluster,
                           struct cluster_member *member)
{
    member_persist(cluster, member);
    vacancy_fill(cluster, member);
    log_info("added member", LOG_HEX("added-peer-id", member->id),
             LOG_STR("added-peer-peer-urls",
                     member->peer_urls[0] != NULL ? member->peer_urls[0] : ""),
             LOG_BOOL("added-peer-is-learner", member->is_learner));
    refused_forget(cluster, member->id);
    members_insert(cluster, *member);
    *member = (struct cluster_member){0};
}

static void add_overlooked_member(struct cluster *cluster,
                                  struct cluster_member *member)
{
    log_warn("adding a member that this member refused and the cluster "
             "accepted; their limits on learners have differed",
             LOG_HEX("member-id", member->id));
    add_new_member(cluster, member);
}

/* Adds the member if this one has refused it; see refused.c. */
static void revise_refusal(struct cluster *cluster, uint64_t id)
{
    const struct cluster_member *refused = refused_find(cluster, id);
    struct cluster_member member;

    if (refused == NULL || members_find(cluster, id) != NULL)
        return;
    member = cluster_member_copy(refused);
    add_overlooked_member(cluster, &member);
}

int cluster_add_published(struct cluster *cluster, uint64_t id,
                          struct bytes record)
{
    struct cluster_member member;

    if (member_from_json(record, &member) < 0)
        return ERR_INVALID;
    if (member.id != id || member.peer_urls[0] == NULL) {
        cluster_member_close(&member);
        return ERR_INVALID;
    }
    add_overlooked_member(cluster, &member);
    return 0;
}

static void promote_learner(struct cluster *cluster, uint64_t id)
{
    revise_refusal(cluster, id);
    cluster_mark_voter(cluster, id);
    vacancy_fill(cluster, members_find(cluster, id));
    log_info("promote member", LOG_HEX("promoted-member-id", id));
}

/* An update changes only the member's peer URLs. */
static void update_urls(struct cluster *cluster, struct cluster_member *with)
{
    struct cluster_member *member = members_find(cluster, with->id);
    char **urls = member->peer_urls;

    member->peer_urls = with->peer_urls;
    with->peer_urls = urls;
    member_persist(cluster, member);
    log_info("updated member", LOG_HEX("updated-remote-peer-id", member->id),
             LOG_STR("updated-remote-peer-urls",
                     member->peer_urls[0] != NULL ? member->peer_urls[0] : ""));
}

void cluster_apply(struct cluster *cluster, const struct cluster_change *change)
{
    struct cluster_member member;

    if (change->type == CLUSTER_REMOVE) {
        forget_member(cluster, change->id,
                      bytes_cmp(change->context, text_bytes(CLUSTER_VACATE)) ==
                          0);
        return;
    }
    /* cluster_check has already validated the context. */
    if (member_from_json(change->context, &member) < 0)
        return;
    if (change->type == CLUSTER_UPDATE)
        update_urls(cluster, &member);
    else if (cluster_is_promotion(change))
        promote_learner(cluster, change->id);
    else
        add_new_member(cluster, &member);
    cluster_member_close(&member);
}

/* A member with a name counts as started; see ready.c. */
void cluster_set_attributes(struct cluster *cluster, uint64_t id,
                            const char *name, char *const *client_urls)
{
    struct cluster_member *member;

    revise_refusal(cluster, id);
    member = members_find(cluster, id);
    /* The member may have been removed after it proposed the request. */
    if (member == NULL) {
        log_warn("skipped attributes update of an unknown member",
                 LOG_HEX("updated-peer-id", id));
        return;
    }
    free(member->name);
    strings_free(member->client_urls);
    member->name = mem_strdup(name);
    member->client_urls = strings_copy(client_urls);
    member_persist(cluster, member);
}

int cluster_set_v2_attributes(struct cluster *cluster,
                              const struct cluster_v2 *request)
{
    struct cluster_member member = {0};
    int err = cluster_member_read(request->value, &member);

    if (err == 0)
        cluster_set_attributes(cluster, request->id,
                               member.name != NULL ? member.name : "",
                               member.client_urls);
    cluster_member_close(&member);
    return err < 0 ? ERR_CORRUPT : 0;
}
