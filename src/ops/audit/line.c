/* Formats a record as JSON. This runs for every write, so it reserves the most that a line can
 * take, and then writes without further checks.
 *
 * A line begins with its time and its position, which head.c reads without a parser:
 *
 *   {"time":"2026-01-31T12:00:00.000Z","revision":48,...
 *   {"time":"2026-01-31T12:00:00.000Z","after_revision":48,... */
#include "internal.h"

#include "chorad/base/quote.h"

#include <time.h>

/* The names, numbers and punctuation of a line, and of one of its keys. */
#define LINE_FRAME_BYTES 512
#define KEY_FRAME_BYTES 128
/* A byte becomes at most \\xNN. */
#define ESCAPED_BYTE_BYTES 5
#define SECOND_TEXT_LEN (AUDIT_TIME_LEN - 4)

static const char line_digits[] = "0123456789abcdef";

static inline char *put_literal(char *at, const char *text)
{
    return mempcpy(at, text, strlen(text));
}

static inline char *put_line_digits(char *at, uint64_t n, unsigned base,
                                    size_t width)
{
    size_t len = 1;

    for (uint64_t rest = n / base; rest > 0; rest /= base)
        len++;
    len = len > width ? len : width;
    for (size_t i = len; i > 0; i--, n /= base)
        at[i - 1] = line_digits[n % base];
    return at + len;
}

/* Writes AUDIT_TIME_LEN bytes. */
static char *put_line_time(char *at, uint64_t time_ms)
{
    static _Thread_local time_t cached_s = -1;
    static _Thread_local char cached[SECOND_TEXT_LEN + 1];
    time_t time_s = (time_t)(time_ms / 1000);
    struct tm tm;

    if (time_s != cached_s &&
        (gmtime_r(&time_s, &tm) == NULL ||
         strftime(cached, sizeof(cached), "%Y-%m-%dT%H:%M:%S.", &tm) == 0))
        (void)put_literal(cached, "9999-12-31T23:59:59.");
    cached_s = time_s;
    at = mempcpy(at, cached, SECOND_TEXT_LEN);
    at = put_line_digits(at, time_ms % 1000, 10, 3);
    return put_literal(at, "Z");
}

void audit_format_time(struct buf *out, uint64_t time_ms)
{
    (void)put_line_time((char *)buf_reserve(out, AUDIT_TIME_LEN), time_ms);
    out->len += AUDIT_TIME_LEN;
}

/* Copies the printable ASCII at the start of the text that needs no escape, and removes it from
 * the text. That is nearly always all of it. */
static inline char *put_plain_start(char *at, struct bytes *text)
{
    static const bool is_plain[256] = {
        [' ' ... '!'] = true, ['#' ... '['] = true, [']' ... '~'] = true};
    const uint8_t *data = text->data;
    size_t len = 0;

    while (len < text->len && is_plain[data[len]])
        len++;
    *text = bytes_of(data + len, text->len - len);
    return mempcpy(at, data, len);
}

/* Writes the content of a JSON string. A key is escaped as quote_escape does. Other text is
 * escaped already, so it keeps its quotes and backslashes. */
static inline char *put_line_string(char *at, struct bytes text, bool is_key)
{
    if (text.len > 0)
        at = put_plain_start(at, &text);
    for (size_t i = 0; i < text.len;) {
        uint8_t byte = text.data[i];
        bool is_special = byte == '"' || byte == '\\';
        size_t len = byte < 0x80
                         ? byte >= ' ' && byte <= '~'
                         : quote_printable_length(text.data + i, text.len - i);

        if (len == 0 || (is_special && is_key)) {
            at = put_literal(at, "\\\\x");
            *at++ = line_digits[byte >> 4];
            *at++ = line_digits[byte & 15];
            i++;
            continue;
        }
        if (is_special)
            *at++ = '\\';
        for (; len > 0; len--)
            *at++ = (char)text.data[i++];
    }
    return at;
}

void audit_format_key(struct buf *out, struct bytes key)
{
    char *start = (char *)buf_reserve(out, ESCAPED_BYTE_BYTES * key.len + 1);

    out->len += (size_t)(put_line_string(start, key, true) - start);
}

/* In these functions, `name` has the comma, the quotes and the colon. */
static inline char *put_line_text(char *at, const char *name, const char *text)
{
    if (text[0] == '\0')
        return at;
    at = put_literal(put_literal(at, name), "\"");
    return put_literal(put_line_string(at, bytes_of_string(text), false), "\"");
}

static inline char *put_line_number(char *at, const char *name, uint64_t n)
{
    return n != 0 ? put_line_digits(put_literal(at, name), n, 10, 1) : at;
}

static inline char *put_line_id(char *at, const char *name, uint64_t id,
                                size_t width)
{
    if (id == 0)
        return at;
    at = put_literal(put_literal(at, name), "\"");
    return put_literal(put_line_digits(at, id, 16, width), "\"");
}

static char *put_line_key(char *at, const Chorad__AuditKey *key)
{
    at = put_literal(put_literal(at, "{\"op\":\""), audit_op_name(key->op));
    at = put_literal(at, "\",\"key\":\"");
    at = put_line_string(at, codec_bytes(key->key), true);
    if (key->range_end.len > 0) {
        at = put_literal(at, "\",\"range_end\":\"");
        at = put_line_string(at, codec_bytes(key->range_end), true);
    }
    at = put_line_number(put_literal(at, "\""), ",\"count\":", key->count);
    at = put_line_number(at, ",\"version\":", (uint64_t)key->version);
    return put_literal(at, "}");
}

static size_t most_line_bytes(const Chorad__AuditRecord *record)
{
    size_t text = strlen(record->event) + strlen(record->user) +
                  strlen(record->address) + strlen(record->method) +
                  strlen(record->result) + strlen(record->error) +
                  strlen(record->request);

    for (size_t i = 0; i < record->n_keys; i++)
        text += record->keys[i]->key.len + record->keys[i]->range_end.len;
    return LINE_FRAME_BYTES + KEY_FRAME_BYTES * record->n_keys +
           ESCAPED_BYTE_BYTES * text;
}

static char *put_line_head(char *at, const Chorad__AuditRecord *record)
{
    if (record->time == 0) {
        at = put_literal(at, "{\"time\":null");
    } else {
        at = put_line_time(put_literal(at, "{\"time\":\""), record->time);
        at = put_literal(at, "\"");
    }
    if (record->revision != 0)
        return put_line_number(at,
                               ",\"revision\":", (uint64_t)record->revision);
    return put_line_number(
        at, ",\"after_revision\":", (uint64_t)record->after_revision);
}

void audit_format(struct buf *out, const Chorad__AuditRecord *record)
{
    char *start = (char *)buf_reserve(out, most_line_bytes(record));
    char *at = put_line_head(start, record);

    at = put_line_text(at, ",\"event\":", record->event);
    at = put_line_text(at, ",\"user\":", record->user);
    at = put_line_text(at, ",\"address\":", record->address);
    at = put_line_text(at, ",\"method\":", record->method);
    at = put_line_text(at, ",\"result\":", record->result);
    at = put_line_text(at, ",\"error\":", record->error);
    for (size_t i = 0; i < record->n_keys; i++) {
        if (i == 0)
            at = put_literal(at, ",\"keys\":[");
        at = put_line_key(at, record->keys[i]);
        *at++ = i + 1 < record->n_keys ? ',' : ']';
    }
    at = put_line_text(at, ",\"request\":", record->request);
    at = put_line_number(at, ",\"count\":", record->count);
    if (record->since > 0) {
        at = put_line_time(put_literal(at, ",\"since\":\""), record->since);
        at = put_literal(at, "\"");
    }
    at = put_line_id(at, ",\"member\":", record->member, 1);
    at = put_line_id(at, ",\"timeline\":", record->timeline, 16);
    if (record->timeline == 0)
        at = put_line_id(at, ",\"directory\":", record->directory, 8);
    if (record->other_timeline)
        at = put_literal(at, ",\"other_timeline\":true");
    out->len += (size_t)(put_literal(at, "}") - start);
}
