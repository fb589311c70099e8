/* Converts JSON values to request messages, and response messages to JSON
 * items. */
#include "json_stream.h"

#include "chorad/base/budget.h"
#include "chorad/base/json_string.h"

#include <string.h>

/* An empty input buffer with a larger capacity is freed. */
#define KEPT_BYTES ((size_t)4 * 1024)

static const ProtobufCMethodDescriptor *types_of(
    const struct json_stream *stream)
{
    return gateway_path_method(stream->path);
}

/* ---- responses ---- */

static void end_output(struct json_stream *stream)
{
    if (!stream->over)
        stream->output->end(stream);
    stream->over = true;
}

static void refuse_stream(struct json_stream *stream, int code,
                          struct bytes text)
{
    stream->shut = true;
    if (!stream->over)
        stream->output->refuse(stream, code, text);
    stream->over = true;
}

static void abort_stream(struct json_stream *stream)
{
    stream->over = true;
    stream->output->abort(stream);
}

static void fail_stream(struct json_stream *stream, int code, struct bytes text)
{
    struct buf json = {0};

    if (stream->in_item) {
        abort_stream(stream);
        return;
    }
    if (stream->path->kind == PATH_UNARY) {
        refuse_stream(stream, code, text);
        return;
    }
    status_print_item(&json, code, text);
    stream->output->item(stream, code, bytes_of(json.data, json.len));
    buf_close(&json);
    end_output(stream);
}

/* Fails a stream whose buffered input exceeds body_max. A JSON value must be
 * buffered whole before it can be passed to the method. */
static void refuse_length(struct json_stream *stream)
{
    static const char why[] = "grpc: received message larger than max";

    json_stream_close(stream);
    stream->shut = true;
    fail_stream(stream, GRPC_RESOURCE_EXHAUSTED,
                bytes_of(why, sizeof(why) - 1));
}

/* Charges the input buffer to the memory budget. Returns false if the buffer
 * has grown and the budget is exceeded. */
static bool charge_buffers(struct json_stream *stream)
{
    struct budget_account *account = stream->metadata.account;
    size_t bytes = stream->in.len;
    size_t before = stream->charged;

    if (account == NULL || bytes == before)
        return true;
    budget_charge(account, BUDGET_WAITING, &stream->charged, bytes);
    return bytes < before || !budget_is_exceeded(account, BUDGET_WAITING);
}

static void refuse_overload(struct json_stream *stream)
{
    const char *why = err_text(ERR_TOO_MANY_REQUESTS);

    shard_count_refusal(stream->shard);
    json_stream_close(stream);
    stream->shut = true;
    fail_stream(stream, err_grpc_status(ERR_TOO_MANY_REQUESTS),
                bytes_of(why, strlen(why)));
}

static void fail_malformed(struct json_stream *stream)
{
    const char *why = err_text(ERR_MALFORMED);

    rpc_local_cancel(stream->call);
    stream->call = NULL;
    fail_stream(stream, GRPC_INTERNAL, bytes_of(why, strlen(why)));
}

/* The response of a unary method is not wrapped in {"result":...}. */
static bool is_wrapped(const struct json_stream *stream)
{
    return stream->path->kind != PATH_UNARY;
}

static void begin_item(const struct json_stream *stream, struct buf *json)
{
    if (is_wrapped(stream))
        buf_append(json, "{\"result\":", 10);
}

static void send_json(struct json_stream *stream, struct buf *json, bool last)
{
    stream->has_responded = true;
    if (is_wrapped(stream)) {
        if (last)
            buf_append(json, "}", 1);
        json_escape_html(json, 0);
    }
    if (last)
        stream->output->item(stream, 0, bytes_of(json->data, json->len));
    else
        stream->output->part(stream, bytes_of(json->data, json->len));
}

/* Converts and sends one part of a long response. */
static void send_item_part(struct json_stream *stream, struct bytes part,
                           bool last)
{
    struct buf json = {0};

    if (!stream->in_item) {
        begin_item(stream, &json);
        protojson_begin(&stream->writer, types_of(stream)->output, &json);
        stream->in_item = true;
    }
    if (protojson_write(&stream->writer, part, &json) < 0 ||
        (last && protojson_end(&stream->writer, &json) < 0)) {
        fail_malformed(stream);
    } else {
        if (last)
            protojson_close(&stream->writer);
        stream->in_item = !last;
        send_json(stream, &json, last);
    }
    buf_close(&json);
}

static void on_stream_part(void *user, struct bytes part)
{
    send_item_part(user, part, false);
}

static void on_stream_message(void *user, struct bytes message)
{
    struct json_stream *stream = user;
    struct buf json = {0};

    if (stream->in_item) {
        send_item_part(stream, message, true);
        return;
    }
    begin_item(stream, &json);
    if (protojson_from_wire(types_of(stream)->output, message, &json) < 0)
        fail_malformed(stream);
    else
        send_json(stream, &json, true);
    buf_close(&json);
}

/* A stream that has begun its response ends with an error item, as in etcd. */
static bool is_redirected(const struct json_stream *stream, int err)
{
    return stream->metadata.is_redirectable && !stream->has_responded &&
           redirect_is_due(stream->path, err);
}

static void on_stream_end(void *user, int code, const char *text)
{
    struct json_stream *stream = user;
    int err = rpc_local_error(stream->call);

    stream->call = NULL;
    stream->shut = true;
    if (stream->over)
        return;
    if (code == GRPC_OK)
        end_output(stream);
    else if (is_redirected(stream, err))
        abort_stream(stream);
    else
        fail_stream(stream, code, bytes_of(text, strlen(text)));
}

/* ---- requests ---- */

static void on_stream_ready(void *user);

static size_t stream_backlog(void *user)
{
    const struct json_stream *stream = user;

    return stream->output->backlog(stream);
}

static const struct rpc_local_handler stream_call_handler = {
    .on_message = on_stream_message,
    .on_part = on_stream_part,
    .on_ready = on_stream_ready,
    .backlog = stream_backlog,
    .on_end = on_stream_end,
};

static void open_call(struct json_stream *stream)
{
    stream->call = rpc_local_open(stream->gateway->server, stream->shard,
                                  stream->path->method, &stream->metadata,
                                  &stream_call_handler, stream);
    if (stream->call == NULL)
        refuse_stream(stream, GRPC_UNIMPLEMENTED, (struct bytes){0});
}

/* Handles a value that is not a valid request. As in etcd, a bidirectional
 * stream is only half-closed, so its earlier requests, such as a watch,
 * continue. Other calls fail. */
static void stop_reading(struct json_stream *stream, struct bytes why)
{
    stream->shut = true;
    if (stream->path->kind != PATH_BIDI)
        refuse_stream(stream, GRPC_INVALID_ARGUMENT, why);
    else if (stream->call != NULL)
        rpc_local_half_close(stream->call);
}

static void send_value(struct json_stream *stream, struct bytes json)
{
    struct buf wire = {0};
    struct buf error = {0};

    if (protojson_to_wire(types_of(stream)->input, json, &wire, &error) < 0) {
        stop_reading(stream, bytes_of(error.data, error.len));
    } else {
        if (stream->path->kind != PATH_BIDI) {
            stream->shut = true;
            open_call(stream);
        }
        if (stream->call != NULL)
            stream->full =
                !rpc_local_send(stream->call, bytes_of(wire.data, wire.len));
    }
    buf_close(&wire);
    buf_close(&error);
}

static void forget_input(struct json_stream *stream)
{
    buf_close(&stream->in);
    (void)charge_buffers(stream);
    stream->begin = stream->scanned = 0;
}

/* Discards consumed input only once it is over half of the buffer. Otherwise
 * the whole backlog would be moved each time that the service accepts a few
 * values. */
static void drop_values(struct json_stream *stream)
{
    struct buf *in = &stream->in;

    if (stream->begin <= in->len / 2)
        return;
    in->len -= stream->begin;
    memmove(in->data, in->data + stream->begin, in->len);
    stream->scanned -= stream->begin;
    stream->begin = 0;
    if (in->len == 0 && in->cap > KEPT_BYTES)
        buf_close(in);
}

/* Passes each complete JSON value to the method. An incomplete one stays
 * buffered. */
static void read_values(struct json_stream *stream)
{
    const struct buf *in = &stream->in;
    enum protojson_found found = PROTOJSON_VALUE;
    struct errmsg msg = {""};

    while (found == PROTOJSON_VALUE && !stream->shut && !stream->full &&
           stream->scanned < in->len) {
        size_t used = 0;

        found = protojson_scan(
            &stream->scan,
            bytes_of(in->data + stream->scanned, in->len - stream->scanned),
            &used, &msg);
        stream->scanned += used;
        if (found == PROTOJSON_BAD) {
            stop_reading(stream, bytes_of(msg.text, strlen(msg.text)));
        } else if (found == PROTOJSON_VALUE) {
            send_value(stream, bytes_of(in->data + stream->begin,
                                        stream->scanned - stream->begin));
            stream->begin = stream->scanned;
        }
    }
    drop_values(stream);
}

static void finish_input(struct json_stream *stream)
{
    struct errmsg msg = {""};

    switch (protojson_scan_end(&stream->scan, &msg)) {
    case PROTOJSON_VALUE:
        send_value(stream, bytes_of(stream->in.data + stream->begin,
                                    stream->in.len - stream->begin));
        break;
    case PROTOJSON_MORE:
        if (stream->path->kind != PATH_BIDI)
            send_value(stream, bytes_of("{}", 2));
        break;
    case PROTOJSON_BAD:
        stop_reading(stream, bytes_of(msg.text, strlen(msg.text)));
        break;
    }
    if (!stream->shut && stream->call != NULL)
        rpc_local_half_close(stream->call);
    stream->shut = true;
}

static void go_on_reading(struct json_stream *stream)
{
    read_values(stream);
    if (stream->shut)
        forget_input(stream);
    else if (stream->in.len - stream->begin > stream->gateway->body_max)
        refuse_length(stream);
    else if (!charge_buffers(stream))
        refuse_overload(stream);
    else if (stream->ended && !stream->full)
        finish_input(stream);
}

static void on_stream_ready(void *user)
{
    struct json_stream *stream = user;

    stream->full = false;
    go_on_reading(stream);
    if (!stream->full)
        stream->output->hold(stream, false);
}

void json_stream_input(struct json_stream *stream, struct bytes part)
{
    if (stream->shut)
        return;
    buf_append(&stream->in, part.data, part.len);
    go_on_reading(stream);
    if (stream->full && !stream->shut)
        stream->output->hold(stream, true);
}

void json_stream_input_end(struct json_stream *stream)
{
    stream->ended = true;
    if (!stream->shut && !stream->full)
        go_on_reading(stream);
}

/* ---- lifecycle ---- */

void json_stream_open(struct json_stream *stream)
{
    if (stream->path->kind == PATH_BIDI)
        open_call(stream);
}

void json_stream_pause(struct json_stream *stream)
{
    if (stream->call != NULL)
        rpc_local_pause(stream->call);
}

void json_stream_resume(struct json_stream *stream)
{
    if (stream->call != NULL)
        rpc_local_resume(stream->call);
}

void json_stream_close(struct json_stream *stream)
{
    if (stream->call != NULL)
        rpc_local_cancel(stream->call);
    stream->call = NULL;
    protojson_close(&stream->writer);
    forget_input(stream);
}
