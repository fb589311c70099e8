/* Implements the rule that all members have the same member list. */
#include "internal.h"

#include <inttypes.h>

static const char *describe_entry(struct diagnosis *d,
                                  const struct doctor_listed *entry,
                                  const struct doctor_listed *other)
{
    bool same_urls =
        other != NULL &&
        (entry->peer_urls.text[0] == '\0' || other->peer_urls.text[0] == '\0' ||
         doctor_lists_equal(entry->peer_urls.text, other->peer_urls.text));

    return diagnosis_format(
        d, "%" PRIx64 " (%s) as a %s%s%s", entry->id,
        entry->name.text[0] != '\0' ? entry->name.text : "no name",
        entry->learner ? "learner" : "voter", same_urls ? "" : " at ",
        same_urls ? "" : entry->peer_urls.text);
}

/* Describes the entries of the list that `other` does not confirm. */
static const char *describe_own_entries(struct diagnosis *d,
                                        const struct doctor_list *list,
                                        const struct doctor_list *other)
{
    bool partial = list->role_only || other->role_only;
    const char *text = "";

    for (size_t i = 0; i < list->count; i++) {
        const struct doctor_listed *entry = &list->entries[i];
        const struct doctor_listed *found = doctor_list_find(other, entry->id);

        if (found == NULL ? !other->role_only
            : partial     ? found->learner != entry->learner
                          : !doctor_listed_equal(entry, found))
            text =
                diagnosis_format(d, "%s%s%s", text, text[0] != '\0' ? ", " : "",
                                 describe_entry(d, entry, found));
    }
    return text;
}

/* Returns one or two sentences, each of which starts with a space. */
static const char *describe_difference(struct diagnosis *d,
                                       const struct doctor_member *a,
                                       const struct doctor_member *b)
{
    const struct doctor_member *const pair[] = {a, b};
    const char *text = "";

    for (size_t i = 0; i < 2; i++) {
        const char *entries =
            describe_own_entries(d, &pair[i]->list, &pair[1 - i]->list);

        if (entries[0] != '\0')
            text = diagnosis_format(d, "%s The list of %s has %s.", text,
                                    set_names(d, lists_equal_to(d, pair[i])),
                                    entries);
    }
    return text;
}

static void report_wrong_member(struct diagnosis *d,
                                const struct list_verdict *verdict)
{
    const char *others = set_names(d, lists_equal_to(d, verdict->right));
    struct finding finding = {
        .severity = DOCTOR_CRITICAL,
        .problem = diagnosis_format(
            d,
            "Its member list differs from that of %s, and lag does not explain "
            "it.%s The list of %s is probably right, because %s.",
            others, describe_difference(d, d->member, verdict->right), others,
            verdict->evidence)};

    diagnosis_report(d, remedy_wrong_list(d, finding, verdict->right));
}

/* Describes each distinct list once, by its difference from the first one and its fault. */
static void report_no_right_list(struct diagnosis *d, member_set disputed)
{
    const struct doctor_member *first = NULL;
    const struct doctor_member *member;
    const char *text = "";

    while ((member = set_take(d, &disputed)) != NULL) {
        const char *fault = list_fault(d, member);

        if (first == NULL)
            first = member;
        text = diagnosis_format(d, "%s%s", text,
                                describe_difference(d, first, member));
        if (fault != NULL)
            text = diagnosis_format(d, "%s The list of %s %s.", text,
                                    set_names(d, lists_equal_to(d, member)),
                                    fault);
        disputed &= ~lists_equal_to(d, member);
    }
    diagnosis_report(
        d,
        (struct finding){DOCTOR_CRITICAL,
                         diagnosis_format(d,
                                          "At least one member list is wrong, "
                                          "and none is known to be right.%s",
                                          text),
                         remedy_rebuild_lists(d), NULL});
}

/* Returns the member that has applied the most among those with a whole list. */
static const struct doctor_member *find_foremost(const struct diagnosis *d)
{
    member_set rest = set_where(d, member_has_whole_list);
    const struct doctor_member *foremost = NULL;
    const struct doctor_member *member;

    while ((member = set_take(d, &rest)) != NULL)
        if (foremost == NULL ||
            member->list.applied_after > foremost->list.applied_after)
            foremost = member;
    return foremost;
}

/* Whether the list has a member that has never started in the place of the current one. */
static bool has_taken_its_place(const struct diagnosis *d,
                                const struct doctor_list *list)
{
    const struct doctor_listed *own =
        doctor_list_find(&d->member->list, d->member->id);

    for (size_t i = 0; i < list->count && own != NULL; i++)
        if (list->entries[i].id != own->id &&
            list->entries[i].name.text[0] == '\0' &&
            doctor_lists_equal(list->entries[i].peer_urls.text,
                               own->peer_urls.text))
            return true;
    return false;
}

/* A wrong list can be the reason why a member receives no entries, so the indexes prove
 * nothing about a member that stands still. One whose place is taken can never catch up.
 * Returns whether the finding is critical. */
static bool report_standstill(struct diagnosis *d,
                              const struct doctor_member *other)
{
    const struct doctor_member *member = d->member;
    bool is_displaced = has_taken_its_place(d, &other->list);

    diagnosis_report(
        d, (struct finding){
               is_displaced ? DOCTOR_CRITICAL : DOCTOR_WARNING,
               diagnosis_format(
                   d,
                   "Its member list differs from that of %s, and it is not "
                   "catching up: it has applied index %" PRIu64 " of %" PRIu64
                   ".%s",
                   set_names(d, lists_equal_to(d, other)),
                   member->list.applied_after, other->list.applied_after,
                   describe_difference(d, member, other)),
               diagnosis_format(
                   d, "%s Otherwise one of the lists is wrong. %s",
                   doctor_list_find(&other->list, member->id) == NULL
                       ? "If you have removed this member, stop it."
                       : "If you have changed the membership in this way, "
                         "restore its connections to the other members.",
                   remedy_rebuild_lists(d)),
               NULL});
    return is_displaced;
}

static bool stands_still(const struct diagnosis *d,
                         const struct doctor_member *other)
{
    const struct doctor_member *member = d->member;

    return other != NULL && member_has_steady_list(d, member) &&
           member_has_steady_list(d, other) &&
           (lists_differing(d, other) & set_of(d, member)) != 0 &&
           member->list.applied_after == member->previous_list.applied_before;
}

/* Records why the current member does not count as agreeing with `usual`, if it does not. */
static void check_undisputed(struct diagnosis *d,
                             const struct doctor_member *usual)
{
    const struct doctor_member *member = d->member;

    if (!member->reachable && member->endpoint.text[0] == '\0')
        diagnosis_fail(
            d, "the member is listed without a client URL; if a member runs at "
               "its peer URL, pass that one's client URL in --endpoints");
    else if (!member->reachable && member->list.entries == NULL &&
             member->list.error.text[0] == '\0')
        diagnosis_fail(
            d, "the member does not respond, so its member list is unknown");
    else if (member->list.entries == NULL)
        diagnosis_fail(d, diagnosis_format(d, "cannot read the member list: %s",
                                           member->list.error.text));
    else if (usual != NULL &&
             (lists_differing(d, usual) & set_of(d, member)) != 0)
        diagnosis_fail(d, "the member list differs, but a membership change or "
                          "lag may explain that; run the doctor again");
    else if (member->list.role_only)
        diagnosis_skip(
            d, diagnosis_format(d,
                                "a learner serves its member list only on its "
                                "peer port, so only its role was compared (%s)",
                                member->list.error.text));
    else if (doctor_list_find(&member->list, member->id) == NULL ||
             list_find_shared_url(&member->list) != NULL)
        diagnosis_fail(
            d, "the member list lacks this member or repeats a peer URL; pass "
               "all members in --endpoints, and run the doctor again");
}

void rule_members(struct diagnosis *d)
{
    member_set rest =
        set_where(d, member_exists) | set_where(d, member_responds);
    const struct doctor_member *usual;
    struct list_verdict verdict;
    bool is_critical = false;
    member_set wrong;

    if (!d->cluster->compares_lists) {
        diagnosis_skip(d, "only chorad doctor compares the member lists");
        return;
    }
    if (d->cluster->members_unknown) {
        diagnosis_fail(d, "the member list is not available");
        return;
    }
    verdict = list_verdict_of(d);
    usual = verdict.right != NULL ? verdict.right : find_foremost(d);
    wrong = verdict.disputed;
    if (verdict.right != NULL)
        wrong &= lists_differing(d, verdict.right);
    else if (wrong != 0)
        report_no_right_list(d, wrong);
    while ((d->member = set_take(d, &rest)) != NULL) {
        bool is_wrong = (wrong & set_of(d, d->member)) != 0;

        if (is_wrong && verdict.right != NULL)
            report_wrong_member(d, &verdict);
        else if (!is_wrong && stands_still(d, usual))
            is_critical |= report_standstill(d, usual);
        else if (!is_wrong)
            check_undisputed(d, usual);
    }
    d->wrong_lists = is_critical || wrong != 0;
}
