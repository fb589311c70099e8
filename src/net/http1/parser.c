/* Calls llhttp, and records in the reader what the library has decided. */
#include "internal.h"

#ifdef CHORAD_HTTP_PARSER
#include "http_parser_compat.h"
#else
#include <llhttp.h>
#endif

struct http1_parser {
    llhttp_t library;
};

/* Copies the results, because the library resets them after a message. */
static int on_headers_complete(llhttp_t *parser)
{
    struct http1_reader *r = parser->data;
    bool has_length = (parser->flags & F_CONTENT_LENGTH) != 0;

    /* This is Go's limit. It also keeps UINT64_MAX free for `left`. */
    if (has_length && parser->content_length > INT64_MAX)
        return -1;
    r->major = parser->http_major;
    r->minor = parser->http_minor;
    r->status = parser->status_code;
    r->chunked = (parser->flags & F_CHUNKED) != 0;
    r->has_body = r->chunked || (has_length && parser->content_length > 0);
    r->upgrade = parser->upgrade != 0;
    r->keep_alive = llhttp_should_keep_alive(parser) != 0;
    r->left = has_length ? parser->content_length : UINT64_MAX;
    r->part = r->chunked ? HTTP1_CHUNK_SIZE : HTTP1_DATA;
    return 0;
}

static int on_chunk_header(llhttp_t *parser)
{
    struct http1_reader *r = parser->data;

    if (parser->content_length > INT64_MAX)
        return -1;
    r->left = parser->content_length;
    r->part = r->left > 0 ? HTTP1_DATA : HTTP1_TRAILERS;
    return 0;
}

static int on_chunk_complete(llhttp_t *parser)
{
    struct http1_reader *r = parser->data;

    r->part = HTTP1_CHUNK_SIZE;
    return 0;
}

static int on_message_complete(llhttp_t *parser)
{
    struct http1_reader *r = parser->data;

    r->part = HTTP1_END;
    return 0;
}

static const llhttp_settings_t parser_settings = {
    .on_headers_complete = on_headers_complete,
    .on_chunk_header = on_chunk_header,
    .on_chunk_complete = on_chunk_complete,
    .on_message_complete = on_message_complete,
};

void http1_parser_reset(struct http1_reader *r)
{
    llhttp_t *parser;

    if (r->parser == NULL)
        r->parser = mem_zalloc(sizeof(*r->parser));
    parser = &r->parser->library;
    llhttp_init(parser, r->type == HTTP1_REQUEST ? HTTP_REQUEST : HTTP_RESPONSE,
                &parser_settings);
    /* http1_head_fault checks the version, as Go's server does. */
    llhttp_set_lenient_version(parser, 1);
    parser->data = r;
}

bool http1_parser_feed(struct http1_reader *r, struct bytes in)
{
    /* After a complete request for an upgrade, llhttp reports a pause. */
    return llhttp_execute(&r->parser->library, (const char *)in.data, in.len) ==
               HPE_OK ||
           r->part == HTTP1_END;
}
