/* Serves streams over HTTP. The request body is a sequence of JSON values and
 * the response has one line for each item; both flow concurrently. */
#include "json_stream.h"

#include <stdlib.h>

struct lines {
    struct json_stream stream;
    struct http_exchange *x;
    bool begun; /* the response headers have been sent */
};

static struct lines *lines_of(struct json_stream *stream)
{
    return container_of(stream, struct lines, stream);
}

/* ---- the response ---- */

static void begin_lines(struct lines *lines, unsigned status,
                        enum response_fields fields)
{
    if (!lines->begun)
        response_begin(lines->x, status, fields);
    lines->begun = true;
}

static void put_line_part(struct json_stream *stream, struct bytes json)
{
    struct lines *lines = lines_of(stream);

    begin_lines(lines, 200, RESPONSE_FROM_METHOD);
    http_send(lines->x, json);
    if (http_queued(lines->x) >= HTTP_LOW_BYTES)
        json_stream_pause(stream);
}

static void put_line(struct json_stream *stream, int code, struct bytes json)
{
    struct buf line = {0};

    begin_lines(lines_of(stream), rpc_http_status(code),
                code == GRPC_OK ? RESPONSE_FROM_METHOD : RESPONSE_TYPE);
    buf_append(&line, json.data, json.len);
    buf_append(&line, "\n", 1);
    put_line_part(stream, bytes_of(line.data, line.len));
    buf_close(&line);
}

static void abort_lines(struct json_stream *stream)
{
    http_abort(lines_of(stream)->x);
}

static void refuse_lines(struct json_stream *stream, int code,
                         struct bytes text)
{
    gateway_respond_error(lines_of(stream)->x, FAILED_BODY, code, text);
}

static void end_lines(struct json_stream *stream)
{
    struct lines *lines = lines_of(stream);

    begin_lines(lines, 200, RESPONSE_BARE);
    http_end(lines->x);
}

static void hold_body(struct json_stream *stream, bool hold)
{
    if (hold)
        http_pause_body(lines_of(stream)->x);
    else
        http_resume_body(lines_of(stream)->x);
}

static size_t lines_backlog(const struct json_stream *stream)
{
    return http_backlog(container_of(stream, const struct lines, stream)->x);
}

static const struct json_output lines_output = {
    .item = put_line,
    .part = put_line_part,
    .abort = abort_lines,
    .refuse = refuse_lines,
    .end = end_lines,
    .hold = hold_body,
    .backlog = lines_backlog,
};

/* ---- the request ----------------------------------------------------- */

static void begin_lines_request(struct http_exchange *x)
{
    struct lines *lines = mem_zalloc(sizeof(*lines));
    struct json_stream *stream = &lines->stream;
    struct buf error = {0};
    int code;

    lines->x = x;
    stream->output = &lines_output;
    stream->path = head_path(x);
    stream->gateway = gateway_of(x);
    stream->shard = http_shard(x);
    http_set_user(x, lines);
    if (head_metadata(x, &stream->metadata, &code, &error)) {
        stream->metadata.is_redirectable =
            redirect_is_possible(stream->gateway, stream->path);
        http_take_body(x, HTTP_ENDLESS);
        json_stream_open(stream);
    } else {
        stream->shut = true;
        gateway_respond_error(x, FAILED_HEAD, code,
                              bytes_of(error.data, error.len));
    }
    buf_close(&error);
}

static void take_body(struct http_exchange *x, struct bytes part)
{
    struct lines *lines = http_user(x);

    json_stream_input(&lines->stream, part);
}

static void end_body(struct http_exchange *x)
{
    struct lines *lines = http_user(x);

    json_stream_input_end(&lines->stream);
}

static void resume_lines(struct http_exchange *x)
{
    struct lines *lines = http_user(x);

    json_stream_resume(&lines->stream);
}

static void close_lines(struct http_exchange *x)
{
    struct lines *lines = http_user(x);

    json_stream_close(&lines->stream);
    free(lines);
}

const struct http_handler lines_handler = {
    .on_head = begin_lines_request,
    .on_body = take_body,
    .on_request = end_body,
    .on_drained = resume_lines,
    .on_closed = close_lines,
};
