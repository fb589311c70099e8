/* Reads a message as a sequence of lines and data, and reports its events. */
#include "internal.h"

#include <stdlib.h>

/* A buffer larger than this is not kept for the next line or message, because
 * many connections may wait a long time for more input. */
#define TEXT_KEPT ((size_t)1024)

void http1_reader_init(struct http1_reader *r, enum http1_type type,
                       const struct http1_events *events, void *arg)
{
    *r = (struct http1_reader){.type = type, .events = events, .arg = arg};
    http1_parser_reset(r);
}

static void free_head(struct http1_reader *r)
{
    buf_close(&r->text);
    free(r->fields);
    r->fields = NULL;
    r->fields_cap = 0;
}

void http1_reader_close(struct http1_reader *r)
{
    free_head(r);
    buf_close(&r->line);
    free(r->parser);
    r->parser = NULL;
}

void http1_next(struct http1_reader *r)
{
    if (r->text.cap > TEXT_KEPT)
        free_head(r);
    r->text.len = 0;
    r->fields_n = 0;
    r->lines_len = 0;
    r->part = HTTP1_START;
    r->begun = false;
    r->whole = false;
    http1_parser_reset(r);
}

static int end_head(struct http1_reader *r)
{
    /* A 1xx response, such as "100 Continue", precedes the final response. */
    if (r->type == HTTP1_RESPONSE && r->status < 200) {
        http1_next(r);
        return 0;
    }
    if (r->type == HTTP1_REQUEST)
        r->fault = http1_head_fault(r);
    return r->fault != NULL ? ERR_MALFORMED : r->events->head(r->arg);
}

static int end_message(struct http1_reader *r)
{
    r->whole = true;
    return r->events->whole(r->arg);
}

static int read_line(struct http1_reader *r, struct bytes in, size_t *used)
{
    enum http1_part part = r->part;

    r->fault = http1_line_read(r, in, used);
    if (r->fault == NULL && r->line_state == HTTP1_LINE_COMPLETE)
        r->fault = http1_line_parse(r);
    if (r->fault != NULL)
        return ERR_MALFORMED;
    if (r->line_state != HTTP1_LINE_COMPLETE)
        return 0;
    if (r->line.cap > TEXT_KEPT)
        buf_close(&r->line);
    r->line.len = 0;
    r->line_state = HTTP1_LINE_OPEN;
    if (part == HTTP1_START || part == r->part)
        return 0;
    r->lines_len = 0;
    return part == HTTP1_FIELDS ? end_head(r) : 0;
}

static int read_data(struct http1_reader *r, struct bytes in, size_t *used)
{
    if (in.len > r->left)
        in.len = (size_t)r->left;
    if (!http1_parser_feed(r, in)) {
        r->fault = &http1_malformed;
        return ERR_MALFORMED;
    }
    *used += in.len;
    if (r->left != UINT64_MAX)
        r->left -= in.len;
    if (r->chunked && r->left == 0)
        r->part = HTTP1_CHUNK_END;
    return r->events->body(r->arg, in);
}

int http1_read(struct http1_reader *r, struct bytes in, size_t *used)
{
    int err = 0;

    *used = 0;
    r->paused = false;
    while (err == 0 && *used < in.len && !r->paused) {
        struct bytes rest = bytes_of(in.data + *used, in.len - *used);

        /* Stop here, so that the next message is left for a later call. */
        if (r->part == HTTP1_END) {
            *used += 1;
            return end_message(r);
        }
        err = r->part == HTTP1_DATA ? read_data(r, rest, used)
                                    : read_line(r, rest, used);
        if (r->part == HTTP1_END)
            *used -= 1;
    }
    return err;
}

/* Only a response may be delimited by the end of the connection (RFC 9112,
 * 6.3). The library ends a request without a length after its head. */
void http1_read_end(struct http1_reader *r)
{
    if (r->part != HTTP1_DATA || r->left != UINT64_MAX)
        return;
    r->part = HTTP1_END;
    (void)end_message(r);
}
