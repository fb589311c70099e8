/* Parses HTTP/1.1 messages with http_parser and keeps the parts that callers
 * need. */
#include "chorad/http1.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* A text buffer larger than this is not kept for the next message. */
#define TEXT_KEPT ((size_t)1024)

static struct http1_reader *reader_of(const http_parser *parser)
{
    return parser->data;
}

static const char *text_at(const struct http1_reader *r, size_t at)
{
    return (const char *)r->text.data + at;
}

/* ---- storing the head ------------------------------------------------ */

/* Terminates the previous string in `text`, and starts the next. A request's
 * target is always the first string. */
static void begin_text(struct http1_reader *r, int part)
{
    if (r->part != HTTP1_NOTHING)
        buf_append(&r->text, "", 1);
    r->part = part;
}

static int keep_text(struct http1_reader *r, const char *data, size_t len)
{
    /* The limit applies to the total, because many short fields use as much
     * memory as one long one. */
    if (r->text.len + len > HTTP1_HEAD_MAX) {
        r->too_long = true;
        return -1;
    }
    buf_append(&r->text, data, len);
    return 0;
}

/* Starts a field at its name. Its value offset stays 0 until a value
 * arrives. */
static int add_field(struct http1_reader *r)
{
    if (r->fields_n == HTTP1_FIELDS_MAX) {
        r->too_long = true;
        return -1;
    }
    r->fields = mem_grow(r->fields, &r->fields_cap, r->fields_n + 1,
                         sizeof(r->fields[0]));
    r->fields[r->fields_n++] =
        (struct http1_field){.name = (uint32_t)r->text.len};
    return 0;
}

/* ---- the parser's callbacks ---------------------------------------------- */

/* Pauses the parser so that http1_read can check the line ending. As built for
 * Debian, http_parser accepts any bytes in its place. */
static int pause_at_end(http_parser *parser, int of)
{
    reader_of(parser)->at_end = of;
    http_parser_pause(parser, 1);
    return 0;
}

static int on_message_begin(http_parser *parser)
{
    reader_of(parser)->begun = true;
    return 0;
}

static int on_url(http_parser *parser, const char *data, size_t len)
{
    struct http1_reader *r = reader_of(parser);

    if (r->part != HTTP1_TARGET)
        begin_text(r, HTTP1_TARGET);
    return keep_text(r, data, len);
}

static int on_name(http_parser *parser, const char *data, size_t len)
{
    struct http1_reader *r = reader_of(parser);

    /* Ignore the trailers of a chunked body. */
    if (r->head_done)
        return 0;
    if (r->part != HTTP1_NAME) {
        begin_text(r, HTTP1_NAME);
        if (add_field(r) < 0)
            return -1;
    }
    return keep_text(r, data, len);
}

static int on_value(http_parser *parser, const char *data, size_t len)
{
    struct http1_reader *r = reader_of(parser);

    if (r->head_done)
        return 0;
    if (r->part != HTTP1_VALUE) {
        begin_text(r, HTTP1_VALUE);
        r->fields[r->fields_n - 1].value = (uint32_t)r->text.len;
    }
    return keep_text(r, data, len);
}

static int on_headers_complete(http_parser *parser)
{
    struct http1_reader *r = reader_of(parser);

    begin_text(r, HTTP1_NOTHING);
    if (parser->type == HTTP_RESPONSE && parser->status_code < 200)
        return 0;
    if (parser->type == HTTP_REQUEST) {
        r->fault = http1_head_fault(r);
        if (r->fault != NULL)
            return -1;
    }
    r->head_done = true;
    r->keep_alive = http_should_keep_alive(parser) != 0;
    r->in_chunk_size = (parser->flags & F_CHUNKED) != 0;
    return pause_at_end(parser, HTTP1_HEAD);
}

static int on_chunk_size(http_parser *parser)
{
    reader_of(parser)->in_chunk_size = false;
    return pause_at_end(parser, HTTP1_CHUNK_SIZE);
}

static int on_chunk_end(http_parser *parser)
{
    bool is_last = (parser->flags & F_TRAILING) != 0;

    reader_of(parser)->in_chunk_size = !is_last;
    return pause_at_end(parser, is_last ? HTTP1_CHUNKS : HTTP1_CHUNK);
}

static int on_body_bytes(http_parser *parser, const char *data, size_t len)
{
    struct http1_reader *r = reader_of(parser);

    r->stopped = r->events->body(r->arg, bytes_of(data, len));
    return r->stopped ? -1 : 0;
}

static void forget_message(struct http1_reader *r)
{
    r->text.len = 0;
    r->fields_n = 0;
    r->part = HTTP1_NOTHING;
    r->too_long = false;
    r->begun = false;
    r->head_done = false;
    r->whole = false;
}

static int on_message_complete(http_parser *parser)
{
    struct http1_reader *r = reader_of(parser);

    /* A 1xx response, such as "100 Continue", precedes the final response. */
    if (parser->type == HTTP_RESPONSE && parser->status_code < 200) {
        forget_message(r);
        return 0;
    }
    r->whole = true;
    r->keep_alive = http_should_keep_alive(parser) != 0;
    /* Stop here, so that the next message's bytes are left for a later call. */
    http_parser_pause(parser, 1);
    r->stopped = r->events->whole(r->arg);
    return 0;
}

static const http_parser_settings settings = {
    .on_message_begin = on_message_begin,
    .on_url = on_url,
    .on_header_field = on_name,
    .on_header_value = on_value,
    .on_headers_complete = on_headers_complete,
    .on_chunk_header = on_chunk_size,
    .on_chunk_complete = on_chunk_end,
    .on_body = on_body_bytes,
    .on_message_complete = on_message_complete,
};

/* ---- reading ------------------------------------------------------------- */

void http1_reader_init(struct http1_reader *r, enum http_parser_type type,
                       const struct http1_events *events, void *arg)
{
    *r = (struct http1_reader){.events = events, .arg = arg};
    http_parser_init(&r->parser, type);
    r->parser.data = r;
}

void http1_reader_close(struct http1_reader *r)
{
    buf_close(&r->text);
    free(r->fields);
    r->fields = NULL;
}

/* Checks the line endings in the bytes parsed from `from` up to `at`. Returns
 * false if another parser could end a line elsewhere, for example at a bare
 * line feed within a chunk size line. */
static bool is_line_end(const struct http1_reader *r, struct bytes in,
                        size_t from, size_t at)
{
    const uint8_t *feed;

    switch (r->at_end) {
    case HTTP1_HEAD:
    case HTTP1_CHUNKS:
        /* The parser has inspected this byte, but not yet consumed it. */
        return in.data[at] == '\n';
    case HTTP1_CHUNK:
        return in.data[at - 1] == '\n' &&
               (at > 1 ? in.data[at - 2] : r->last) == '\r';
    case HTTP1_CHUNK_SIZE:
        feed = memchr(in.data + from, '\n', at - from);
        return feed == in.data + at - 1;
    default:
        return !r->in_chunk_size || at <= from ||
               memchr(in.data + from, '\n', at - from) == NULL;
    }
}

static int message_malformed(struct http1_reader *r, enum http_errno error)
{
    begin_text(r, HTTP1_NOTHING);
    if (r->fault == NULL && r->parser.type == HTTP_REQUEST)
        r->fault = http1_error_fault(r, error);
    return ERR_MALFORMED;
}

/* Parses until the input ends or the parser pauses. */
static int read_some(struct http1_reader *r, struct bytes in, size_t *used)
{
    size_t from = *used;
    /* After a pause at the end of the head, its final line feed is still
     * unread. */
    size_t line = from + (r->at_end == HTTP1_HEAD ? 1 : 0);
    enum http_errno error;

    r->at_end = HTTP1_GOES_ON;
    *used += http_parser_execute(&r->parser, &settings,
                                 (const char *)in.data + from, in.len - from);
    error = HTTP_PARSER_ERRNO(&r->parser);
    /* A callback's result takes precedence over the parser's error, which only
     * reports that a callback stopped it. */
    if (r->stopped)
        return r->stopped;
    if (error != HPE_OK && error != HPE_PAUSED)
        return message_malformed(r, error);
    if (!is_line_end(r, in, line, *used))
        return message_malformed(r, HPE_STRICT);
    if (r->at_end != HTTP1_GOES_ON)
        http_parser_pause(&r->parser, 0);
    if (r->at_end == HTTP1_HEAD)
        r->stopped = r->events->head(r->arg);
    return r->stopped;
}

int http1_read(struct http1_reader *r, struct bytes in, size_t *used)
{
    int err = 0;

    *used = 0;
    while (err == 0 && *used < in.len &&
           HTTP_PARSER_ERRNO(&r->parser) == HPE_OK)
        err = read_some(r, in, used);
    if (err != 0)
        return err;
    if (*used > 0)
        r->last = in.data[*used - 1];
    /* Clear a pause from a callback or from the end of a message. */
    if (HTTP_PARSER_ERRNO(&r->parser) == HPE_PAUSED)
        http_parser_pause(&r->parser, 0);
    return 0;
}

/* Only a response may be delimited by the end of the connection (RFC 9112,
 * 6.3). http_parser applies that rule. */
void http1_read_end(struct http1_reader *r)
{
    if (r->head_done && !r->whole && !r->stopped)
        (void)http_parser_execute(&r->parser, &settings, NULL, 0);
}

void http1_next(struct http1_reader *r)
{
    forget_message(r);
    /* Free large buffers, because many connections may wait a long time for
     * their next message. */
    if (r->text.cap <= TEXT_KEPT)
        return;
    buf_close(&r->text);
    free(r->fields);
    r->fields = NULL;
    r->fields_cap = 0;
}

/* ---- accessors ------------------------------------------------------- */

static bool is_field_named(const struct http1_reader *r, size_t i,
                           const char *name)
{
    return strcasecmp(text_at(r, r->fields[i].name), name) == 0;
}

const char *http1_value(const struct http1_reader *r, const char *name)
{
    for (size_t i = 0; i < r->fields_n; i++)
        if (is_field_named(r, i, name))
            return r->fields[i].value > 0 ? text_at(r, r->fields[i].value) : "";
    return "";
}

size_t http1_count(const struct http1_reader *r, const char *name)
{
    size_t n = 0;

    for (size_t i = 0; i < r->fields_n; i++)
        n += is_field_named(r, i, name);
    return n;
}

bool http1_has_body(const struct http1_reader *r)
{
    bool chunked = (r->parser.flags & F_CHUNKED) != 0;

    return chunked || (r->parser.content_length > 0 &&
                       r->parser.content_length != UINT64_MAX);
}
