/* Compares the members' own member lists.
 *
 * A member list is a function of the applied Raft log, so two members have the same list at
 * the same applied index. A steady list has been its member's list at every index between
 * the last two samples. Two steady lists that differ are therefore in conflict, which means
 * that one of them is wrong, if:
 *
 * - these two ranges of indexes overlap; or
 * - the member that is ahead has a learner that the other has as a voter, because no
 *   membership change demotes a voter; or
 * - both members lead, each with a quorum of its own list. Their logs may then differ, so
 *   their indexes cannot be compared.
 *
 * Any other difference may be a membership change that one member has yet to apply. */
#include "internal.h"

const struct doctor_listed *doctor_list_find(const struct doctor_list *list,
                                             uint64_t id)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->entries[i].id == id)
            return &list->entries[i];
    return NULL;
}

bool doctor_listed_equal(const struct doctor_listed *a,
                         const struct doctor_listed *b)
{
    return a->learner == b->learner &&
           doctor_lists_equal(a->peer_urls.text, b->peer_urls.text);
}

/* Whether `other` confirms each entry of the list, as far as both are known. */
static bool is_confirmed_by(const struct doctor_list *list,
                            const struct doctor_list *other)
{
    for (size_t i = 0; i < list->count && !other->role_only; i++) {
        const struct doctor_listed *entry = &list->entries[i];
        const struct doctor_listed *found = doctor_list_find(other, entry->id);

        if (found == NULL ||
            !(list->role_only ? found->learner
                              : doctor_listed_equal(entry, found)))
            return false;
    }
    return true;
}

static bool are_known_to_differ(const struct doctor_list *a,
                                const struct doctor_list *b)
{
    return a->entries != NULL && b->entries != NULL &&
           !(is_confirmed_by(a, b) && is_confirmed_by(b, a));
}

void doctor_add_list_sample(struct doctor_member *member,
                            const struct doctor_list *list)
{
    if (are_known_to_differ(&member->list, list) ||
        member->list.role_only != list->role_only)
        member->equal_samples = 0;
    member->equal_samples =
        list->entries != NULL ? member->equal_samples + 1 : 0;
    member->previous_list = member->list;
    member->list = *list;
}

bool member_has_whole_list(const struct diagnosis *d,
                           const struct doctor_member *member)
{
    (void)d;
    return member->list.entries != NULL && !member->list.role_only;
}

bool member_has_steady_list(const struct diagnosis *d,
                            const struct doctor_member *member)
{
    (void)d;
    return member->equal_samples >= DOCTOR_LIST_SAMPLES;
}

bool member_leads(const struct doctor_member *member)
{
    return member->list.leader == member->id;
}

member_set lists_differing(const struct diagnosis *d,
                           const struct doctor_member *member)
{
    member_set set = 0;

    for (size_t i = 0; i < d->cluster->member_count; i++)
        if (are_known_to_differ(&member->list, &d->cluster->members[i].list))
            set |= set_of(d, &d->cluster->members[i]);
    return set;
}

member_set lists_equal_to(const struct diagnosis *d,
                          const struct doctor_member *member)
{
    return member_has_whole_list(d, member)
               ? set_where(d, member_has_whole_list) &
                     ~lists_differing(d, member)
               : set_of(d, member);
}

bool list_has_quorum_in(const struct diagnosis *d,
                        const struct doctor_list *list, member_set set)
{
    const struct doctor_member *member;
    size_t voters = 0;
    size_t present = 0;

    for (size_t i = 0; i < list->count; i++)
        voters += !list->entries[i].learner;
    while ((member = set_take(d, &set)) != NULL) {
        const struct doctor_listed *entry = doctor_list_find(list, member->id);

        present += entry != NULL && !entry->learner;
    }
    return 2 * present > voters;
}

const struct doctor_listed *list_find_unpromoted(
    const struct doctor_list *list, const struct doctor_list *other)
{
    for (size_t i = 0; i < list->count; i++) {
        const struct doctor_listed *found =
            doctor_list_find(other, list->entries[i].id);

        if (list->entries[i].learner && found != NULL && !found->learner)
            return &list->entries[i];
    }
    return NULL;
}

const struct doctor_listed *list_find_shared_url(const struct doctor_list *list)
{
    for (size_t i = 0; list->entries != NULL && i < list->count; i++) {
        const char *urls = list->entries[i].peer_urls.text;

        for (size_t j = 0; j < i && urls[0] != '\0'; j++)
            if (strcmp(urls, list->entries[j].peer_urls.text) == 0)
                return &list->entries[i];
    }
    return NULL;
}

/* A deposed leader may not have noticed it yet, but no quorum follows it. */
static bool leads_a_quorum(const struct diagnosis *d,
                           const struct doctor_member *member)
{
    member_set followers = 0;

    for (size_t i = 0; i < d->cluster->member_count; i++) {
        const struct doctor_member *other = &d->cluster->members[i];

        if (other->list.leader == member->id &&
            other->previous_list.leader == member->id)
            followers |= set_of(d, other);
    }
    return member_leads(member) &&
           list_has_quorum_in(d, &member->list, followers);
}

/* Whether `member` had applied less at its last sample than `other` at the one before. */
static bool is_behind(const struct doctor_member *member,
                      const struct doctor_member *other)
{
    return member->list.applied_before < other->previous_list.applied_after;
}

static bool is_explained(const struct diagnosis *d,
                         const struct doctor_member *a,
                         const struct doctor_member *b)
{
    if (leads_a_quorum(d, a) && leads_a_quorum(d, b))
        return false;
    return (is_behind(a, b) &&
            list_find_unpromoted(&b->list, &a->list) == NULL) ||
           (is_behind(b, a) &&
            list_find_unpromoted(&a->list, &b->list) == NULL);
}

member_set lists_conflicting(const struct diagnosis *d,
                             const struct doctor_member *member)
{
    member_set steady = set_where(d, member_has_steady_list);
    member_set rest = lists_differing(d, member) & steady;
    const struct doctor_member *other;
    member_set set = 0;

    while ((other = set_take(d, &rest)) != NULL)
        if (!is_explained(d, member, other))
            set |= set_of(d, other);
    return member_has_steady_list(d, member) ? set : 0;
}

bool doctor_lists_are_suspect(const struct doctor_cluster *cluster)
{
    const struct diagnosis d = {.cluster = cluster};
    member_set rest = set_where(&d, member_has_whole_list);
    const struct doctor_member *member;

    for (size_t i = 0; i < cluster->member_count; i++)
        if (cluster->members[i].stranger_id != 0)
            return true;
    while ((member = set_take(&d, &rest)) != NULL)
        if (lists_differing(&d, member) != 0 ||
            list_find_shared_url(&member->list) != NULL ||
            doctor_list_find(&member->list, member->id) == NULL)
            return true;
    return false;
}
