/* Tracks vacancies, and decides the next step of a rejoin (node/rejoin.h). A
 * vacancy is the record that a removal with CLUSTER_VACATE leaves. It lets a
 * member with the same peer URLs add itself. */
#include "internal.h"

#include "chorad/base/url_compare.h"

#include <stdlib.h>

typedef bool (*url_test)(const char *a, const char *b);

static bool is_same_text(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

static bool urls_overlap(char *const *a, char *const *b, url_test same)
{
    for (; *a != NULL; a++)
        for (char *const *url = b; *url != NULL; url++)
            if (same(*a, *url))
                return true;
    return false;
}

static struct cluster_member *first_at(struct cluster_member *members, size_t n,
                                       char *const *urls, url_test same)
{
    for (size_t i = 0; i < n; i++)
        if (urls_overlap(members[i].peer_urls, urls, same))
            return &members[i];
    return NULL;
}

/* Two members can be registered under different spellings of one address, so
 * the identical text takes precedence. */
struct cluster_member *cluster_member_at(struct cluster_member *members,
                                         size_t n, char *const *urls)
{
    struct cluster_member *found = first_at(members, n, urls, is_same_text);

    if (found == NULL)
        found = first_at(members, n, urls, url_same);
    return found != NULL ? found : first_at(members, n, urls, url_gains_tls);
}

const struct cluster_member *cluster_find_at(const struct cluster *cluster,
                                             char *const *urls)
{
    return cluster_member_at(cluster->members, cluster->len, urls);
}

/* Finds the vacancy for a member's registered URLs. It compares them as plain
 * text, because applying an entry calls it, and every release must get the same
 * result. */
static struct cluster_member *vacancy_at(const struct cluster *cluster,
                                         char *const *urls)
{
    return first_at(cluster->vacancies.members, cluster->vacancies.n, urls,
                    is_same_text);
}

/* Finds the vacancy for the URLs that a joiner advertises, which may be spelled
 * differently from the registered ones. */
static struct cluster_member *vacancy_for(const struct cluster *cluster,
                                          char *const *urls)
{
    return cluster_member_at(cluster->vacancies.members, cluster->vacancies.n,
                             urls);
}

void vacancy_load(struct cluster *cluster, uint64_t id, struct bytes value)
{
    struct cluster_list *list = &cluster->vacancies;
    struct cluster_member member;

    if (value.len == 0 || value.data[0] != '{' ||
        member_from_json(value, &member) < 0)
        return;
    member.id = id;
    list->members = mem_realloc(list->members, (list->n + 1) * sizeof(member));
    list->members[list->n++] = member;
}

void vacancy_open(struct cluster *cluster, const struct cluster_member *member)
{
    char *json;

    /* A learner can be removed before its rejoin has finished. Keep the earlier
     * vacancy, which records whether the original member was a voter. */
    if (vacancy_at(cluster, member->peer_urls) != NULL)
        return;
    json = cluster_member_json(member);
    removed_persist(cluster, member->id, json);
    vacancy_load(cluster, member->id, text_bytes(json));
    free(json);
}

void vacancy_close(struct cluster *cluster, char *const *urls)
{
    struct cluster_member *vacancy;

    while ((vacancy = vacancy_at(cluster, urls)) != NULL) {
        removed_persist(cluster, vacancy->id, REMOVED_VALUE);
        member_list_drop(&cluster->vacancies, vacancy);
    }
}

/* MemberAdd gives a member no name, so a learner that has a name before it has
 * published its attributes was added by a rejoin. Callers pass a member that
 * was just added or promoted, or one without client URLs. */
static bool is_rejoin_learner(const struct cluster_member *member)
{
    return member->is_learner && member->name[0] != '\0';
}

void vacancy_fill(struct cluster *cluster, const struct cluster_member *member)
{
    const struct cluster_member *vacancy =
        vacancy_at(cluster, member->peer_urls);

    if (vacancy != NULL && (vacancy->is_learner || !is_rejoin_learner(member)))
        vacancy_close(cluster, member->peer_urls);
}

/* A voter with a name and no client URLs is either a founding member that has
 * not started yet, or a joiner that stopped just after its promotion. `has_run`
 * indicates the second case. */
enum cluster_seat cluster_seat_at(const struct cluster *cluster,
                                  char *const *urls, bool has_run)
{
    const struct cluster_member *holder = cluster_find_at(cluster, urls);

    if (holder == NULL)
        return vacancy_for(cluster, urls) != NULL ? CLUSTER_SEAT_USED
                                                  : CLUSTER_SEAT_NONE;
    return holder->client_urls[0] != NULL || is_rejoin_learner(holder) ||
                   (has_run && holder->name[0] != '\0')
               ? CLUSTER_SEAT_USED
               : CLUSTER_SEAT_UNUSED;
}

static struct cluster_rejoin check_other_learners(const struct cluster *cluster,
                                                  struct cluster_rejoin next,
                                                  size_t max_learners)
{
    size_t learners = 0;

    for (size_t i = 0; i < cluster->len; i++) {
        const struct cluster_member *m = &cluster->members[i];

        if (m == next.member || !m->is_learner)
            continue;
        if (vacancy_at(cluster, m->peer_urls) != NULL)
            return (struct cluster_rejoin){CLUSTER_REJOIN_BUSY, m};
        learners++;
    }
    if (learners >= max_learners)
        next.step = CLUSTER_REJOIN_FULL;
    return next;
}

struct cluster_rejoin cluster_rejoin_step(const struct cluster *cluster,
                                          const struct cluster_member *joiner,
                                          size_t max_learners)
{
    struct cluster_rejoin next = {CLUSTER_REJOIN_DONE,
                                  members_find(cluster, joiner->id)};

    if (next.member != NULL) {
        if (next.member->is_learner &&
            vacancy_at(cluster, next.member->peer_urls) != NULL)
            next.step = CLUSTER_REJOIN_PROMOTE;
        return next;
    }
    next = (struct cluster_rejoin){CLUSTER_REJOIN_REMOVE,
                                   cluster_find_at(cluster, joiner->peer_urls)};
    if (next.member == NULL)
        next = (struct cluster_rejoin){CLUSTER_REJOIN_ADD,
                                       vacancy_for(cluster, joiner->peer_urls)};
    if (next.member == NULL || cluster_is_removed(cluster, joiner->id))
        return (struct cluster_rejoin){CLUSTER_REJOIN_REFUSE, NULL};
    return check_other_learners(cluster, next, max_learners);
}

int cluster_start_rejoin(struct cluster_start *start,
                         const struct cluster_list *members,
                         uint64_t cluster_id, char *const *own_urls)
{
    const struct cluster_member *former =
        cluster_member_at(members->members, members->n, own_urls);
    struct cluster_list list = {
        mem_zalloc((members->n + 1) * sizeof(*list.members)), 0};

    for (size_t i = 0; i < members->n; i++)
        if (&members->members[i] != former &&
            !urls_overlap(members->members[i].peer_urls, own_urls,
                          is_same_text))
            list.members[list.n++] = cluster_member_copy(&members->members[i]);
    if (list.n == 0 || cluster_id == 0) {
        cluster_list_close(&list);
        return ERR_INVALID;
    }
    cluster_start_close(start);
    *start = (struct cluster_start){
        .list = list, .cluster_id = cluster_id, .join = true};
    return 0;
}
