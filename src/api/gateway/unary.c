/* Serves unary methods: the request body and the response body are one message
 * each.
 *
 *     on_head: take body -> on_request: call -> on_message: response
 *                                            `-> on_part*, on_message: in parts
 */
#include "internal.h"

#include <stdlib.h>
#include <string.h>

struct unary {
    struct http_exchange *x;
    const struct gateway_path *path;
    struct rpc_metadata metadata;
    struct rpc_local *call; /* NULL: not started, or finished */
    struct buf body;
    struct protojson_writer writer;
    bool begun; /* a response in parts has begun */
    bool done;
};

static const ProtobufCMessageDescriptor *output_of(const struct unary *unary)
{
    return gateway_path_method(unary->path)->output;
}

/* ---- the response ---- */

static void cancel_unary(struct unary *unary)
{
    if (unary->call != NULL)
        rpc_local_cancel(unary->call);
    unary->call = NULL;
}

static void fail_unary(struct unary *unary, int code, const char *text)
{
    unary->done = true;
    cancel_unary(unary);
    /* Abort a response that has begun, or the client would take it as
     * complete. */
    if (unary->begun)
        http_abort(unary->x);
    else
        gateway_respond_error(unary->x, FAILED_METHOD, code,
                              bytes_of(text, strlen(text)));
}

static void on_unary_part(void *user, struct bytes part)
{
    struct unary *unary = user;
    struct buf json = {0};

    if (!unary->begun) {
        unary->begun = true;
        response_begin(unary->x, 200, RESPONSE_FROM_METHOD);
        protojson_begin(&unary->writer, output_of(unary), &json);
    }
    if (protojson_write(&unary->writer, part, &json) < 0)
        fail_unary(unary, GRPC_INTERNAL, "");
    else
        http_send(unary->x, bytes_of(json.data, json.len));
    buf_close(&json);
    if (unary->call != NULL && http_queued(unary->x) >= HTTP_LOW_BYTES)
        rpc_local_pause(unary->call);
}

static void end_parts(struct unary *unary, struct bytes last)
{
    struct buf json = {0};

    if (protojson_write(&unary->writer, last, &json) < 0 ||
        protojson_end(&unary->writer, &json) < 0) {
        fail_unary(unary, GRPC_INTERNAL, "");
    } else {
        unary->done = true;
        http_send(unary->x, bytes_of(json.data, json.len));
        http_end(unary->x);
    }
    buf_close(&json);
}

static void on_unary_message(void *user, struct bytes message)
{
    struct unary *unary = user;
    struct buf json = {0};

    if (unary->begun) {
        end_parts(unary, message);
        return;
    }
    if (protojson_from_wire(output_of(unary), message, &json) < 0) {
        fail_unary(unary, GRPC_INTERNAL, err_text(ERR_MALFORMED));
    } else {
        unary->done = true;
        gateway_respond_json(unary->x, bytes_of(json.data, json.len));
    }
    buf_close(&json);
}

static void on_unary_end(void *user, int code, const char *text)
{
    struct unary *unary = user;
    int err = rpc_local_error(unary->call);

    unary->call = NULL;
    if (unary->done)
        return;
    if (unary->metadata.is_redirectable && redirect_is_due(unary->path, err))
        http_abort(unary->x);
    else
        fail_unary(unary, code, text);
}

static const struct rpc_local_handler unary_call_handler = {
    .on_message = on_unary_message,
    .on_part = on_unary_part,
    .on_end = on_unary_end,
};

/* ---- the request ----------------------------------------------------- */

static void begin_unary(struct http_exchange *x)
{
    struct unary *unary = mem_zalloc(sizeof(*unary));
    struct buf error = {0};
    int code;

    unary->x = x;
    unary->path = head_path(x);
    http_set_user(x, unary);
    if (head_metadata(x, &unary->metadata, &code, &error))
        http_take_body(x, gateway_of(x)->body_max);
    else
        gateway_respond_error(x, FAILED_HEAD, code,
                              bytes_of(error.data, error.len));
    buf_close(&error);
}

static void add_unary_body(struct http_exchange *x, struct bytes part)
{
    struct unary *unary = http_user(x);

    buf_append(&unary->body, part.data, part.len);
}

static void call_unary(struct unary *unary, struct bytes message)
{
    struct http_exchange *x = unary->x;

    unary->metadata.is_redirectable =
        redirect_is_possible(gateway_of(x), unary->path);
    unary->call = rpc_local_open(gateway_of(x)->server, http_shard(x),
                                 unary->path->method, &unary->metadata,
                                 &unary_call_handler, unary);
    if (unary->call == NULL) {
        fail_unary(unary, GRPC_UNIMPLEMENTED, "");
        return;
    }
    (void)rpc_local_send(unary->call, message);
}

static void take_unary_request(struct http_exchange *x)
{
    struct unary *unary = http_user(x);
    struct buf wire = {0};
    struct buf error = {0};
    int err = protojson_body_to_wire(
        gateway_path_method(unary->path)->input,
        bytes_of(unary->body.data, unary->body.len), &wire, &error);

    /* Free the body now, because a call such as Lock may wait for a long
     * time. */
    buf_close(&unary->body);
    if (err < 0)
        gateway_respond_error(x, FAILED_BODY, GRPC_INVALID_ARGUMENT,
                              bytes_of(error.data, error.len));
    else
        call_unary(unary, bytes_of(wire.data, wire.len));
    buf_close(&wire);
    buf_close(&error);
}

static void resume_unary(struct http_exchange *x)
{
    struct unary *unary = http_user(x);

    if (unary->call != NULL)
        rpc_local_resume(unary->call);
}

static void close_unary(struct http_exchange *x)
{
    struct unary *unary = http_user(x);

    cancel_unary(unary);
    if (unary->begun)
        protojson_close(&unary->writer);
    buf_close(&unary->body);
    free(unary);
}

const struct http_handler unary_handler = {
    .on_head = begin_unary,
    .on_body = add_unary_body,
    .on_request = take_unary_request,
    .on_drained = resume_unary,
    .on_closed = close_unary,
};
