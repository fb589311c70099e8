/* Sends gRPC responses on HTTP/2 streams: headers, messages, and the status in
 * trailers (source: the gRPC project's PROTOCOL-HTTP2). */
#include "internal.h"

#include <stdlib.h>
#include <string.h>

/* An error text is truncated to this length before it is percent-encoded,
 * because clients limit the size of headers. */
#define TEXT_MAX ((size_t)4096)
#define ESCAPED_MAX (TEXT_MAX * 3)

/* A piece up to this size is always copied. */
#define PIECE_COPY_MAX ((size_t)1024)
#define TYPE_MAX 128
#define LITERAL(text)                                                          \
    {                                                                          \
        (const uint8_t *)(text), sizeof(text) - 1                              \
    }
#define FIELD(name, value)                                                     \
    {                                                                          \
        LITERAL(name), LITERAL(value), true                                    \
    }

static const struct http2_header beginning[] = {
    FIELD(":status", "200"),
    FIELD("content-type", "application/grpc"),
};

static const char *const codes[RPC_CODES] = {"0",  "1",  "2",  "3",  "4",  "5",
                                             "6",  "7",  "8",  "9",  "10", "11",
                                             "12", "13", "14", "15", "16"};

/* Sets the response's content type. It repeats the request's subtype, as in
 * "application/grpc+proto". As in grpc-go, "application/grpc;x" becomes
 * "application/grpc+x". `copy` must have TYPE_MAX bytes. */
static void put_type(struct http2_header *field, struct bytes type, char *copy)
{
    size_t len = beginning[1].value.len;

    *field = beginning[1];
    if (type.len <= len + 1 || type.len >= TYPE_MAX)
        return;
    memcpy(copy, type.data, type.len);
    copy[len] = '+';
    field->value = bytes_of(copy, type.len);
    field->is_literal = false;
}

/* Percent-encodes '%' and every byte that is not printable ASCII. */
static size_t escape(const char *text, char *out)
{
    static const char hex[] = "0123456789ABCDEF";
    size_t len = text != NULL ? strlen(text) : 0;
    size_t n = 0;

    if (len > TEXT_MAX)
        len = TEXT_MAX;
    for (size_t i = 0; i < len; i++) {
        unsigned char c = (unsigned char)text[i];

        if (c >= 0x20 && c <= 0x7e && c != '%') {
            out[n++] = (char)c;
            continue;
        }
        out[n++] = '%';
        out[n++] = hex[c >> 4];
        out[n++] = hex[c & 15];
    }
    return n;
}

static void put_status(struct http2_header *fields, int code,
                       struct bytes message)
{
    const char *number;

    if (code < 0 || code >= RPC_CODES)
        code = GRPC_UNKNOWN;
    number = codes[code];
    fields[0] = (struct http2_header){LITERAL("grpc-status"),
                                      bytes_of(number, strlen(number)), true};
    fields[1] = (struct http2_header){LITERAL("grpc-message"), message, false};
}

void respond_only(struct http2_stream *stream, const char *http_status,
                  struct bytes type, int code, const char *text)
{
    char escaped[ESCAPED_MAX];
    char copy[TYPE_MAX];
    struct http2_header fields[4] = {beginning[0]};

    fields[0].value = bytes_of(http_status, strlen(http_status));
    put_type(&fields[1], type, copy);
    put_status(fields + 2, code, bytes_of(escaped, escape(text, escaped)));
    http2_respond_only(stream, fields, 4);
}

/* ---- the transport --------------------------------------------------- */

static void carry_expect(struct call *call, size_t len)
{
    http2_expect(call->stream, len);
    if (len == 0)
        http2_settle(call->stream);
}

static void carry_hold(struct call *call, bool hold)
{
    http2_hold(call->stream, hold);
}

/* Sends the response headers before the first message. */
static void begin_messages(struct call *call)
{
    struct http2_header fields[2] = {beginning[0]};
    char copy[TYPE_MAX];

    if (call->responded)
        return;
    call->responded = true;
    put_type(&fields[1], call->content_type, copy);
    http2_respond(call->stream, fields, 2);
}

static void put_copied(struct http2_stream *stream, struct buf *joined)
{
    http2_put(stream, joined->data, joined->len);
    joined->len = 0;
}

/* A reference keeps the whole buffer alive, so a piece that is less than an
 * eighth of its buffer is copied. Otherwise a stalled watcher could keep large
 * buffers in memory for a few unsent bytes of each. */
static bool is_worth_sharing(const struct rpc_piece *piece)
{
    return piece->shared != NULL && piece->bytes.len > PIECE_COPY_MAX &&
           piece->bytes.len >= piece->shared->len / 8;
}

/* Copies the prefix and small pieces into one buffer, which is cheaper than
 * more elements for writev. Large shared pieces are sent without a copy. */
static void carry_send(struct call *call, const struct rpc_piece *pieces,
                       size_t n, size_t len)
{
    struct buf *joined = &call->pub.shard->joined;

    begin_messages(call);
    joined->len = 0;
    put_prefix(buf_reserve(joined, PREFIX_BYTES), len);
    joined->len = PREFIX_BYTES;
    for (size_t i = 0; i < n; i++) {
        struct bytes part = pieces[i].bytes;

        if (!is_worth_sharing(&pieces[i])) {
            if (part.len > 0)
                buf_append(joined, part.data, part.len);
            continue;
        }
        put_copied(call->stream, joined);
        http2_put_shared(call->stream, part, pieces[i].shared);
    }
    put_copied(call->stream, joined);
    http2_message_end(call->stream);
}

static void carry_taken(struct call *call, struct buf taken,
                        struct http2_source *source)
{
    uint8_t prefix[PREFIX_BYTES];

    begin_messages(call);
    put_prefix(prefix, taken.len + (source != NULL ? source->left : 0));
    http2_put(call->stream, prefix, sizeof(prefix));
    if (taken.len > 0)
        http2_put_ref(call->stream, bytes_of(taken.data, taken.len),
                      mem_free_large, taken.data);
    else
        buf_close(&taken);
    if (source != NULL)
        http2_put_source(call->stream, source);
    http2_message_end(call->stream);
}

/* Sends the status in trailers, after the messages. */
static void put_trailers(struct http2_stream *stream, int code,
                         const char *text)
{
    char escaped[ESCAPED_MAX];
    struct http2_header fields[2];

    put_status(fields, code, bytes_of(escaped, escape(text, escaped)));
    http2_finish(stream, fields, 2);
}

static void carry_end(struct call *call, int code, const char *text)
{
    /* Release any memory that is reserved for an incomplete message, and stop
     * waiting for input. If the call has its request, `deliver` in message.c
     * has already done this. */
    if (!call->has_request)
        carry_expect(call, 0);
    if (call->responded)
        put_trailers(call->stream, code, text);
    else
        respond_only(call->stream, call->malformed ? "400" : "200",
                     call->content_type, code, text);
    if (call->pub.method->kind == RPC_UNARY)
        http2_set_user(call->stream, NULL);
}

static struct backlog carry_backlog(const struct call *call)
{
    return (struct backlog){http2_queued_bytes(call->stream),
                            http2_queued_messages(call->stream),
                            http2_backlog(call->stream)};
}

static struct connection *carry_connection(const struct call *call)
{
    return http2_connection(call->stream);
}

static const char *carry_peer(const struct call *call)
{
    return connection_peer(carry_connection(call));
}

const struct transport transport_http2 = {
    .expect = carry_expect,
    .hold = carry_hold,
    .send = carry_send,
    .send_taken = carry_taken,
    .end = carry_end,
    .backlog = carry_backlog,
    .peer = carry_peer,
    .connection = carry_connection,
};
