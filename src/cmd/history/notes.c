/* Says what the list of "chorad history" may lack. */
#include "internal.h"

#include "chorad/base/duration.h"
#include "chorad/base/units.h"

#include <inttypes.h>
#include <string.h>

/* A smaller difference between two clocks gets no note. */
#define CLOCK_TOLERANCE_MS 2000

static const char *const kind_nouns[AUDIT_KINDS] = {
    "puts",     "deletes",   "administration",
    "refusals", "rare puts", "rare deletes"};

static void put_member_name(struct buf *out, const Chorad__AuditMember *member)
{
    if (member->name[0] != '\0')
        history_put_text(out, member->name);
    else
        buf_printf(out, "%" PRIx64, member->id);
}

/* One sentence covers all gaps of a member. It has the details of the newest. */
static void put_gap_note(struct buf *out, const struct history_report *report,
                         const Chorad__AuditMember *member)
{
    const Chorad__AuditRecord *last = NULL;
    uint64_t since = UINT64_MAX;
    size_t n = 0;

    for (size_t i = 0; i < member->n_gaps; i++) {
        const Chorad__AuditRecord *gap = member->gaps[i];

        if (!history_gap_matters(report, gap))
            continue;
        if (last == NULL || gap->time > last->time)
            last = gap;
        since = gap->since < since ? gap->since : since;
        n++;
    }
    if (last == NULL)
        return;
    buf_printf(out, "Member ");
    put_member_name(out, member);
    if (n == 1 && last->count > 0)
        buf_printf(out, " lost %" PRIu64 " record%s of %s between ",
                   last->count, last->count == 1 ? "" : "s",
                   kind_nouns[last->kind]);
    else
        buf_printf(out, " may lack records between ");
    audit_format_time(out, since);
    buf_printf(out, " and ");
    audit_format_time(out, last->time);
    buf_printf(out, ": ");
    history_put_text(out, last->error);
    buf_printf(out, ".\n");
}

static void put_error_note(struct buf *out, const Chorad__AuditMember *member)
{
    buf_printf(out, member->unread_time > 0 ? "The search of member "
                                            : "The records of member ");
    put_member_name(out, member);
    if (member->unread_time == 0) {
        buf_printf(out, " are missing: ");
        history_put_text(out, member->error);
        buf_printf(out, ".\n");
        return;
    }
    buf_printf(out, " ran out of time. It has read all records back to ");
    audit_format_time(out, member->unread_time);
    buf_printf(out, ". To continue it, add --until-revision %" PRId64 ".\n",
               member->unread_revision);
}

static bool shows_record_of(const Chorad__AuditResponse *found, uint64_t member)
{
    for (size_t i = 0; i < found->n_records; i++)
        if (found->records[i]->member == member)
            return true;
    return false;
}

/* The member has read its clock between the request and the response. */
static void put_clock_note(struct buf *out, const struct history_report *report,
                           const Chorad__AuditMember *member)
{
    bool is_slow = member->now < report->query->now;
    uint64_t error_ms = is_slow ? report->query->now - member->now
                        : member->now > report->received_ms
                            ? member->now - report->received_ms
                            : 0;
    char error[DURATION_TEXT_SIZE];

    if (member->now == 0 || error_ms <= CLOCK_TOLERANCE_MS ||
        !shows_record_of(report->found, member->id))
        return;
    (void)duration_format(error, (int64_t)((error_ms + 500) / 1000 * NS_PER_S));
    buf_printf(out, "The clock of member ");
    put_member_name(out, member);
    buf_printf(out,
               " is %s %s this machine's, and its records have the times of "
               "that clock.\n",
               error, is_slow ? "behind" : "ahead of");
}

static void put_member_notes(struct buf *out,
                             const struct history_report *report,
                             const Chorad__AuditMember *member)
{
    if (member->error[0] != '\0')
        put_error_note(out, member);
    if (history_member_is_too_old(report, member)) {
        buf_printf(out, "Member ");
        put_member_name(out, member);
        buf_printf(out, " runs chorad 0.4.0, which allows for neither wrong "
                        "clocks nor removed members. As the endpoint, it also "
                        "omits older rare changes.\n");
    }
    put_gap_note(out, report, member);
    if (member->damaged_lines > 0 && history_depends_on_records(report)) {
        buf_printf(out, "The audit log of member ");
        put_member_name(out, member);
        buf_printf(out, " has %" PRIu64 " damaged line%s.\n",
                   member->damaged_lines,
                   member->damaged_lines == 1 ? "" : "s");
    }
    put_clock_note(out, report, member);
    if (member->has_clock_step && shows_record_of(report->found, member->id)) {
        buf_printf(out, "The clock of member ");
        put_member_name(out, member);
        buf_printf(
            out,
            " was set forward, so the list includes times before --since.\n");
    }
}

static void put_removal_note(struct buf *out,
                             const struct history_report *report)
{
    const Chorad__AuditRecord *last = history_removal(report);

    if (last == NULL)
        return;
    buf_printf(out, "A member was removed before ");
    audit_format_time(out, last->time);
    buf_printf(out, ". Its records are missing, unless it has rejoined with "
                    "its audit log.\n");
}

/* Names the time from which on all members that were searched have their records. */
static void put_coverage_note(struct buf *out,
                              const struct history_report *report,
                              Chorad__AuditKind kind)
{
    uint64_t begins = history_records_begin(report, kind);
    uint64_t rare_begins =
        kind <= AUDIT_DELETES
            ? history_records_begin(report, audit_rare_kind(kind))
            : begins;

    if (begins == 0)
        return;
    buf_printf(out, "The records of %s%s go back to ",
               rare_begins < begins ? "routine " : "", kind_nouns[kind]);
    audit_format_time(out, begins);
    if (rare_begins == 0) {
        buf_printf(out, ", and those of rare %s cover the whole period",
                   kind_nouns[kind]);
    } else if (rare_begins < begins) {
        buf_printf(out, ", and those of rare %s to ", kind_nouns[kind]);
        audit_format_time(out, rare_begins);
    }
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
        put_member_notes(out, report, found->members[i]);
    put_removal_note(out, report);
    if (found->has_wrong_times)
        buf_printf(out,
                   "The times of some records contradict the order of their "
                   "revisions, so a member's clock was wrong. To miss no "
                   "change, omit --since.\n");
    for (Chorad__AuditKind kind = AUDIT_PUTS; kind <= AUDIT_REFUSALS; kind++)
        if (history_needs_kind(report, kind))
            put_coverage_note(out, report, kind);
    if (!history_store_covers(report) && report->query->user.len == 0)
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
