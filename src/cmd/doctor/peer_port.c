/* Reads member lists from peer ports, for the members that do not serve MemberList. The
 * requests use the client's TLS settings, which a peer port may refuse. */
#include "probe.h"

#include "chorad/cluster.h"
#include "chorad/member_status.h"

static char **copy_url_list(struct arena *arena, char *const *urls,
                            size_t *count)
{
    char **copy;

    *count = 0;
    while (urls[*count] != NULL)
        ++*count;
    copy = arena_zalloc(arena, (*count + 1) * sizeof(*copy));
    for (size_t i = 0; i < *count; i++)
        copy[i] = arena_strdup(arena, urls[i]);
    return copy;
}

static const Etcdserverpb__MemberListResponse *convert_list(
    struct arena *arena, const struct cluster_list *list)
{
    Etcdserverpb__MemberListResponse *out = arena_zalloc(arena, sizeof(*out));

    out->n_members = list->n;
    out->members =
        arena_zalloc(arena, (list->n + 1) * sizeof(Etcdserverpb__Member *));
    for (size_t i = 0; i < list->n; i++) {
        const struct cluster_member *from = &list->members[i];
        Etcdserverpb__Member *to = arena_zalloc(arena, sizeof(*to));

        to->id = from->id;
        to->name = arena_strdup(arena, from->name);
        to->islearner = from->is_learner;
        to->peerurls = copy_url_list(arena, from->peer_urls, &to->n_peerurls);
        to->clienturls =
            copy_url_list(arena, from->client_urls, &to->n_clienturls);
        out->members[i] = to;
    }
    return out;
}

static const Etcdserverpb__Member *find_entry(
    const Etcdserverpb__MemberListResponse *list, uint64_t id)
{
    for (size_t i = 0; i < list->n_members; i++)
        if (list->members[i]->id == id)
            return list->members[i];
    return NULL;
}

/* Returns the list at the first of the member's peer URLs that serves one with the ID
 * `required`, and sets `*url`. The page does not name its sender, and another cluster may
 * respond at that URL from here. Returns NULL with the reason in `msg`. */
static const Etcdserverpb__MemberListResponse *read_peer_list(
    struct collector *c, const struct doctor_member *member, uint64_t required,
    const char **url, struct errmsg *msg)
{
    const Etcdserverpb__Member *listed =
        c->listed[member - c->cluster->members];

    (void)err_set(msg, ERR_NOTFOUND, "its peer URL is unknown");
    for (size_t i = 0; listed != NULL && i < listed->n_peerurls; i++) {
        const Etcdserverpb__MemberListResponse *found = NULL;
        struct cluster_list list = {0};
        struct buf body = {0};
        int err;

        *url = listed->peerurls[i];
        err = doctor_get_page(c->connection, *url, "/members", &body, msg);
        if (err == 0 &&
            cluster_list_read(bytes_of(body.data, body.len), &list) == 0)
            found = convert_list(&c->arena, &list);
        cluster_list_close(&list);
        buf_close(&body);
        if (found != NULL && find_entry(found, required) != NULL)
            return found;
        if (err == 0)
            (void)err_set(msg, ERR_MALFORMED,
                          "%s serves no list of this cluster", *url);
    }
    return NULL;
}

const Etcdserverpb__MemberListResponse *probe_learners_list(
    struct collector *c, const struct doctor_member *member, struct errmsg *msg)
{
    const char *url = NULL;
    const Etcdserverpb__MemberListResponse *list =
        read_peer_list(c, member, member->id, &url, msg);

    if (list == NULL || find_entry(list, member->id)->islearner)
        return list;
    (void)err_set(msg, ERR_MALFORMED, "the list at %s has it as a voter", url);
    return NULL;
}

/* Returns 0 for etcd, and for a member that is rejoining, whose new ID is not listed yet. */
static uint64_t read_peer_id(struct collector *c, const char *url)
{
    struct member_status status = {0};
    struct buf body = {0};
    uint64_t id = 0;

    if (doctor_get_page(c->connection, url, MEMBER_STATUS_PATH, &body, NULL) ==
            0 &&
        member_status_decode(bytes_of(body.data, body.len), &status) == 0 &&
        status.role != NULL && strcmp(status.role, "rejoining") != 0)
        id = doctor_id_in_details(status.details);
    member_status_close(&status);
    buf_close(&body);
    return id;
}

const Etcdserverpb__MemberListResponse *probe_unstarted_member(
    struct collector *c, struct doctor_member *member)
{
    const char *url = NULL;
    const Etcdserverpb__MemberListResponse *list = read_peer_list(
        c, member, c->first->status->header->member_id, &url, NULL);
    uint64_t id = list != NULL ? read_peer_id(c, url) : 0;

    member->stranger_id =
        list != NULL && id != member->id && find_entry(list, id) == NULL ? id
                                                                         : 0;
    return list;
}
