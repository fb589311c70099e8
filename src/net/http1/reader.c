/* Parses HTTP/1.1 messages with http_parser and keeps the parts that callers
 * need. */
#include "chorad/http1.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* More memory than that isn't kept for the next message. */
#define TEXT_KEPT ((size_t)1024)

static struct http1_reader *reader_of(const http_parser *parser)
{
    return parser->data;
}

static const char *text_at(const struct http1_reader *r, size_t at)
{
    return (const char *)r->text.data + at;
}

/* ---- what is kept -------------------------------------------------------- */

/* The target is always the first of the texts. */
static void begin_text(struct http1_reader *r, int part)
{
    if (r->part != HTTP1_NOTHING)
        buf_append(&r->text, "", 1);
    r->part = part;
}

static int keep_text(struct http1_reader *r, const char *data, size_t len)
{
    /* All parts together: many short fields are as much memory as one long one.
     */
    if (r->text.len + len > HTTP1_HEAD_MAX) {
        r->too_long = true;
        return -1;
    }
    buf_append(&r->text, data, len);
    return 0;
}

/* A name begins: the field has no value before one is seen. */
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

/* The library, as it is built for Debian, takes whatever stands where a line of
 * these should end: http1_read looks at it. */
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

    /* What follows a body in chunks is no part of the head. */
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

    /* "100 Continue": the answer is still to come. */
    if (parser->type == HTTP_RESPONSE && parser->status_code < 200) {
        forget_message(r);
        return 0;
    }
    r->whole = true;
    r->keep_alive = http_should_keep_alive(parser) != 0;
    /* So that it stops here: bytes of the next message belong to the next
     * round. */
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

/* Of what was read from `from` up to `at`: no line ends otherwise than others
 * would see it end. Bare line feeds in a chunk's size are such a place. */
static bool is_line_end(const struct http1_reader *r, struct bytes in,
                        size_t from, size_t at)
{
    const uint8_t *feed;

    switch (r->at_end) {
    case HTTP1_HEAD:
    case HTTP1_CHUNKS:
        /* Looked at, and not used yet. */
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

/* Up to the next end, or pause. */
static int read_some(struct http1_reader *r, struct bytes in, size_t *used)
{
    size_t from = *used;
    /* The head's last byte is still there. */
    size_t line = from + (r->at_end == HTTP1_HEAD ? 1 : 0);
    enum http_errno error;

    r->at_end = HTTP1_GOES_ON;
    *used += http_parser_execute(&r->parser, &settings,
                                 (const char *)in.data + from, in.len - from);
    error = HTTP_PARSER_ERRNO(&r->parser);
    /* What the event said counts for more than the parser's own error, which
     * only says that a callback has ended it. */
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
    /* An event has paused it, or it is whole. */
    if (HTTP_PARSER_ERRNO(&r->parser) == HPE_PAUSED)
        http_parser_pause(&r->parser, 0);
    return 0;
}

/* Only an answer may end so (RFC 9112, 6.3), and http_parser knows that. */
void http1_read_end(struct http1_reader *r)
{
    if (r->head_done && !r->whole && !r->stopped)
        (void)http_parser_execute(&r->parser, &settings, NULL, 0);
}

void http1_next(struct http1_reader *r)
{
    forget_message(r);
    /* Connections wait long for the next one, and there may be many. */
    if (r->text.cap <= TEXT_KEPT)
        return;
    buf_close(&r->text);
    free(r->fields);
    r->fields = NULL;
    r->fields_cap = 0;
}

/* ---- what has been read -------------------------------------------------- */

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
