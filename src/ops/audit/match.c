/* Selects the lines that match a query. Most lines are ruled out by their text, and only
 * the others are parsed. */
#include "internal.h"

#include "chorad/codec.h"

#include <inttypes.h>

#define KIND_GAPS_MAX 10
/* A line is made within this time of its revision's commit. */
#define RECORD_DELAY_MS 10000
/* Leaves room for the gaps, and for the last record of each kind. */
#define MATCHED_BYTES_MAX (AUDIT_RESULT_BYTES_MAX / AUDIT_KINDS * 3 / 4)

size_t audit_limit(const Chorad__AuditQuery *query)
{
    if (query->limit == 0)
        return AUDIT_LIMIT_DEFAULT;
    return query->limit < AUDIT_LIMIT_MAX ? query->limit : AUDIT_LIMIT_MAX;
}

/* Returns bytes with which every key in the query's range begins. They do not end within a
 * character, so their text is the start of each key's text. */
static struct bytes shared_key_start(const Chorad__AuditQuery *query)
{
    struct bytes key = codec_bytes(query->key);
    struct bytes end = codec_bytes(query->range_end);
    size_t len = 0;

    if (end.len == 0)
        return key;
    while (len < key.len && len < end.len && key.data[len] == end.data[len])
        len++;
    if (len + 1 == end.len && len < key.len &&
        end.data[len] == key.data[len] + 1)
        len++;
    if (end.len == 1 && end.data[0] == 0)
        len = 0;
    while (len > 0 && key.data[len - 1] >= 0x80)
        len--;
    return bytes_of(key.data, len);
}

static void set_matched_since(struct audit_matcher *m, uint64_t since_ms)
{
    m->since_ms = since_ms;
    m->since.len = 0;
    audit_format_time(&m->since, since_ms);
}

/* The period begins by the slower of the caller's and the member's clock. */
static void set_matched_period(struct audit_matcher *m, uint64_t now_ms)
{
    uint64_t since = m->query->since;
    uint64_t age = m->query->now > since ? m->query->now - since : 0;
    uint64_t own = now_ms > age ? now_ms - age : 0;

    if (m->query->now == 0)
        own = since;
    set_matched_since(m, own < since ? own : since);
    audit_format_time(&m->within,
                      (own > since ? own : since) + RECORD_DELAY_MS);
}

void audit_matcher_init(struct audit_matcher *m,
                        const Chorad__AuditQuery *query, uint64_t timeline,
                        uint32_t directory, uint64_t now_ms)
{
    *m = (struct audit_matcher){.query = query,
                                .timeline = timeline,
                                .directory = directory,
                                .result = CHORAD__AUDIT_MEMBER__INIT};
    for (size_t kind = 0; kind < AUDIT_KINDS; kind++) {
        chorad__audit_coverage__init(&m->coverage[kind]);
        m->coverages[kind] = &m->coverage[kind];
        m->cursors[kind].position = INT64_MAX;
    }
    m->result.now = now_ms;
    m->result.coverage = m->coverages;
    m->result.n_coverage = AUDIT_KINDS;
    m->result.gaps = (void *)arena_alloc(
        &m->arena, sizeof(void *) * AUDIT_KINDS * KIND_GAPS_MAX);
    m->result.records = (void *)arena_alloc(
        &m->arena, AUDIT_KINDS * audit_limit(query) * sizeof(void *));
    if (query->key.len > 0) {
        buf_printf(&m->key_needle, "\"key\":\"");
        audit_format_key(&m->key_needle, shared_key_start(query));
        buf_append(&m->key_needle, "\"", query->range_end.len == 0);
    }
    if (query->user.len > 0) {
        buf_printf(&m->user_needle, "\"user\":\"");
        audit_format_key(&m->user_needle, codec_bytes(query->user));
        buf_append(&m->user_needle, "\"", 1);
    }
    buf_printf(&m->timeline_suffix, ",\"timeline\":\"%016" PRIx64 "\"}",
               timeline);
    if (query->since > 0)
        set_matched_period(m, now_ms);
}

void audit_matcher_close(struct audit_matcher *m)
{
    buf_close(&m->key_needle);
    buf_close(&m->user_needle);
    buf_close(&m->timeline_suffix);
    buf_close(&m->since);
    buf_close(&m->within);
    arena_close(&m->arena);
    arena_close(&m->scratch);
}

/* ---- the text of a line ---- */

bool audit_matcher_is_current(const struct audit_matcher *m, struct bytes line)
{
    size_t len = m->timeline_suffix.len;

    return line.len >= len && memcmp(line.data + line.len - len,
                                     m->timeline_suffix.data, len) == 0;
}

static bool line_has(struct bytes line, const void *text, size_t len)
{
    return len == 0 || memmem(line.data, line.len, text, len) != NULL;
}

static bool line_may_match(const struct audit_matcher *m, struct bytes line,
                           const struct line_head *head)
{
    static const char range[] = "\"range_end\":";
    const Chorad__AuditQuery *query = m->query;

    return head->position >= query->from_revision &&
           (query->until_revision == 0 ||
            head->position < query->until_revision ||
            (head->position == query->until_revision && head->has_revision)) &&
           line_has(line, m->user_needle.data, m->user_needle.len) &&
           (line_has(line, m->key_needle.data, m->key_needle.len) ||
            line_has(line, range, strlen(range)));
}

/* ---- records ---- */

Chorad__AuditRecord *audit_matcher_parse(struct audit_matcher *m,
                                         Chorad__AuditKind kind,
                                         struct bytes line)
{
    Chorad__AuditRecord *record;

    arena_reset(&m->scratch);
    record = audit_parse(line, &m->scratch);
    if (record == NULL)
        return NULL;
    record->kind = kind;
    /* A line has no timeline while the cluster has none, as under an etcd leader. */
    record->other_timeline =
        record->timeline != 0
            ? record->timeline != m->timeline && m->timeline != 0
            : record->directory != m->directory;
    return record;
}

void audit_matcher_add_gap(struct audit_matcher *m,
                           const Chorad__AuditRecord *gap)
{
    struct kind_cursor *cursor = &m->cursors[gap->kind];
    Chorad__AuditRecord *oldest = NULL;
    size_t of_kind = 0;

    for (size_t i = 0; i < m->result.n_gaps; i++) {
        if (m->result.gaps[i]->kind == gap->kind) {
            oldest = m->result.gaps[i];
            of_kind++;
        }
    }
    if (of_kind < KIND_GAPS_MAX) {
        oldest = (void *)codec_copy(&gap->base, &m->arena);
        oldest->lost_before = cursor->revision;
        m->result.gaps[m->result.n_gaps++] = oldest;
    } else {
        oldest->since = gap->since;
        oldest->count = 0;
        oldest->lost_after = 0;
    }
    cursor->open_gap = oldest;
}

/* The lines before a clock was set forward may be too old by that step. */
static void allow_for_clock_step(struct audit_matcher *m,
                                 const Chorad__AuditRecord *step)
{
    uint64_t step_ms = step->time > step->since ? step->time - step->since : 0;

    if (m->since.len == 0)
        return;
    set_matched_since(m, m->since_ms > step_ms ? m->since_ms - step_ms : 0);
    m->result.has_clock_step = true;
}

static void add_matched_event(struct audit_matcher *m,
                              const Chorad__AuditRecord *record)
{
    if (strcmp(record->event, "gap") == 0)
        audit_matcher_add_gap(m, record);
    else if (strcmp(record->event, AUDIT_CLOCK_EVENT) == 0)
        allow_for_clock_step(m, record);
    else if (strcmp(record->event, AUDIT_REMOVAL_EVENT) == 0 &&
             m->result.removal == NULL)
        m->result.removal = (void *)codec_copy(&record->base, &m->arena);
}

/* Removes the keys outside the query's range. Returns whether the record matches. */
static bool keep_matching_keys(const struct audit_matcher *m,
                               Chorad__AuditRecord *record)
{
    size_t n = 0;

    for (size_t i = 0; i < record->n_keys; i++)
        if (audit_key_matches(record->keys[i], m->query))
            record->keys[n++] = record->keys[i];
    record->n_keys = n;
    return n > 0 || m->query->key.len == 0;
}

static bool add_matched_record(struct audit_matcher *m,
                               const Chorad__AuditRecord *record)
{
    Chorad__AuditKind kind = record->kind;
    struct kind_cursor *cursor = &m->cursors[kind];

    if (cursor->found == audit_limit(m->query) ||
        cursor->found_bytes > MATCHED_BYTES_MAX) {
        m->coverage[kind].has_more = true;
        m->coverage[kind].omitted_revision =
            record->other_timeline ? 0 : audit_position(record);
        return false;
    }
    cursor->found++;
    cursor->found_bytes += protobuf_c_message_get_packed_size(&record->base);
    m->result.records[m->result.n_records++] =
        (void *)codec_copy(&record->base, &m->arena);
    return true;
}

static void advance_kind_cursor(struct audit_matcher *m,
                                struct kind_cursor *cursor, struct bytes line,
                                const struct line_head *head)
{
    int64_t *within = &m->result.revision_within;

    if (cursor->open_gap != NULL)
        cursor->open_gap->lost_after = head->position;
    cursor->open_gap = NULL;
    if (!head->has_revision)
        return;
    cursor->revision = head->position;
    if (m->within.len > 0 && (*within == 0 || head->position < *within) &&
        memcmp(head->time, m->within.data, AUDIT_TIME_LEN) >= 0 &&
        audit_matcher_is_current(m, line))
        *within = head->position;
}

bool audit_matcher_take(struct audit_matcher *m, Chorad__AuditKind kind,
                        struct bytes line)
{
    Chorad__AuditRecord *record;
    struct line_head head;

    if (!audit_read_head(line, &head)) {
        m->result.damaged_lines++;
        return true;
    }
    advance_kind_cursor(m, &m->cursors[kind], line, &head);
    if (!head.is_event && !line_may_match(m, line, &head))
        return true;
    record = audit_matcher_parse(m, kind, line);
    if (record == NULL)
        m->result.damaged_lines++;
    else if (head.is_event)
        add_matched_event(m, record);
    else if (keep_matching_keys(m, record))
        return add_matched_record(m, record);
    return true;
}
