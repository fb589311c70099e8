/* Selects the lines that match a query. Most lines are ruled out by their text, and only
 * the others are parsed. */
#include "internal.h"

#include "chorad/base/decimal.h"
#include "chorad/base/quote.h"
#include "chorad/codec.h"

#define MATCHED_GAPS_MAX 40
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

void audit_matcher_init(struct audit_matcher *m,
                        const Chorad__AuditQuery *query, uint64_t timeline,
                        uint32_t directory)
{
    *m = (struct audit_matcher){.query = query,
                                .timeline = timeline,
                                .directory = directory,
                                .result = CHORAD__AUDIT_MEMBER__INIT};
    for (size_t kind = 0; kind < AUDIT_KINDS; kind++) {
        chorad__audit_coverage__init(&m->coverage[kind]);
        m->coverages[kind] = &m->coverage[kind];
    }
    m->result.coverage = m->coverages;
    m->result.n_coverage = AUDIT_KINDS;
    m->result.gaps =
        (void *)arena_alloc(&m->arena, MATCHED_GAPS_MAX * sizeof(void *));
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
    if (query->since > 0)
        audit_format_time(&m->since, query->since);
}

void audit_matcher_close(struct audit_matcher *m)
{
    buf_close(&m->key_needle);
    buf_close(&m->user_needle);
    buf_close(&m->since);
    arena_close(&m->arena);
    arena_close(&m->scratch);
}

/* ---- the text of a line ---- */

struct line_head {
    const uint8_t *time;
    int64_t position;
    bool has_revision;
    bool is_event;
};

static bool skip_line_text(struct bytes *line, const char *text)
{
    size_t len = strlen(text);

    if (line->len < len || memcmp(line->data, text, len) != 0)
        return false;
    *line = bytes_of(line->data + len, line->len - len);
    return true;
}

static bool read_line_head(struct bytes line, struct line_head *head)
{
    const uint8_t *comma;
    uint64_t position;

    if (!skip_line_text(&line, "{\"time\":\"") || line.len <= AUDIT_TIME_LEN ||
        line.data[line.len - 1] != '}')
        return false;
    *head = (struct line_head){.time = line.data};
    line = bytes_of(line.data + AUDIT_TIME_LEN, line.len - AUDIT_TIME_LEN);
    head->has_revision = skip_line_text(&line, "\",\"revision\":");
    if (!head->has_revision && !skip_line_text(&line, "\",\"after_revision\":"))
        return false;
    comma = memchr(line.data, ',', line.len);
    if (comma == NULL ||
        !decimal_parse(bytes_of(line.data, (size_t)(comma - line.data)),
                       &position))
        return false;
    head->position = (int64_t)position;
    line = bytes_of(comma, line.len - (size_t)(comma - line.data));
    head->is_event = skip_line_text(&line, ",\"event\":");
    return true;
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

static Chorad__AuditRecord *parse_matched_line(struct audit_matcher *m,
                                               Chorad__AuditKind kind,
                                               struct bytes line)
{
    Chorad__AuditRecord *record;

    arena_reset(&m->scratch);
    record = audit_parse(line, &m->scratch);
    if (record == NULL) {
        m->result.damaged_lines++;
        return NULL;
    }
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
    size_t of_kind = 0;

    for (size_t i = 0; i < m->result.n_gaps; i++)
        of_kind += m->result.gaps[i]->kind == gap->kind;
    if (of_kind < MATCHED_GAPS_MAX / AUDIT_KINDS)
        m->result.gaps[m->result.n_gaps++] =
            (void *)codec_copy(&gap->base, &m->arena);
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

    if (m->found[kind] == audit_limit(m->query) ||
        m->found_bytes[kind] > MATCHED_BYTES_MAX) {
        m->coverage[kind].has_more = true;
        m->coverage[kind].omitted_revision =
            record->other_timeline ? 0 : audit_position(record);
        return false;
    }
    m->found[kind]++;
    m->found_bytes[kind] += protobuf_c_message_get_packed_size(&record->base);
    m->result.records[m->result.n_records++] =
        (void *)codec_copy(&record->base, &m->arena);
    return true;
}

/* A line before the query's time shows that all lower revisions are older too. */
static void note_older_line(struct audit_matcher *m, Chorad__AuditKind kind,
                            struct bytes line, int64_t position)
{
    const Chorad__AuditRecord *record;

    if (position <= m->result.revision_before)
        return;
    record = parse_matched_line(m, kind, line);
    /* A summary's position is that of its first refusal, which is only lower. */
    if (record != NULL && !record->other_timeline)
        m->result.revision_before = position;
}

bool audit_matcher_take(struct audit_matcher *m, Chorad__AuditKind kind,
                        struct bytes line)
{
    Chorad__AuditRecord *record;
    struct line_head head;

    if (!read_line_head(line, &head)) {
        m->result.damaged_lines++;
        return true;
    }
    if (m->since.len == AUDIT_TIME_LEN &&
        memcmp(head.time, m->since.data, AUDIT_TIME_LEN) < 0) {
        note_older_line(m, kind, line, head.position);
        return true;
    }
    if (!head.is_event && !line_may_match(m, line, &head))
        return true;
    record = parse_matched_line(m, kind, line);
    if (record != NULL && strcmp(record->event, "gap") == 0)
        audit_matcher_add_gap(m, record);
    return record == NULL || head.is_event || !keep_matching_keys(m, record) ||
           add_matched_record(m, record);
}
