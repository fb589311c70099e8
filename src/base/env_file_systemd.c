/* Reads a file of variables as systemd does. The rules are those of systemd.exec(5), and of
 * systemd's src/basic/env-file.c where the manual is silent. */
#include "chorad/base/env_file_systemd.h"

#include "chorad/base/utf8.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define UNIT_NAME_CHARS                                                        \
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"
#define UNIT_BYTE_ORDER_MARK "\xef\xbb\xbf"
#define UNIT_WHOLE_FILE "so systemd ignores the whole file. Save it as UTF-8."

struct unit_env_reader {
    const char *text;
    const char *at;
    struct errmsg *mistake;
    int err;
};

static size_t unit_env_line(const struct unit_env_reader *r, const char *at)
{
    size_t number = 1;

    for (const char *p = r->text; p < at; p++)
        number += *p == '\n';
    return number;
}

static void note_lost_line(const struct unit_env_reader *r, const char *line,
                           const char *why)
{
    if (r->mistake->text[0] == '\0')
        (void)err_set(r->mistake, ERR_INVALID, "Line %zu is ignored%s",
                      unit_env_line(r, line), why);
}

/* systemd also refuses Unicode's noncharacters: U+FDD0 to U+FDEF, and the last two of each
 * plane. */
static bool is_unit_text(struct bytes text)
{
    for (size_t at = 0, len; at < text.len; at += len) {
        const uint8_t *p = text.data + at;

        len = utf8_length(p, text.len - at);
        if (len == 0 ||
            (len == 3 && p[0] == 0xef && p[1] == 0xb7 && p[2] >= 0x90 &&
             p[2] <= 0xaf) ||
            (len >= 3 && (p[len - 3] & 0x0f) == 0x0f && p[len - 2] == 0xbf &&
             p[len - 1] >= 0xbe))
            return false;
    }
    return true;
}

/* A backslash hides the next byte, even if that ends the line. */
static void skip_unit_comment(struct unit_env_reader *r)
{
    for (; *r->at != '\0' && strchr("\r\n", *r->at) == NULL; r->at++) {
        const char *next;

        if (*r->at != '\\' || r->at[1] == '\0' || *++r->at != '\n')
            continue;
        next = r->at + 1 + strspn(r->at + 1, " \t");
        if (strchr("#;", *next) == NULL && next[strcspn(next, "=\r\n")] == '=')
            note_lost_line(r, next,
                           " by systemd before version 254, because the "
                           "comment above it ends in a backslash. Remove the "
                           "backslash.");
    }
}

/* Returns false if the quote is not closed. */
static bool read_quoted_part(struct unit_env_reader *r, struct buf *value)
{
    char quote = *r->at++;

    while (*r->at != '\0' && *r->at != quote) {
        bool is_escape = quote == '"' && *r->at == '\\';

        if (is_escape && *++r->at == '\0')
            break;
        if (is_escape && strchr("\"\\$`\n", *r->at) == NULL)
            buf_append(value, "\\", 1);
        if (!is_escape || *r->at != '\n')
            buf_append(value, r->at, 1);
        r->at++;
    }
    if (*r->at == '\0')
        return false;
    r->at++;
    return true;
}

/* Quotes are ordinary bytes here. Blanks at the end are dropped, unless they are escaped. */
static void read_bare_part(struct unit_env_reader *r, struct buf *value)
{
    size_t kept = value->len;

    for (; *r->at != '\0' && strchr("\r\n", *r->at) == NULL; r->at++) {
        bool is_escape = *r->at == '\\';

        if (is_escape && *++r->at == '\0') {
            kept = value->len;
            break;
        }
        if (strchr("\r\n", *r->at) == NULL)
            buf_append(value, r->at, 1);
        if (is_escape || strchr(" \t", *r->at) == NULL)
            kept = value->len;
    }
    value->len = kept;
}

static bool read_unit_value(struct unit_env_reader *r, struct buf *value)
{
    bool is_closed = true;

    for (r->at += strspn(r->at, " \t"); *r->at == '\'' || *r->at == '"';
         r->at += strspn(r->at, " \t"))
        is_closed = read_quoted_part(r, value);
    read_bare_part(r, value);
    return is_closed;
}

static void note_invalid_name(const struct unit_env_reader *r, const char *line)
{
    size_t mark = strlen(UNIT_BYTE_ORDER_MARK);

    if (strncmp(line, "export", strlen("export")) == 0)
        note_lost_line(r, line,
                       " by systemd, because it begins with \"export\". "
                       "Remove that word from every line.");
    else if (strncmp(line, UNIT_BYTE_ORDER_MARK, mark) != 0)
        note_lost_line(r, line,
                       ", because it does not have the form NAME=value.");
    else if (strchr("#;", line[mark]) == NULL)
        note_lost_line(r, line,
                       " by systemd, because it begins with a byte order "
                       "mark. Save the file without one.");
}

static void read_unit_assignment(struct unit_env_reader *r,
                                 struct env_list *list)
{
    const char *line = r->at;
    /* The first byte belongs to the name, even if it is "=". */
    size_t len = 1 + strcspn(line + 1, "=\r\n");
    struct buf value = {0};
    bool is_closed;
    char *name;

    r->at += len;
    if (*r->at != '=')
        return;
    r->at++;
    while (isblank((unsigned char)line[len - 1]))
        len--;
    name = mem_printf("%.*s", (int)len, line);
    is_closed = read_unit_value(r, &value);
    if (r->err == 0 && (!is_unit_text(bytes_of_string(name)) ||
                        !is_unit_text(bytes_of(value.data, value.len))))
        r->err = err_set(r->mistake, ERR_INVALID,
                         "Line %zu is not valid UTF-8, " UNIT_WHOLE_FILE,
                         unit_env_line(r, line));
    if (!is_closed && r->mistake->text[0] == '\0')
        (void)err_set(r->mistake, ERR_INVALID,
                      "Line %zu has an open quote, so the rest of the file "
                      "is part of its value.",
                      unit_env_line(r, line));
    buf_append(&value, "", 1);
    if (isdigit((unsigned char)name[0]) || strspn(name, UNIT_NAME_CHARS) < len)
        note_invalid_name(r, line);
    else
        env_list_set(list, name, (const char *)value.data);
    buf_close(&value);
    free(name);
}

int env_file_parse_systemd(struct bytes text, struct env_list *list,
                           struct errmsg *mistake)
{
    char *copy = mem_zalloc(text.len + 1);
    struct unit_env_reader r = {.text = copy, .at = copy, .mistake = mistake};

    mistake->text[0] = '\0';
    if (text.len > 0)
        memcpy(copy, text.data, text.len);
    if (strlen(copy) < text.len)
        r.err = err_set(mistake, ERR_INVALID,
                        "Line %zu has a NUL byte, " UNIT_WHOLE_FILE,
                        unit_env_line(&r, copy + strlen(copy)));
    while (*(r.at += strspn(r.at, " \t\r\n")) != '\0')
        if (*r.at == '#' || *r.at == ';')
            skip_unit_comment(&r);
        else
            read_unit_assignment(&r, list);
    free(copy);
    return r.err;
}

void env_file_end_comment(struct buf *out)
{
    size_t start;

    if (out->len < 2 || memcmp(out->data + out->len - 2, "\\\n", 2) != 0)
        return;
    start = out->len - 2;
    while (start > 0 && out->data[start - 1] != '\n')
        start--;
    while (isblank(out->data[start]))
        start++;
    if (out->data[start] == '#' || out->data[start] == ';')
        buf_append(out, "\n", 1);
}
