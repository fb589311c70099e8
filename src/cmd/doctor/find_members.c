/* Finds the members of the cluster: those of the first endpoint's member list, those that
 * any member's own list adds, and those that respond although no list has them. */
#include "probe.h"

#include <stdlib.h>

static void take_status(struct collector *c, struct probe *probe,
                        struct doctor_member *member)
{
    const Etcdserverpb__StatusResponse *status = probe->status;
    struct doctor_cluster *cluster = c->cluster;

    probe->member = member;
    probe->sampled = member;
    member->reachable = true;
    member->endpoint = doctor_text_of(probe->url);
    member->error = doctor_text_of("");
    if (status->raftindex > cluster->commit_index)
        cluster->commit_index = status->raftindex;
    /* Alarms are taken from the status, because the Alarm RPC needs a
     * quorum. */
    for (size_t i = 0; i < status->n_errors; i++) {
        cluster->nospace_alarm |= strstr(status->errors[i], "NOSPACE") != NULL;
        cluster->corrupt_alarm |= strstr(status->errors[i], "CORRUPT") != NULL;
    }
}

/* A member that repairs its store or waits to rejoin refuses requests, but
 * serves its metrics. Only the facts in `wanted` are taken, because another
 * server may be responding at that URL. */
static void read_standby_facts(struct collector *c, const char *url,
                               struct doctor_member *member)
{
    static const enum doctor_fact wanted[] = {
        DOCTOR_REPAIRING, DOCTOR_REJOINING, DOCTOR_STORE_DAMAGE};
    struct doctor_member found = {.endpoint = doctor_text_of(url)};

    (void)doctor_scrape(c->connection, NULL, &found);
    for (size_t i = 0; i < sizeof(wanted) / sizeof(wanted[0]); i++)
        if (found.facts[wanted[i]] > 0)
            member->facts[wanted[i]] = found.facts[wanted[i]];
}

/* Finds a probe that reaches the member, and tries its client URLs if there is
 * none. */
static void reach_member(struct collector *c,
                         const Etcdserverpb__Member *listed,
                         struct doctor_member *member)
{
    struct probe *learner = NULL;

    member->error = doctor_text_of("it has no usable client URL");
    for (size_t i = 0; i < c->probe_count && !member->reachable; i++)
        if (probe_reaches(c, &c->probes[i], member->id))
            take_status(c, &c->probes[i], member);
    for (size_t i = 0; i < listed->n_clienturls && !member->reachable; i++) {
        const char *url = listed->clienturls[i];
        struct probe *probe = probe_client_url(c, url);

        if (probe == NULL)
            continue;
        if (probe_reaches(c, probe, member->id)) {
            take_status(c, probe, member);
            continue;
        }
        if (probe->err < 0 && probe->err != ERR_DEADLINE)
            read_standby_facts(c, url, member);
        if (probe->err == ERR_LEARNER && probe->sampled == NULL &&
            learner == NULL)
            learner = probe;
        member->error = probe_failure(probe);
    }
    if (!member->reachable && learner != NULL)
        learner->sampled = member;
}

/* Records if another member responds at this member's only client URL. Only
 * URLs that have been probed count, because the others may not be reachable
 * from here. Members may share a URL if each also has its own. */
static void find_foreign_url(const struct collector *c,
                             const Etcdserverpb__Member *listed,
                             struct doctor_member *member)
{
    for (size_t i = 0; i < c->probe_count && listed->n_clienturls == 1; i++) {
        const struct probe *probe = &c->probes[i];

        if (probe->status != NULL &&
            probe->status->header->member_id != member->id &&
            strcmp(probe->url, listed->clienturls[0]) == 0)
            member->foreign_url = doctor_text_of(probe->url);
    }
}

static int compare_names(const void *a, const void *b)
{
    return strcmp((*(Etcdserverpb__Member *const *)a)->name,
                  (*(Etcdserverpb__Member *const *)b)->name);
}

static struct doctor_member *find_member(struct doctor_cluster *cluster,
                                         uint64_t id)
{
    for (size_t i = 0; i < cluster->member_count; i++)
        if (cluster->members[i].id == id)
            return &cluster->members[i];
    return NULL;
}

static bool lacks_client_urls(const struct collector *c,
                              const struct doctor_member *member)
{
    const Etcdserverpb__Member *listed =
        c->listed[member - c->cluster->members];

    return listed == NULL || listed->n_clienturls == 0;
}

/* A wrong list may lack a member's name and client URLs, so a later list can supply them. */
static void take_attributes(struct collector *c,
                            const Etcdserverpb__Member *listed,
                            struct doctor_member *member)
{
    c->listed[member - c->cluster->members] = listed;
    member->name = doctor_text_of(listed->name);
    for (size_t i = 0; i < listed->n_clienturls; i++)
        doctor_add_url(member, listed->clienturls[i], false);
    if (!member->reachable)
        reach_member(c, listed, member);
}

static void add_listed_members(struct collector *c,
                               const Etcdserverpb__MemberListResponse *list,
                               bool unlisted)
{
    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *listed = list->members[i];
        struct doctor_member *member = find_member(c->cluster, listed->id);

        if (member != NULL && lacks_client_urls(c, member) &&
            listed->n_clienturls > 0)
            take_attributes(c, listed, member);
        if (member != NULL)
            continue;
        member = doctor_add_member(c->cluster, listed->id, "");
        if (member == NULL)
            continue;
        member->learner = listed->islearner;
        member->unlisted = unlisted;
        for (size_t j = 0; j < listed->n_peerurls; j++)
            doctor_add_url(member, listed->peerurls[j], true);
        take_attributes(c, listed, member);
    }
}

int probe_first_list(struct collector *c, struct probe *first)
{
    const Etcdserverpb__MemberListResponse *list;
    int err = probe_members(c, first, &list);

    if (err < 0)
        return err;
    c->first = first;
    if (list->n_members > 0)
        qsort(list->members, list->n_members, sizeof(Etcdserverpb__Member *),
              compare_names);
    add_listed_members(c, list, false);
    for (size_t i = 0; i < c->cluster->member_count; i++)
        find_foreign_url(c, c->listed[i], &c->cluster->members[i]);
    return 0;
}

/* Adds the members of this cluster that have responded, but are in none of the lists. */
static void add_unlisted_members(struct collector *c)
{
    for (struct probe *p = c->probes; p < c->probes + c->probe_count; p++) {
        uint64_t id = p->status != NULL ? p->status->header->member_id : 0;
        struct doctor_member *member;

        if (p->status == NULL || !probe_reaches(c, p, id) ||
            find_member(c->cluster, id) != NULL)
            continue;
        member = doctor_add_member(c->cluster, id, "");
        if (member == NULL)
            return;
        member->unlisted = true;
        take_status(c, p, member);
    }
}

/* Sets the bit, and returns whether it was clear. */
static bool visit(uint64_t *visited, size_t index)
{
    uint64_t before = *visited;

    *visited |= UINT64_C(1) << index;
    return *visited != before;
}

/* Returns the next list that may name further members or their client URLs, or NULL.
 * `visited` has a bit for each member: in [0] its own list has been read, and in [1] its peer
 * port. The latter is for a member without client URLs, which a wrong list
 * also has for a running member. */
static const Etcdserverpb__MemberListResponse *next_list(struct collector *c,
                                                         uint64_t visited[2])
{
    struct doctor_cluster *cluster = c->cluster;
    const Etcdserverpb__MemberListResponse *list = NULL;

    for (size_t i = 0; i < c->probe_count && list == NULL; i++) {
        const struct doctor_member *member = c->probes[i].sampled;

        if (member != NULL && visit(&visited[0], member - cluster->members))
            list = probe_own_list(c, &c->probes[i]);
    }
    for (size_t i = 0; i < cluster->member_count && list == NULL; i++) {
        struct doctor_member *member = &cluster->members[i];

        if (!member->reachable && lacks_client_urls(c, member) &&
            visit(&visited[1], i))
            list = probe_unstarted_member(c, member);
    }
    return list;
}

static void follow_lists(struct collector *c, uint64_t visited[2])
{
    const Etcdserverpb__MemberListResponse *list;

    while ((list = next_list(c, visited)) != NULL)
        add_listed_members(c, list, true);
}

void probe_own_lists(struct collector *c)
{
    uint64_t visited[2] = {0};

    follow_lists(c, visited);
    add_unlisted_members(c);
    follow_lists(c, visited);
    probe_lists_again(c);
}
