/* Serves HTTP/2 (RFC 9113) on a connection with libnghttp2. Manages streams and
 * flow control, and disconnects abusive clients. The handler interprets the
 * requests.
 *
 * Everything runs on the thread of the connection's shard.
 *
 *     on_request -> on_data* -> on_end ->.
 *         \_________ on_drained* ________\-> on_closed
 *
 * on_closed is called exactly once and last: when both sides have ended the
 * stream, one has reset it, or the connection has closed. The stream is then
 * invalid.
 *
 * Flow control. Received data goes to the handler at once and the window is
 * replenished, so up to HTTP2_STREAM_WINDOW bytes can be in flight. A handler
 * that must buffer a longer message reserves memory with http2_expect, and the
 * stream's window stays closed until that is granted. While memory is free, a
 * connection that sends long messages gets larger windows (window.c). In addition, a connection
 * is not read while the memory budget throttles it (base/budget.h). */
#ifndef CHORAD_HTTP2_H
#define CHORAD_HTTP2_H

#include "chorad/base/metrics.h"
#include "chorad/connection.h"

struct http2_session;
struct http2_stream;

#define HTTP2_STREAM_WINDOW ((uint32_t)32 * 1024)

/* A request header; it lives as long as the stream. Names are lower case, and
 * pseudo-headers keep their colon. */
struct http2_field {
    struct bytes name;
    struct bytes value;
    const struct http2_field *next; /* in the order of the request */
};

/* A response header. The name must be a literal. The value is copied, unless
 * `is_literal` is set. */
struct http2_header {
    struct bytes name;
    struct bytes value;
    bool is_literal;
};

struct http2_handler {
    /* All request headers have arrived. */
    void (*on_request)(struct http2_stream *stream);
    /* Bytes of the request body, valid only during the call. */
    void (*on_data)(struct http2_stream *stream, struct bytes data);
    /* The request is complete. */
    void (*on_end)(struct http2_stream *stream);
    /* Optional. The send queue had reached HTTP2_LOW_BYTES or HTTP2_LOW_PIECES,
     * and has fallen below both. */
    void (*on_drained)(struct http2_stream *stream);
    /* Optional. The memory budget is exceeded, and this incomplete request has
     * to go: respond with an error and count the refusal. Without this, the
     * stream is reset. */
    void (*on_refused)(struct http2_stream *stream);
    /* `clean` is true if the whole response was sent and the stream closed
     * without an error. */
    void (*on_closed)(struct http2_stream *stream, bool clean);
};

#define HTTP2_LOW_BYTES ((size_t)64 * 1024)
#define HTTP2_LOW_PIECES ((size_t)16)

struct http2_config {
    const struct http2_handler *handler;
    /* Streams per connection; UINT32_MAX for no limit. */
    uint32_t max_concurrent_streams;
    /* The minimum interval between client pings (gRPC's keepalive policy). */
    uint64_t keepalive_min_ms;
    /* The idle time before the server sends a ping (0: never), and how long it
     * waits for the acknowledgement. */
    uint64_t keepalive_interval_ms;
    uint64_t keepalive_timeout_ms;
    void *arg; /* returned by http2_arg */
    /* Private; see http2_send_away. Starts at 0. */
    _Atomic uint64_t quiet_until_ns;
};

/* The protocol to give to shards_take, with a struct http2_config, which
 * outlives all connections. */
extern const struct connection_protocol http2_protocol;

/* Registers the metrics; once, before the first connection. */
void http2_metrics_open(void);

/* ---- the stream ------------------------------------------------------ */

void *http2_arg(const struct http2_stream *stream);
struct connection *http2_connection(const struct http2_stream *stream);
struct shard *http2_shard(const struct http2_stream *stream);
/* The handler's own pointer; NULL at first. */
void http2_set_user(struct http2_stream *stream, void *user);
void *http2_user(const struct http2_stream *stream);

/* Transfers the stream to `handler` and calls its on_request. Call it from
 * on_request. */
void http2_hand_over(struct http2_stream *stream,
                     const struct http2_handler *handler, void *arg);

/* Sends a GOAWAY on the stream's connection, whose open streams continue. For `quiet_ns`, new
 * connections with the same configuration get no SETTINGS unless they send a request. A gRPC
 * client waits for the SETTINGS, and uses its other endpoints meanwhile. */
void http2_send_away(struct http2_stream *stream, uint64_t quiet_ns);

/* Returns the first request header; `next` links to the others. */
const struct http2_field *http2_fields(const struct http2_stream *stream);

/* Frees the request headers early, which invalidates all pointers into them. */
void http2_drop_fields(struct http2_stream *stream);
/* Returns the size of the request headers, as RFC 9113 counts it. */
size_t http2_fields_bytes(const struct http2_stream *stream);

/* Returns the request's content-length, or UINT64_MAX if it has none. */
uint64_t http2_length(const struct http2_stream *stream);
/* Sends status 100 to a client that sent "Expect: 100-continue". Call it before
 * responding. */
void http2_go_on(struct http2_stream *stream);

/* ---- flow control of the request ------------------------------------- */

/* Reserves memory for buffering a message of `len` bytes, replacing the
 * previous reservation; 0 only releases it. While the reservation waits, the
 * window is not replenished. */
void http2_expect(struct http2_stream *stream, size_t len);
/* While `hold` is true, the window is not replenished, so the client can send
 * at most one more window. */
void http2_hold(struct http2_stream *stream, bool hold);
/* Marks the stream as *settled*: the handler needs no more input, so the client
 * may stay idle. An unsettled stream is reset after a minute without input,
 * unless it is `long_lived`. Any unsettled stream can be refused when the
 * memory budget is exceeded. */
void http2_settle(struct http2_stream *stream);
void http2_set_long_lived(struct http2_stream *stream);
/* Exempts the stream's connection from gRPC's keepalive policy, which other
 * HTTP/2 clients do not know. The rate limit on pings still applies. */
void http2_allow_pings(struct http2_stream *stream);

/* ---- the response ---------------------------------------------------- */

/* Sends the status and headers of a response with a body. */
void http2_respond(struct http2_stream *stream,
                   const struct http2_header *headers, size_t n);
/* Sends the status and headers, and ends the response. */
void http2_respond_only(struct http2_stream *stream,
                        const struct http2_header *headers, size_t n);
/* Queue a piece of the body. http2_put copies it. http2_put_ref does not, and
 * calls `release(owner)` once the bytes are sent or discarded. */
void http2_put(struct http2_stream *stream, const void *data, size_t len);
void http2_put_ref(struct http2_stream *stream, struct bytes bytes,
                   void (*release)(void *owner), void *owner);
/* The same for bytes within `shared`, which the memory budget counts once for all
 * streams of the shard. Takes a reference of its own. */
void http2_put_shared(struct http2_stream *stream, struct bytes bytes,
                      struct shared *shared);
/* Marks the end of a message of at least one byte, for
 * http2_queued_messages. */
void http2_message_end(struct http2_stream *stream);
/* Produces a part of a body on demand. A slice is read once all earlier data
 * has been sent and the client's windows are open. */
struct http2_source {
    /* Appends the next slice: at least one byte, and at most about `max`. Runs
     * on the shard's thread. An error resets the stream. */
    int (*read)(struct http2_source *source, size_t max, struct buf *out);
    /* Called once the source is exhausted or abandoned. */
    void (*release)(struct http2_source *source);
    size_t left; /* bytes still to produce; `read` decreases it */
    size_t held; /* bytes of memory, counted in http2_backlog; constant */
    /* The request has changed nothing, so the reset is REFUSED_STREAM, which gRPC
     * clients report as Unavailable and retry. */
    bool may_repeat;
};

/* Queues the source and takes ownership of it. Data queued later is sent after
 * all of the source's bytes. */
void http2_put_source(struct http2_stream *stream, struct http2_source *source);
/* Ends the body, with `n` trailers. */
void http2_finish(struct http2_stream *stream,
                  const struct http2_header *trailers, size_t n);
/* Sends RST_STREAM with an HTTP/2 error code. on_closed follows, never inside
 * this function. */
void http2_reset(struct http2_stream *stream, uint32_t code);

/* Returns the memory held for unsent bodies by all streams of the
 * connection. */
size_t http2_backlog(const struct http2_stream *stream);
/* Return the stream's queued bytes and messages not yet passed to the
 * socket. */
size_t http2_queued_bytes(const struct http2_stream *stream);
size_t http2_queued_messages(const struct http2_stream *stream);

#endif
