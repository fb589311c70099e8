/* Decides which lines a search must read. The order of a file is that of the revisions, so a
 * search ends at the start of its period, and can skip the lines between two that it has seen.
 *
 * Times are in that order only while the clock is right. A line therefore belongs to the period
 * if any line before it in the same chunk does, whatever its own time is. And a line about a step
 * of the clock moves the start of the period back (match.c). */
#include "internal.h"

static bool is_before_period(const struct audit_matcher *m,
                             const struct line_head *head)
{
    return m->since.len > 0 &&
           memcmp(head->time, m->since.data, AUDIT_TIME_LEN) < 0;
}

/* Removes the lines before the period, and returns the last of them, if there are any. */
static struct bytes drop_older_lines(const struct audit_matcher *m,
                                     struct bytes *lines)
{
    struct bytes rest = *lines;
    struct bytes last = {0};
    struct line_head head;

    while (rest.len > 0) {
        struct bytes line = audit_take_first_line(&rest);

        if (!audit_read_head(line, &head))
            continue;
        if (!is_before_period(m, &head))
            break;
        last = line;
        *lines = rest;
    }
    return last;
}

/* Makes the line the oldest that was searched. Returns its record, or NULL if it is damaged. */
static const Chorad__AuditRecord *move_to_line(struct audit_matcher *m,
                                               Chorad__AuditKind kind,
                                               struct bytes line)
{
    const Chorad__AuditRecord *record = audit_matcher_parse(m, kind, line);

    if (record == NULL)
        return NULL;
    m->coverage[kind].begins = record->time;
    m->coverage[kind].begins_revision = audit_position(record);
    m->cursors[kind].position =
        audit_matcher_is_current(m, line) ? audit_position(record) : INT64_MAX;
    return record;
}

/* A line before the period shows that all lower revisions are older too. */
static void end_at_older_line(struct audit_matcher *m, Chorad__AuditKind kind,
                              struct bytes line)
{
    const Chorad__AuditRecord *record = move_to_line(m, kind, line);

    /* A summary's position is that of its first refusal, which is only lower. */
    if (record != NULL && !record->other_timeline &&
        audit_position(record) > m->result.revision_before)
        m->result.revision_before = audit_position(record);
}

static bool match_newest_first(struct audit_matcher *m, Chorad__AuditKind kind,
                               struct bytes lines)
{
    while (lines.len > 0) {
        struct bytes line = audit_take_last_line(&lines);

        if (line.len > 0 && !audit_matcher_take(m, kind, line)) {
            m->coverage[kind].begins = 0;
            m->coverage[kind].begins_revision = 0;
            return false;
        }
    }
    return true;
}

bool audit_period_take(struct audit_matcher *m, Chorad__AuditKind kind,
                       struct bytes lines)
{
    const Chorad__AuditRecord *first = NULL;
    struct bytes unmatched = lines;
    struct bytes older;
    uint64_t since_ms;

    do {
        struct bytes newer = unmatched;

        since_ms = m->since_ms;
        older = drop_older_lines(m, &newer);
        unmatched.len -= newer.len;
        if (!match_newest_first(m, kind, newer))
            return false;
    } while (older.len > 0 && m->since_ms < since_ms);
    if (older.len > 0) {
        end_at_older_line(m, kind, older);
        return false;
    }
    while (first == NULL && lines.len > 0)
        first = move_to_line(m, kind, audit_take_first_line(&lines));
    return first == NULL || first->revision == 0 ||
           m->cursors[kind].position >= m->query->from_revision;
}

/* Administration is never skipped, because its removals and clock steps concern earlier lines. */
bool audit_period_may_skip(const struct audit_matcher *m,
                           Chorad__AuditKind kind)
{
    return (kind != AUDIT_ADMIN && m->query->until_revision > 0) ||
           (kind <= AUDIT_DELETES && m->query->stored_until > 0);
}

bool audit_period_skips(struct audit_matcher *m, Chorad__AuditKind kind,
                        struct bytes line)
{
    const Chorad__AuditQuery *query = m->query;
    int64_t newer = m->cursors[kind].position;
    struct line_head head;
    bool is_too_new;
    bool is_stored;

    if (!audit_read_head(line, &head) || is_before_period(m, &head) ||
        !audit_matcher_is_current(m, line))
        return false;
    is_too_new =
        query->until_revision > 0 && head.position > query->until_revision;
    is_stored = kind <= AUDIT_DELETES && query->stored_after < head.position &&
                head.position <= newer && newer <= query->stored_until;
    return (is_too_new || is_stored) && move_to_line(m, kind, line) != NULL;
}
