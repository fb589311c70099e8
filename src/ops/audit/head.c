/* Splits the text of the audit log into lines, and reads their time and position. */
#include "internal.h"

#include "chorad/base/decimal.h"

static bool skip_line_text(struct bytes *line, const char *text)
{
    size_t len = strlen(text);

    if (line->len < len || memcmp(line->data, text, len) != 0)
        return false;
    *line = bytes_of(line->data + len, line->len - len);
    return true;
}

bool audit_read_head(struct bytes line, struct line_head *head)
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

struct bytes audit_take_first_line(struct bytes *lines)
{
    const uint8_t *newline = memchr(lines->data, '\n', lines->len);
    struct bytes line = *lines;

    if (newline != NULL)
        line.len = (size_t)(newline - line.data);
    lines->data += line.len + (newline != NULL);
    lines->len -= line.len + (newline != NULL);
    return line;
}

struct bytes audit_take_last_line(struct bytes *lines)
{
    size_t end =
        lines->len - (lines->len > 0 && lines->data[lines->len - 1] == '\n');
    const uint8_t *newline = memrchr(lines->data, '\n', end);

    lines->len = newline != NULL ? (size_t)(newline + 1 - lines->data) : 0;
    return bytes_of(lines->data + lines->len, end - lines->len);
}
