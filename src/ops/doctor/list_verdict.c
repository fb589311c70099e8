/* Decides which member lists are wrong, and which one is probably right.
 *
 * The number of members that have a list is no evidence by itself: chorad 0.3.0 and earlier
 * made the same mistakes on every member, and passed them on in snapshots. */
#include "internal.h"

#include <inttypes.h>

static bool is_in_any_list(const struct diagnosis *d, uint64_t id)
{
    member_set rest = set_where(d, member_has_whole_list);
    const struct doctor_member *member;

    while ((member = set_take(d, &rest)) != NULL)
        if (doctor_list_find(&member->list, id) != NULL)
            return true;
    return false;
}

/* Whether `other` belongs in the member's list. A removed member stops when it applies its
 * removal, and until then it is in its own list; if it has another leader, it may have been
 * removed without noticing. A new member may be missing from its own list, but is in those of
 * the others. */
static bool is_proven_member(const struct diagnosis *d,
                             const struct doctor_member *member,
                             const struct doctor_member *other)
{
    if (other->list.leader != 0 && other->list.leader == member->list.leader &&
        (lists_conflicting(d, member) & set_of(d, other)) != 0)
        return true;
    return member_has_steady_list(d, other) &&
           member_has_whole_list(d, other) &&
           set_count(set_where(d, member_has_whole_list)) > 1 &&
           !is_in_any_list(d, other->id);
}

static const char *describe_omission(struct diagnosis *d,
                                     const struct doctor_member *member)
{
    for (size_t i = 0; i < d->cluster->member_count; i++) {
        const struct doctor_member *other = &d->cluster->members[i];
        bool is_listed = doctor_list_find(&member->list, other->id) != NULL;

        if (!is_listed && is_proven_member(d, member, other))
            return diagnosis_format(
                d, "lacks the member %" PRIx64 ", which runs at %s", other->id,
                other->endpoint.text);
        if (is_listed && other->stranger_id != 0 &&
            doctor_list_find(&member->list, other->stranger_id) == NULL)
            return diagnosis_format(
                d,
                "has %" PRIx64 " at the peer URL %s, where the member %" PRIx64
                " runs",
                other->id, other->peer_urls.text, other->stranger_id);
    }
    return NULL;
}

const char *list_fault(struct diagnosis *d, const struct doctor_member *member)
{
    const struct doctor_listed *entry = list_find_shared_url(&member->list);
    member_set rest = lists_conflicting(d, member);
    const struct doctor_member *other;

    if (!member_has_steady_list(d, member))
        return NULL;
    if (entry != NULL)
        return diagnosis_format(d, "has two members at the peer URL %s",
                                entry->peer_urls.text);
    while ((other = set_take(d, &rest)) != NULL) {
        entry = list_find_unpromoted(&member->list, &other->list);
        if (entry != NULL)
            return diagnosis_format(d, "has missed the promotion of %" PRIx64,
                                    entry->id);
    }
    return member->list.role_only ? NULL : describe_omission(d, member);
}

static bool is_etcd_member(const struct diagnosis *d,
                           const struct doctor_member *member)
{
    (void)d;
    return member->runs_etcd;
}

/* A list that omits a stopped member would match the running members too, so a quorum must
 * have it as well. */
static bool matches_running_members(const struct diagnosis *d,
                                    const struct doctor_member *member)
{
    member_set rest = set_where(d, member_responds);
    const struct doctor_member *other;
    size_t matching = 0;

    while ((other = set_take(d, &rest)) != NULL) {
        const struct doctor_listed *entry =
            doctor_list_find(&member->list, other->id);

        matching += entry != NULL &&
                    (other->advertised_peer_urls.text[0] == '\0' ||
                     doctor_urls_equal(other->advertised_peer_urls.text,
                                       entry->peer_urls.text));
    }
    return matching == member->list.count &&
           list_has_quorum_in(d, &member->list, lists_equal_to(d, member));
}

/* Returns the first of the members if all of them have the same list, or else NULL. */
static const struct doctor_member *find_unanimous(const struct diagnosis *d,
                                                  member_set set)
{
    const struct doctor_member *first = set_take(d, &set);

    return first != NULL && (set & lists_differing(d, first)) == 0 ? first
                                                                   : NULL;
}

/* An etcd member's list can be wrong too: it may have come from a chorad leader's snapshot,
 * and etcd 3.6 adopts the lost promotions in the database of 3.5. */
struct list_verdict list_verdict_of(struct diagnosis *d)
{
    struct list_verdict verdict = {0};
    member_set candidates = 0;
    member_set etcd;

    for (size_t i = 0; i < d->cluster->member_count; i++) {
        const struct doctor_member *member = &d->cluster->members[i];

        if (list_fault(d, member) != NULL)
            verdict.disputed |= set_of(d, member);
        else if (lists_conflicting(d, member) != 0)
            candidates |= set_of(d, member);
    }
    verdict.disputed |= candidates;
    candidates &= set_where(d, member_has_whole_list);
    etcd = candidates & set_where(d, is_etcd_member);
    verdict.right = find_unanimous(d, etcd);
    verdict.evidence = "etcd has it";
    if (verdict.right == NULL) {
        verdict.right = find_unanimous(d, candidates);
        verdict.evidence = "each other list has a fault";
    }
    if (verdict.right == NULL) {
        verdict.right = find_unanimous(
            d, candidates & set_where(d, matches_running_members));
        verdict.evidence =
            "it alone matches the running members, and a quorum has it";
    }
    return verdict;
}

void doctor_adopt_right_list(struct doctor_cluster *cluster)
{
    struct diagnosis d = {.cluster = cluster};
    const struct doctor_member *right = list_verdict_of(&d).right;

    for (size_t i = 0; i < cluster->member_count && right != NULL; i++) {
        struct doctor_member *member = &cluster->members[i];
        const struct doctor_listed *entry =
            doctor_list_find(&right->list, member->id);

        member->unlisted = entry == NULL;
        if (entry != NULL) {
            member->learner = entry->learner;
            member->peer_urls = entry->peer_urls;
        }
    }
    arena_close(&d.arena);
}
