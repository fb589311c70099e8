/* Splits a request body into gRPC messages: a flag, a length and the payload.
 *
 *   prefix --5 bytes--> body --complete--> delivered --> prefix
 *
 * A message that arrives in one piece is not buffered. Input that arrives while
 * a bidi stream's handler is not reading waits in a buffer, the backlog, and
 * the transport applies backpressure to the client until that is empty. */
#include "internal.h"

#include "chorad/base/err.h"

#include <stdio.h>
#include <string.h>

/* If a message arrives in pieces and is longer than this, its length is passed
 * to the transport's `expect`, which may reserve memory for it. */
#define EXPECT_BYTES (HTTP2_STREAM_WINDOW / 4)

/* ---- one message ----------------------------------------------------- */

static void fail_too_large(struct call *call, size_t len)
{
    char text[96];

    (void)snprintf(text, sizeof(text),
                   "grpc: received message larger than max (%zu vs. %u)", len,
                   call->pub.shard->server->config.max_recv_bytes);
    rpc_fail_text(&call->pub, GRPC_RESOURCE_EXHAUSTED, text);
}

/* Decompresses *message. On error, fails the call and returns false. */
static bool unpack_message(struct call *call, struct bytes *message,
                           struct arena *arena)
{
    uint32_t max = call->pub.shard->server->config.max_recv_bytes;
    char text[96];
    int err = inflate_message(*message, arena, max, message);

    if (err == 0)
        return true;
    (void)snprintf(text, sizeof(text),
                   "grpc: received message after decompression larger than "
                   "max %u",
                   max);
    if (err == ERR_TOOBIG)
        rpc_fail_text(&call->pub, GRPC_RESOURCE_EXHAUSTED, text);
    else
        rpc_fail_text(&call->pub, GRPC_INTERNAL,
                      "grpc: failed to decompress the received message");
    return false;
}

static void counted_in(struct call *call, size_t len)
{
    count(&call->slot->received, 1);
    count(&call->pub.shard->bytes_in, len);
    call->load.pending.of[TOP_REQUESTS]++;
    call->load.pending.of[TOP_BYTES] += len;
}

/* The request must live as long as the call, so it is copied unless it is
 * already in the call's buffer (`ours`). */
static void deliver_request(struct call *call, struct bytes message, bool ours)
{
    struct arena *arena = &call->pub.arena;

    if (call->in.compressed) {
        if (!unpack_message(call, &message, arena))
            return;
    } else if (!ours) {
        message =
            bytes_of(arena_dup(arena, message.data, message.len), message.len);
    }
    call->has_request = true;
    call->pub.request = message;
    counted_in(call, message.len);
    rpc_call_begin(call);
}

static void deliver_message(struct call *call, struct bytes message)
{
    struct arena arena = {0};

    if (!call->in.compressed || unpack_message(call, &message, &arena)) {
        counted_in(call, message.len);
        call->delivering = true;
        call->pub.method->on_message(&call->pub, message);
        call->delivering = false;
        call_load_flush(call);
    }
    arena_close(&arena);
}

/* Delivers a complete message. `ours` is true if it is in the call's own
 * buffer. */
static void deliver(struct call *call, struct bytes message, bool ours)
{
    call->transport->expect(call, 0);
    call->in.expected = false;
    call->in.prefix_n = 0;
    if (call->pub.method->kind == RPC_BIDI) {
        deliver_message(call, message);
        call->in.body.len = 0;
        if (call->in.body.cap > EXPECT_BYTES)
            buf_close(&call->in.body);
    } else if (!call->has_request) {
        deliver_request(call, message, ours);
    }
}

/* ---- parsing --------------------------------------------------------- */

/* True if the call accepts input now. It does not while its handler is inside
 * on_message, has paused, or already has its single request. */
static bool is_reading(const struct call *call)
{
    if (call->paused || call->delivering)
        return false;
    if (call->pub.method->kind == RPC_BIDI)
        return call->started && stream_is_open(call);
    return !call->has_request && !call->completed && !call->finishing;
}

/* Parses the message prefix. If it is not acceptable, fails the call and
 * returns false. */
static bool read_prefix(struct call *call)
{
    struct incoming *in = &call->in;
    const uint8_t *p = in->prefix;
    char text[64];

    in->len = (size_t)p[1] << 24 | (size_t)p[2] << 16 | (size_t)p[3] << 8 |
              (size_t)p[4];
    in->compressed = p[0] == 1;
    if (p[0] > 1) {
        (void)snprintf(text, sizeof(text),
                       "grpc: received unexpected payload format %u", p[0]);
        rpc_fail_text(&call->pub, GRPC_INTERNAL, text);
        return false;
    }
    if (in->len > call->pub.shard->server->config.max_recv_bytes) {
        fail_too_large(call, in->len);
        return false;
    }
    if (in->compressed && call->encoding == ENCODING_NONE) {
        rpc_fail_text(&call->pub, GRPC_INTERNAL,
                      "grpc: compressed flag set with identity or empty "
                      "encoding");
        return false;
    }
    return true;
}

/* Consumes bytes of the prefix, and returns their number. */
static size_t take_prefix(struct incoming *in, struct bytes data)
{
    size_t n = PREFIX_BYTES - in->prefix_n;

    if (n > data.len)
        n = data.len;
    memcpy(in->prefix + in->prefix_n, data.data, n);
    in->prefix_n = (uint8_t)(in->prefix_n + n);
    return n;
}

/* Appends to the message's buffer, which grows by doubling, but not beyond the
 * message's length. */
static void append_body(struct incoming *in, const uint8_t *data, size_t len)
{
    struct buf *body = &in->body;

    if (body->len + len > body->cap && 2 * (body->len + len) >= in->len) {
        body->data = mem_realloc(body->data, in->len);
        body->cap = in->len;
    }
    buf_append(body, data, len);
}

/* Consumes bytes of the payload, and returns their number. */
static size_t take_body(struct call *call, struct bytes data)
{
    struct incoming *in = &call->in;
    size_t missing = in->len - in->body.len;

    if (in->body.len == 0 && data.len >= in->len) {
        deliver(call, bytes_of(data.data, in->len), false);
        return missing;
    }
    if (!in->expected && in->len > EXPECT_BYTES) {
        in->expected = true;
        call->transport->expect(call, in->len);
    }
    if (missing > data.len) {
        append_body(in, data.data, data.len);
        return data.len;
    }
    append_body(in, data.data, missing);
    deliver(call, bytes_of(in->body.data, in->body.len), true);
    return missing;
}

/* Consumes bytes while the call is reading, and returns their number. The call
 * may end meanwhile, so the caller must hold it. */
static size_t take_bytes(struct call *call, struct bytes data)
{
    struct incoming *in = &call->in;
    size_t at = 0;

    while (is_reading(call) &&
           (at < data.len || in->prefix_n == PREFIX_BYTES)) {
        struct bytes rest = bytes_of(data.data + at, data.len - at);

        if (in->prefix_n < PREFIX_BYTES) {
            at += take_prefix(in, rest);
            if (in->prefix_n < PREFIX_BYTES || !read_prefix(call))
                break;
            rest = bytes_of(data.data + at, data.len - at);
        }
        if (rest.len == 0 && in->len > in->body.len)
            break;
        at += take_body(call, rest);
    }
    return at;
}

/* Call this only when the backlog is empty: on_half_close must not overtake a
 * message that waits there. */
static void half_close(struct call *call)
{
    if (call->half_closed || !is_reading(call))
        return;
    call->half_closed = true;
    if (call->in.prefix_n > 0)
        rpc_fail_text(&call->pub, GRPC_INTERNAL, "unexpected EOF");
    else if (call->pub.method->on_half_close != NULL)
        call->pub.method->on_half_close(&call->pub);
}

/* Fails a unary or server-streaming call whose client ended the request without
 * a complete message. The error texts come from grpc-go. */
static void end_without_request(struct call *call)
{
    if (call->has_request || call->completed || call->finishing)
        return;
    if (call->in.prefix_n == PREFIX_BYTES)
        rpc_fail_text(&call->pub, GRPC_UNKNOWN, "unexpected EOF");
    else if (call->pub.method->kind == RPC_UNARY || call->in.prefix_n > 0)
        rpc_fail_text(&call->pub, GRPC_UNKNOWN, "EOF");
    else
        rpc_fail_text(&call->pub, GRPC_INTERNAL,
                      "cardinality violation: received no request message "
                      "from non-client-streaming RPC");
}

/* Delivers messages from the backlog while the handler is reading. Discards the
 * backlog if the stream is no longer open. */
static void read_backlog(struct call *call)
{
    struct incoming *in = &call->in;
    struct buf taken = in->backlog;
    size_t at = in->backlog_at;

    /* Skip the work below while the handler is not reading, because this
     * function runs for every piece of input, even a single byte. */
    if (taken.len == 0 || (stream_is_open(call) && !is_reading(call)))
        return;
    in->backlog = (struct buf){0};
    in->backlog_at = 0;
    at += take_bytes(call, bytes_of(taken.data + at, taken.len - at));
    if (at < taken.len && stream_is_open(call)) {
        struct buf later = in->backlog;

        if (later.len > 0)
            buf_append(&taken, later.data, later.len);
        in->backlog = taken;
        in->backlog_at = at;
        taken = later;
    }
    buf_close(&taken);
}

void message_input(struct call *call, struct bytes data)
{
    bool bidi = call->pub.method->kind == RPC_BIDI;
    size_t n = 0;

    rpc_hold(&call->pub);
    read_backlog(call);
    if (call->in.backlog.len == 0)
        n = take_bytes(call, data);
    if (bidi && n < data.len && stream_is_open(call))
        buf_append(&call->in.backlog, data.data + n, data.len - n);
    if (bidi && call->end_seen && call->in.backlog.len == 0)
        half_close(call);
    if (bidi && stream_is_open(call) && call_account_update(call) < 0)
        rpc_finish(&call->pub, ERR_TOO_MANY_REQUESTS);
    /* Keep the window closed while the backlog is not empty, so that a stream
     * that is not being read holds at most one window of memory. */
    if (bidi)
        call->transport->hold(call, call->in.backlog.len > 0);
    rpc_release(&call->pub);
}

void message_whole(struct call *call, struct bytes message)
{
    uint8_t prefix[PREFIX_BYTES];

    put_prefix(prefix, message.len);
    rpc_hold(&call->pub);
    message_input(call, bytes_of(prefix, sizeof(prefix)));
    message_input(call, message);
    rpc_release(&call->pub);
}

void message_end(struct call *call)
{
    rpc_hold(&call->pub);
    call->end_seen = true;
    if (call->pub.method->kind != RPC_BIDI)
        end_without_request(call);
    else if (call->in.backlog.len == 0)
        half_close(call);
    rpc_release(&call->pub);
}

void message_close(struct call *call)
{
    buf_close(&call->in.body);
    buf_close(&call->in.backlog);
}

/* ---- pauses ---------------------------------------------------------- */

void rpc_pause(struct rpc_call *pub)
{
    call_of(pub)->paused = true;
}

void rpc_resume(struct rpc_call *pub)
{
    struct call *call = call_of(pub);

    call->paused = false;
    if (call->started && !call->delivering)
        message_input(call, bytes_of("", 0));
}
