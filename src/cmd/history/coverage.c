/* Decides how much a search has covered, and which losses of records could affect its list. The
 * store has every change of a key since its compaction, so records are needed only for earlier
 * changes, for other requests and for the authors. */
#include "internal.h"

/* The first revision of a cluster, which changes no key. */
#define EMPTY_REVISION 1

bool history_store_covers(const struct history_report *report)
{
    return report->query->user.len == 0 &&
           report->found->compacted_revision <= report->found->revision_before;
}

static bool lacks_an_author(const Chorad__AuditResponse *found)
{
    for (size_t i = 0; i < found->n_records; i++)
        if (found->records[i]->time == 0)
            return true;
    return false;
}

bool history_depends_on_records(const struct history_report *report)
{
    return lacks_an_author(report->found) || !history_store_covers(report);
}

uint64_t history_records_begin(const struct history_report *report,
                               Chorad__AuditKind kind)
{
    uint64_t begins = 0;

    for (size_t i = 0; i < report->found->n_members; i++) {
        const Chorad__AuditMember *member = report->found->members[i];
        /* A member of 0.4.0 has the rare changes only among the others. */
        size_t own = kind < member->n_coverage ? kind : audit_plain_kind(kind);

        /* A search that has run out of time does not know where the records begin. */
        if (member->unread_time == 0 && own < member->n_coverage &&
            member->coverage[own]->begins_revision != EMPTY_REVISION &&
            member->coverage[own]->begins > begins)
            begins = member->coverage[own]->begins;
    }
    return begins > report->query->since ? begins : 0;
}

/* Returns the revision after which the store has every change that the query asks for. A
 * compaction keeps the last put of a key, however old that is. */
static int64_t stored_changes_begin(const struct history_report *report)
{
    const Chorad__AuditResponse *found = report->found;
    int64_t revision = found->compacted_revision;

    if (report->query->user.len > 0)
        return INT64_MAX;
    for (size_t i = 0; i < found->n_records; i++)
        if (history_asks_for_key(report->query) &&
            found->records[i]->is_stored &&
            found->records[i]->revision < revision)
            revision = found->records[i]->revision;
    return revision;
}

/* Returns whether records of the revisions in (after, before) could change the list. */
static bool revisions_matter(const struct history_report *report, int64_t after,
                             int64_t before)
{
    const Chorad__AuditResponse *found = report->found;

    if (after < found->revision_before)
        after = found->revision_before;
    if (report->query->until_revision > 0 &&
        after >= report->query->until_revision)
        return false;
    for (size_t i = 0; i < found->n_records; i++)
        if (found->records[i]->time == 0 &&
            after < found->records[i]->revision &&
            found->records[i]->revision < before)
            return true;
    return after < stored_changes_begin(report);
}

bool history_gap_matters(const struct history_report *report,
                         const Chorad__AuditRecord *gap)
{
    if ((unsigned)gap->kind >= AUDIT_KINDS)
        return false;
    if (gap->kind == AUDIT_ADMIN || gap->kind == AUDIT_REFUSALS)
        return report->query->key.len == 0;
    if (gap->other_timeline)
        return history_depends_on_records(report);
    return revisions_matter(report, gap->lost_after,
                            gap->lost_before > 0 ? gap->lost_before
                                                 : INT64_MAX);
}

const Chorad__AuditRecord *history_removal(const struct history_report *report)
{
    const Chorad__AuditRecord *last = NULL;

    for (size_t i = 0; i < report->found->n_members; i++) {
        const Chorad__AuditRecord *removal = report->found->members[i]->removal;

        if (removal != NULL && (last == NULL || removal->time > last->time) &&
            (report->query->key.len == 0 ||
             revisions_matter(report, 0, removal->after_revision + 1)))
            last = removal;
    }
    return last;
}

/* It reports neither its clock nor a removal, and as the endpoint it drops the rare changes. */
bool history_member_is_too_old(const struct history_report *report,
                               const Chorad__AuditMember *member)
{
    return member->error[0] == '\0' && member->now == 0 &&
           (report->query->since > 0 || history_depends_on_records(report));
}

static bool member_lacks_records(const struct history_report *report,
                                 const Chorad__AuditMember *member)
{
    for (size_t i = 0; i < member->n_gaps; i++)
        if (history_gap_matters(report, member->gaps[i]))
            return true;
    return member->error[0] != '\0' ||
           history_member_is_too_old(report, member) ||
           (member->damaged_lines > 0 && history_depends_on_records(report));
}

/* A member that was not searched counts even if the store covers the period, because the store
 * may be that of a member that lags behind. */
bool history_is_complete(const struct history_report *report)
{
    const Chorad__AuditResponse *found = report->found;

    for (size_t i = 0; i < found->n_members; i++)
        if (member_lacks_records(report, found->members[i]))
            return false;
    for (Chorad__AuditKind kind = AUDIT_PUTS; kind <= AUDIT_REFUSALS; kind++)
        if (history_needs_kind(report, kind) &&
            history_records_begin(report, kind) > 0)
            return false;
    return !found->has_more && !lacks_an_author(found) &&
           !found->has_wrong_times && history_removal(report) == NULL;
}

bool history_needs_kind(const struct history_report *report,
                        Chorad__AuditKind kind)
{
    return kind <= AUDIT_DELETES ? history_depends_on_records(report)
                                 : report->query->key.len == 0;
}
