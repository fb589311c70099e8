/* Builds the initial membership of a member without data, from
 * --initial-cluster or from a running cluster. */
#include "member.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static struct cluster_member *find_started(const struct cluster_list *list,
                                           uint64_t id)
{
    for (size_t i = 0; i < list->n; i++)
        if (list->members[i].id == id)
            return &list->members[i];
    return NULL;
}

int cluster_start_add(struct cluster_start *start, const char *name,
                      const char *const *peer_urls, const char *token,
                      struct errmsg *msg)
{
    struct cluster_list *list = &start->list;
    uint64_t id = cluster_member_id(peer_urls, token);
    size_t at = list->n;

    /* Equal ids mean that two members have the same peer URLs. */
    if (find_started(list, id) != NULL)
        return err_set(msg, ERR_EXISTS,
                       "member exists with identical ID %" PRIx64 " (\"%s\")",
                       id, name);
    list->members =
        mem_realloc(list->members, (list->n + 1) * sizeof(*list->members));
    /* Keep the list sorted by id. The first log entries add the members in this
     * order, and every member must create the same entries. */
    while (at > 0 && list->members[at - 1].id > id) {
        list->members[at] = list->members[at - 1];
        at--;
    }
    list->members[at] = (struct cluster_member){
        .id = id,
        .name = mem_strdup(name),
        .peer_urls = strings_copy((char *const *)(uintptr_t)peer_urls),
        .client_urls = strings_copy(NULL),
    };
    list->n++;
    return 0;
}

/* The cluster id is derived from all member ids, so it is computed last. */
int cluster_start_finish(struct cluster_start *start, const char *self)
{
    const struct cluster_list *list = &start->list;
    uint64_t *ids = mem_alloc((list->n + 1) * sizeof(uint64_t));

    start->self = 0;
    for (size_t i = 0; i < list->n; i++) {
        ids[i] = list->members[i].id;
        if (strcmp(list->members[i].name, self) == 0)
            start->self = ids[i];
    }
    start->cluster_id = cluster_id(ids, list->n);
    free(ids);
    return start->self != 0 ? 0 : ERR_NOTFOUND;
}

static int compare_started(const void *a, const void *b)
{
    uint64_t x = ((const struct cluster_member *)a)->id;
    uint64_t y = ((const struct cluster_member *)b)->id;

    return x < y ? -1 : x > y;
}

/* Finds the member of `list` that has one of the peer URLs of `of`, or else its
 * name. No DNS lookup is made, because a host may no longer exist. */
static const struct cluster_member *counterpart(const struct cluster_list *list,
                                                const struct cluster_member *of)
{
    const struct cluster_member *found =
        cluster_member_at(list->members, list->n, of->peer_urls);

    for (size_t i = 0; i < list->n && found == NULL; i++)
        if (strcmp(list->members[i].name, of->name) == 0)
            found = &list->members[i];
    return found;
}

/* Appends the member in the syntax of --initial-cluster. After MemberAdd, a
 * member has no name until its first start. */
static void print_difference(struct buf *out, const char *verb,
                             const struct cluster_member *m)
{
    buf_printf(out, "; it %s ", verb);
    for (size_t i = 0; m->peer_urls[i] != NULL; i++)
        buf_printf(out, "%s%s=%s", i > 0 ? "," : "",
                   m->name[0] != '\0' ? m->name : "NAME", m->peer_urls[i]);
}

/* `unmatched` is the id of a running member whose URLs are known to differ, or 0. */
static int fail_mismatch(const struct cluster_start *start,
                         const struct cluster_list *running, uint64_t unmatched,
                         const char *why, struct errmsg *msg)
{
    const char *remedy = "List the members that \"etcdctl member list\" shows";
    struct buf text = {0};

    buf_printf(&text, "--initial-cluster does not match the running cluster");
    for (size_t i = 0; i < running->n; i++) {
        const struct cluster_member *m = &running->members[i];

        if (m->id == unmatched || counterpart(&start->list, m) == NULL)
            print_difference(&text, "lacks", m);
    }
    for (size_t i = 0; i < start->list.n; i++) {
        const struct cluster_member *m = &start->list.members[i];
        const struct cluster_member *other = counterpart(running, m);

        if (other != NULL && other->id != unmatched)
            continue;
        print_difference(&text, "must not have", m);
        if (m->id == start->self)
            remedy =
                "Add this member with \"etcdctl member add\" first, and use "
                "the same peer URL in --initial-cluster and "
                "--initial-advertise-peer-urls";
    }
    if (strstr(why, "failed to resolve") != NULL)
        buf_printf(&text, " (%s)", why);
    err_set(msg, ERR_INVALID, "%.*s. %s", (int)text.len,
            (const char *)text.data, remedy);
    buf_close(&text);
    return ERR_INVALID;
}

int cluster_start_join(struct cluster_start *start,
                       const struct cluster_list *running, uint64_t cluster_id,
                       cluster_same_urls_cb same_urls, void *arg,
                       struct errmsg *msg)
{
    struct cluster_list *own = &start->list;
    uint64_t self = start->self;

    /* The running cluster's ids replace those hashed from the flags, which only
     * distinguish the members here. The running cluster already lists the new
     * member, because MemberAdd precedes its start. */
    if (running->n != own->n)
        return fail_mismatch(start, running, 0, "", msg);
    for (size_t i = 0; i < running->n; i++) {
        const struct cluster_member *member = &running->members[i];
        struct errmsg why = {""};
        size_t j = 0;

        /* Match members by address. Names and ids may differ, because the flags
         * need not be those that created the cluster. */
        while (j < own->n && !same_urls(arg, member->peer_urls,
                                        own->members[j].peer_urls, &why))
            j++;
        if (j == own->n)
            return fail_mismatch(start, running, member->id, why.text, msg);
        if (own->members[j].id == self)
            start->self = member->id;
        own->members[j].id = member->id;
    }
    qsort(own->members, own->n, sizeof(*own->members), compare_started);
    start->cluster_id = cluster_id;
    start->join = true;
    return 0;
}

void cluster_start_close(struct cluster_start *start)
{
    cluster_list_close(&start->list);
    *start = (struct cluster_start){0};
}
