/* Sends a service's responses over the call's transport. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/err.h"

#include <stdio.h>

static void counted_out(struct call *call, size_t len)
{
    count(&call->pub.shard->bytes_out, len);
    call->load.pending.of[TOP_BYTES] += len;
}

/* ---- unary ----------------------------------------------------------- */

/* rpc_reply copies a response of up to this size, and passes a longer one to
 * the transport in its own buffer. */
#define REPLY_COPY_MAX ((size_t)1024)

/* Counts the response before it is sent, so that a client that has received it
 * finds it in the metrics. As in etcd's interceptor, an error also counts as a
 * sent message. */
static void begin_response(struct call *call, int code, const char *text)
{
    CHECK(!call->completed);
    call->completed = true;
    count(&call->slot->sent, 1);
    rpc_call_handled(call, code, text);
}

/* Ends the call. The transport owns the response from here on. */
static void end_response(struct call *call, int code, const char *text)
{
    call->transport->end(call, code, text);
    call->transport = &transport_gone;
    rpc_call_end(call);
}

/* This also runs if the client has disconnected: the handler must always be
 * able to respond, and the metrics count the call. */
static void fail_unary(struct call *call, int code, const char *text)
{
    begin_response(call, code, text);
    end_response(call, code, text);
}

static void fail_too_long(struct call *call, size_t len)
{
    char text[128];

    (void)snprintf(text, sizeof(text),
                   "grpc: trying to send message larger than max (%zu vs. %zu)",
                   len, RPC_MESSAGE_MAX);
    rpc_fail_text(&call->pub, GRPC_RESOURCE_EXHAUSTED, text);
}

/* Responds with the bytes of `taken`, followed by those of `source` if it is
 * not NULL. */
static void reply_taken(struct call *call, struct buf taken,
                        struct http2_source *source)
{
    size_t len = taken.len + (source != NULL ? source->left : 0);

    if (len > RPC_MESSAGE_MAX) {
        transport_gone.send_taken(call, taken, source);
        fail_too_long(call, len);
        return;
    }
    call->pub.response = bytes_of(taken.data, taken.len);
    call->pub.response_len = len;
    begin_response(call, GRPC_OK, NULL);
    counted_out(call, len);
    call->transport->send_taken(call, taken, source);
    end_response(call, GRPC_OK, NULL);
}

void rpc_reply(struct rpc_call *pub, struct buf *buf)
{
    struct buf taken = *buf;

    CHECK(pub->method->kind == RPC_UNARY);
    /* Empty `buf` first: it may be in the call's memory, which responding
     * frees. */
    *buf = (struct buf){0};
    if (taken.len <= REPLY_COPY_MAX) {
        rpc_reply_copy(pub, bytes_of(taken.data, taken.len));
        buf_close(&taken);
    } else {
        reply_taken(call_of(pub), taken, NULL);
    }
}

void rpc_reply_source(struct rpc_call *pub, struct buf *buf,
                      struct http2_source *source)
{
    struct buf taken = *buf;

    CHECK(pub->method->kind == RPC_UNARY);
    *buf = (struct buf){0};
    reply_taken(call_of(pub), taken, source);
}

void rpc_reply_copy(struct rpc_call *pub, struct bytes message)
{
    struct rpc_piece piece = {.bytes = message};
    struct call *call = call_of(pub);

    CHECK(pub->method->kind == RPC_UNARY);
    pub->response = message;
    pub->response_len = message.len;
    begin_response(call, GRPC_OK, NULL);
    counted_out(call, message.len);
    call->transport->send(call, &piece, 1, message.len);
    end_response(call, GRPC_OK, NULL);
}

void rpc_fail_text(struct rpc_call *pub, int grpc_code, const char *text)
{
    if (pub->method->kind == RPC_UNARY)
        fail_unary(call_of(pub), grpc_code, text);
    else
        rpc_finish_text(pub, grpc_code, text);
}

int rpc_status_of(const struct rpc_call *pub, int err)
{
    const struct rpc_config *config = &pub->shard->server->config;

    if (err == ERR_CORRUPT && config->repairs_damage != NULL &&
        config->repairs_damage(config->ctx))
        return err_grpc_status(ERR_AGAIN);
    return err_grpc_status(err);
}

void rpc_fail(struct rpc_call *pub, int err)
{
    if (pub->method->kind == RPC_UNARY) {
        call_of(pub)->err = err;
        rpc_fail_text(pub, rpc_status_of(pub, err), err_text(err));
    } else {
        rpc_finish(pub, err);
    }
}

/* ---- stream messages ------------------------------------------------- */

void rpc_send(struct rpc_call *pub, const struct rpc_piece *pieces, size_t n)
{
    struct call *call = call_of(pub);
    size_t len = 0;

    CHECK(pub->method->kind != RPC_UNARY);
    if (!stream_is_open(call))
        return;
    for (size_t i = 0; i < n; i++)
        len += pieces[i].bytes.len;
    if (len > RPC_MESSAGE_MAX) {
        fail_too_long(call, len);
        return;
    }
    count(&call->slot->sent, 1);
    counted_out(call, len);
    call_load_flush(call);
    call->transport->send(call, pieces, n, len);
}

void rpc_send_source(struct rpc_call *pub, struct buf *buf,
                     struct http2_source *source)
{
    struct call *call = call_of(pub);
    struct buf taken = *buf;
    size_t len = taken.len + source->left;

    CHECK(pub->method->kind != RPC_UNARY);
    *buf = (struct buf){0};
    if (len > RPC_MESSAGE_MAX)
        fail_too_long(call, len);
    if (!stream_is_open(call)) {
        transport_gone.send_taken(call, taken, source);
        return;
    }
    count(&call->slot->sent, 1);
    counted_out(call, len);
    call_load_flush(call);
    call->transport->send_taken(call, taken, source);
}

void rpc_send_copy(struct rpc_call *pub, struct bytes message)
{
    struct rpc_piece piece = {.bytes = message};

    rpc_send(pub, &piece, 1);
}
