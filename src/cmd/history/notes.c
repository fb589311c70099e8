/* Says what the list of "chorad history" may lack. */
#include "internal.h"

#include <inttypes.h>
#include <string.h>

static const char *const kind_nouns[AUDIT_KINDS] = {
    "puts", "deletes", "administration", "refusals"};

static void put_member_name(struct buf *out, const Chorad__AuditMember *member)
{
    if (member->name[0] != '\0')
        history_put_text(out, member->name);
    else
        buf_printf(out, "%" PRIx64, member->id);
}

/* A member that was killed has the same gap in each kind, so it gets one sentence for all. */
static void put_gap_notes(struct buf *out, const Chorad__AuditMember *member)
{
    for (size_t i = 0; i < member->n_gaps; i++) {
        const Chorad__AuditRecord *gap = member->gaps[i];
        bool is_repeated = false;

        for (size_t j = 0; j < i && gap->count == 0; j++)
            is_repeated |= member->gaps[j]->count == 0 &&
                           member->gaps[j]->time + 1000 > gap->time &&
                           gap->time + 1000 > member->gaps[j]->time;
        if (is_repeated || (unsigned)gap->kind >= AUDIT_KINDS)
            continue;
        buf_printf(out, "Member ");
        put_member_name(out, member);
        if (gap->count > 0)
            buf_printf(out, " lost %" PRIu64 " record%s of %s between ",
                       gap->count, gap->count == 1 ? "" : "s",
                       kind_nouns[gap->kind]);
        else
            buf_printf(out, " may lack records between ");
        audit_format_time(out, gap->since);
        buf_printf(out, " and ");
        audit_format_time(out, gap->time);
        buf_printf(out, ": ");
        history_put_text(out, gap->error);
        buf_printf(out, ".\n");
    }
}

static void put_member_notes(struct buf *out, const Chorad__AuditMember *member)
{
    if (member->error[0] != '\0') {
        buf_printf(out, "The records of member ");
        put_member_name(out, member);
        buf_printf(out, " are missing: ");
        history_put_text(out, member->error);
        buf_printf(out, ".\n");
    }
    put_gap_notes(out, member);
    if (member->damaged_lines > 0) {
        buf_printf(out, "The audit log of member ");
        put_member_name(out, member);
        buf_printf(out, " has %" PRIu64 " damaged line%s.\n",
                   member->damaged_lines,
                   member->damaged_lines == 1 ? "" : "s");
    }
}

/* Names the time from which on all members that were searched have their records. */
static void put_coverage_note(struct buf *out,
                              const struct history_report *report,
                              Chorad__AuditKind kind)
{
    uint64_t begins = 0;

    for (size_t i = 0; i < report->found->n_members; i++) {
        const Chorad__AuditMember *member = report->found->members[i];

        if (kind < member->n_coverage &&
            member->coverage[kind]->begins > begins)
            begins = member->coverage[kind]->begins;
    }
    if (begins <= report->query->since)
        return;
    buf_printf(out, "The records of %s go back to ", kind_nouns[kind]);
    audit_format_time(out, begins);
    buf_printf(out, ".\n");
}

static void put_record_notes(struct buf *out,
                             const struct history_report *report)
{
    bool lacks_record = false;
    bool has_range = false;
    bool has_unknown = false;
    bool has_other_timeline = false;

    for (size_t i = 0; i < report->found->n_records; i++) {
        const Chorad__AuditRecord *record = report->found->records[i];

        lacks_record |= record->time == 0;
        has_unknown |= strcmp(record->result, "unknown") == 0;
        has_other_timeline |= record->other_timeline;
        for (size_t j = 0; j < record->n_keys; j++)
            has_range |= record->keys[j]->count > 0;
    }
    if (lacks_record)
        buf_printf(out,
                   "A question mark means that the store has the revision, but "
                   "no record is known to belong to it. Its time%s unknown, "
                   "and a delete may be a lease expiry.\n",
                   report->query->since > 0
                       ? ", which may precede --since, and its author are"
                       : " and its author are");
    if (has_range)
        buf_printf(out, "A range covers the keys that its revision changed, "
                        "and may cover others too.\n");
    if (has_unknown)
        buf_printf(out, "A request with an unknown result may have taken "
                        "effect, in a revision that has no record.\n");
    if (has_other_timeline)
        buf_printf(out, "A revision in parentheses was recorded before a "
                        "restore or a recovery. If that has kept the change, "
                        "it is also listed with question marks.\n");
}

void history_put_notes(struct buf *out, const struct history_report *report)
{
    const Chorad__AuditResponse *found = report->found;

    put_record_notes(out, report);
    for (size_t i = 0; i < found->n_members; i++)
        put_member_notes(out, found->members[i]);
    /* Until the first compaction, the store shows every change of a key. */
    if (found->compacted_revision > 0 || report->query->user.len > 0) {
        put_coverage_note(out, report, AUDIT_PUTS);
        put_coverage_note(out, report, AUDIT_DELETES);
    }
    if (found->compacted_revision > 0 && report->query->user.len == 0)
        buf_printf(out,
                   "The store is compacted, and has every change only after "
                   "revision %" PRId64 ".\n",
                   found->compacted_revision);
    if (found->next_until_revision > 0)
        buf_printf(out,
                   "Older changes are left out. To see them, add "
                   "--until-revision %" PRId64 ", or raise --limit. Only a "
                   "higher limit is sure to show all requests that have no "
                   "revision.\n",
                   found->next_until_revision);
    else if (found->has_more)
        buf_printf(out, "Older changes are left out. To see them, raise "
                        "--limit.\n");
}
