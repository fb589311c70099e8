/* Passes each complete line to the library, and stores the method, the target
 * and the header fields. Some input that Go's server accepts and llhttp rejects
 * has no effect on where a message ends, so the library does not receive it. */
#include "internal.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

static const char *text_at(const struct http1_reader *r, size_t at)
{
    return (const char *)r->text.data + at;
}

/* Appends a string to `text`, and returns its offset. */
static uint32_t keep_text(struct http1_reader *r, const void *data, size_t len)
{
    uint32_t at = (uint32_t)r->text.len;

    buf_append(&r->text, data, len);
    buf_append(&r->text, "", 1);
    return at;
}

/* Returns the current line as a string, until the line changes. */
static const char *line_string(struct http1_reader *r)
{
    *buf_reserve(&r->line, 1) = '\0';
    return (const char *)r->line.data;
}

static void trim_line(struct http1_reader *r)
{
    while (r->line.len > 0 && http1_is_blank(r->line.data[r->line.len - 1]))
        r->line.len--;
}

static const struct http1_fault *feed_line(struct http1_reader *r)
{
    uint8_t *end = buf_reserve(&r->line, 2);

    end[0] = '\r';
    end[1] = '\n';
    if (!http1_parser_feed(r, bytes_of(r->line.data, r->line.len + 2)))
        return http1_syntax_fault(r);
    return NULL;
}

/* ---- the kinds of lines -------------------------------------------------- */

static const struct http1_fault *parse_request_line(struct http1_reader *r)
{
    const char *line = line_string(r);
    size_t method_len = strcspn(line, " ");
    const char *target = line + method_len + strspn(line + method_len, " ");
    size_t target_len = strcspn(target, " \t");
    const char *version =
        target + target_len + strspn(target + target_len, " ");

    /* The library also accepts other protocols, such as RTSP. */
    if (!http1_is_request(r) || strncmp(version, "HTTP/", 5) != 0)
        return &http1_malformed;
    (void)keep_text(r, line, method_len);
    (void)keep_text(r, target, target_len);
    /* curl sends the UTF-8 of a query as it is, and llhttp accepts only
     * ASCII. */
    for (size_t i = (size_t)(target - line); line + i < version; i++)
        if (r->line.data[i] >= 0x80)
            r->line.data[i] = '_';
    return feed_line(r);
}

static const struct http1_fault *parse_start_line(struct http1_reader *r)
{
    const struct http1_fault *fault;

    /* Empty lines may precede a message (RFC 9112, 2.2). */
    if (r->line.len == 0)
        return NULL;
    fault = r->type == HTTP1_REQUEST ? parse_request_line(r) : feed_line(r);
    if (fault == NULL)
        r->part = HTTP1_FIELDS;
    return fault;
}

bool http1_is_token_char(uint8_t c)
{
    return isalnum(c) || (c != 0 && strchr("!#$%&'*+-.^_`|~", c) != NULL);
}

/* As in Go, the name is a token, but may also have spaces. */
static bool is_trailer_name(const char *name, size_t len)
{
    for (size_t i = 0; i < len; i++)
        if (!http1_is_token_char((uint8_t)name[i]) && name[i] != ' ')
            return false;
    return len > 0;
}

static const struct http1_fault *parse_field(struct http1_reader *r)
{
    const char *line, *value;
    size_t name_len;

    trim_line(r);
    line = line_string(r);
    name_len = strcspn(line, ":");
    if (line[name_len] != ':' || http1_is_blank((uint8_t)line[0]))
        return &http1_malformed;
    /* Trailers are ignored. llhttp would reject a Content-Length among them. */
    if (r->part == HTTP1_TRAILERS)
        return is_trailer_name(line, name_len) ? NULL : &http1_malformed;
    /* RFC 9112, 5.1. */
    if (memchr(line, ' ', name_len) != NULL)
        return &http1_bad_name;
    if (r->fields_n == HTTP1_FIELDS_MAX)
        return &http1_too_long;
    value = line + name_len + 1;
    value += strspn(value, " \t");
    r->fields = mem_grow(r->fields, &r->fields_cap, r->fields_n + 1,
                         sizeof(r->fields[0]));
    r->fields[r->fields_n].name = keep_text(r, line, name_len);
    r->fields[r->fields_n++].value = keep_text(r, value, strlen(value));
    return feed_line(r);
}

/* Ignores the chunk's extensions, and white space after its size. */
static const struct http1_fault *parse_chunk_size(struct http1_reader *r)
{
    r->line.len = strcspn(line_string(r), ";");
    trim_line(r);
    /* http_parser reads each byte above 127 as the digit 0. */
    if (strspn(line_string(r), "0123456789abcdefABCDEF") != r->line.len)
        return &http1_malformed;
    return feed_line(r);
}

const struct http1_fault *http1_line_parse(struct http1_reader *r)
{
    if (r->part == HTTP1_START)
        return parse_start_line(r);
    if (r->part == HTTP1_CHUNK_SIZE)
        return parse_chunk_size(r);
    return r->line.len > 0 ? parse_field(r) : feed_line(r);
}

/* ---- accessors ----------------------------------------------------------- */

const char *http1_method(const struct http1_reader *r)
{
    return r->text.len > 0 ? text_at(r, 0) : "";
}

const char *http1_target(const struct http1_reader *r)
{
    const char *path =
        r->text.len > 0 ? text_at(r, strlen(text_at(r, 0)) + 1) : "";
    const char *authority;

    if (path[0] == '/')
        return path;
    authority = strstr(path, "://");
    if (authority == NULL)
        return path;
    path = authority + 3;
    path += strcspn(path, "/?");
    return path[0] == '\0' ? "/" : path;
}

static bool is_field_named(const struct http1_reader *r, size_t i,
                           const char *name)
{
    return strcasecmp(text_at(r, r->fields[i].name), name) == 0;
}

const char *http1_value(const struct http1_reader *r, const char *name)
{
    for (size_t i = 0; i < r->fields_n; i++)
        if (is_field_named(r, i, name))
            return text_at(r, r->fields[i].value);
    return "";
}

size_t http1_count(const struct http1_reader *r, const char *name)
{
    size_t n = 0;

    for (size_t i = 0; i < r->fields_n; i++)
        n += is_field_named(r, i, name);
    return n;
}
