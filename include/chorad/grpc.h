/* Serves gRPC calls on the shards' HTTP/2 streams, and defines the call that a
 * service sees. Services need no other gRPC types. In-process calls
 * (grpc_local.h) look the same to a service.
 *
 * Threads. A call belongs to its shard's thread. Its handlers run there, and
 * every function that takes a call, except rpc_cancelled, must be called there.
 * Other threads hand work to the shard with rpc_post.
 *
 * Life of a unary call. The handler is called once with the whole request, and
 * responds exactly once (rpc_reply*, rpc_fail*), immediately or later. Until
 * then the call, its request and its arena stay valid, whatever the client
 * does. A response for a client that has left is silently dropped. After the
 * response, the call is invalid.
 *
 * Life of a stream.
 *
 *     open -> on_message* -> on_half_close ->.
 *       \____________ on_drained* ____________\-> on_done
 *
 * on_done is called exactly once and last: after the status from rpc_finish or
 * an expired deadline has been sent, or when the client cancels or disconnects.
 * The call is then invalid, unless rpc_hold keeps its memory. After on_done or
 * rpc_finish, rpc_send does nothing. */
#ifndef CHORAD_RPC_H
#define CHORAD_RPC_H

#include "chorad/base/loop_task.h"
#include "chorad/base/mem.h"
#include "chorad/connection.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct budget_account;
struct http2_config;
struct http2_handler;
struct http2_source;

struct rpc_call;
struct rpc_server;
struct rpc_shard;

/* gRPC status codes (source: gRPC's statuscodes.md). */
enum grpc_code {
    GRPC_OK = 0,
    GRPC_CANCELLED = 1,
    GRPC_UNKNOWN = 2,
    GRPC_INVALID_ARGUMENT = 3,
    GRPC_DEADLINE_EXCEEDED = 4,
    GRPC_NOT_FOUND = 5,
    GRPC_ALREADY_EXISTS = 6,
    GRPC_PERMISSION_DENIED = 7,
    GRPC_RESOURCE_EXHAUSTED = 8,
    GRPC_FAILED_PRECONDITION = 9,
    GRPC_ABORTED = 10,
    GRPC_OUT_OF_RANGE = 11,
    GRPC_UNIMPLEMENTED = 12,
    GRPC_INTERNAL = 13,
    GRPC_UNAVAILABLE = 14,
    GRPC_DATA_LOSS = 15,
    GRPC_UNAUTHENTICATED = 16,
};

/* Returns the HTTP status for a gRPC code (source: google/rpc/code.proto). */
unsigned rpc_http_status(int grpc_code);
/* Returns the length of a grpc-timeout unit, or 0 if it is unknown (source:
 * PROTOCOL-HTTP2, "TimeoutUnit"). */
uint64_t rpc_timeout_unit_ns(char unit);
/* Returns the monotonic deadline of a request that arrived `age_ns` ago with a timeout
 * of `n` units. It is UINT64_MAX, which means no deadline, if the timeout exceeds 292
 * years. `unit_ns` must not be 0. */
uint64_t rpc_deadline_after(uint64_t n, uint64_t unit_ns, uint64_t age_ns);

enum rpc_kind { RPC_UNARY, RPC_SERVER_STREAM, RPC_BIDI };

/* One method of a service. A method without `open` responds with Unimplemented,
 * as an unknown one does, but still has metrics. */
struct rpc_method {
    const char *name; /* "Put" */
    enum rpc_kind kind;
    /* Starts a call. Unary calls and server streams have `call->request`; for a
     * bidi stream it is empty. */
    void (*open)(struct rpc_call *call);
    /* Unary, optional: the client left or the deadline passed while the handler
     * holds the call. The handler must still respond. This adds a small cost to
     * each call, so use it only for methods that wait long; others poll
     * rpc_cancelled. */
    void (*on_cancel)(struct rpc_call *call);
    /* Unary, optional: shutdown began while the handler holds the call, or
     * before `open`. A handler that could wait long should respond now. */
    void (*on_drain)(struct rpc_call *call);
    /* Bidi: delivers one message, valid only during the callback. The next one
     * is read after this returns or, if paused, after rpc_resume. */
    void (*on_message)(struct rpc_call *call, struct bytes message);
    /* Bidi, optional: the client has sent its last message. */
    void (*on_half_close)(struct rpc_call *call);
    /* Streams, optional: the send queue was at or over RPC_DRAIN_BYTES or
     * RPC_DRAIN_MESSAGES and has fallen below both. */
    void (*on_drained)(struct rpc_call *call);
    /* Streams, optional: see rpc_redirect_streams. It may finish the stream. */
    void (*on_redirect)(struct rpc_call *call);
    /* Streams, required: the last callback; see "Life of a stream". */
    void (*on_done)(struct rpc_call *call);
    /* Returns whether a learner may serve this call; it may inspect the
     * request. NULL: a learner refuses the method. */
    bool (*on_learner)(const struct rpc_call *call);
    /* Not throttled or queued under overload; see rpc_is_exempt. */
    bool exempt;
};

/* A service, with its methods in the order of its protobuf definition. */
struct rpc_service {
    const char *name; /* "etcdserverpb.KV" */
    const struct rpc_method *methods;
    size_t n;
    /* Register its grpc_server_* metrics at startup, not at the first call. */
    bool preset_metrics;
    bool no_histograms; /* of its latency, despite `extensive_metrics` */
    bool exempt;        /* all of its methods */
};

#define RPC_PHASES 7

/* A service's view of a call. It may modify only the fields for its own use. */
struct rpc_call {
    const struct rpc_service *service;
    const struct rpc_method *method;
    struct rpc_shard *shard;
    /* The request message, contiguous; lives as long as the call. */
    struct bytes request;
    /* Freed with the call. */
    struct arena arena;
    /* Monotonic (clock_mono_ns); UINT64_MAX for none. */
    uint64_t deadline_ns;
    /* When the shard accepted the call; monotonic. */
    uint64_t start_ns;
    /* Metadata, borrowed from the call; empty when absent. */
    struct bytes token;         /* "token", else "authorization" */
    struct bytes authorization; /* "authorization" as sent */
    /* The common name of the verified client certificate; `data` is NULL
     * without one. */
    struct bytes common_name;
    /* The client has a verified certificate, even if that names no user. */
    bool has_certificate;
    struct bytes api_version; /* "client-api-version" */
    bool has_leader;          /* the client sent "hasleader: true" */
    bool is_grpc_go;          /* its "user-agent" begins with "grpc-go/" */
    /* W3C Trace Context; kept only if the server has `on_status`. */
    struct bytes traceparent;
    struct bytes tracestate;
    /* Of the call's connection (base/budget.h); lives as long as the call. */
    struct budget_account *account;
    /* Only during `on_status` of a unary call: the response's length, and its bytes
     * before any that a source produces. */
    size_t response_len;
    struct bytes response;
    /* For the service's use. */
    void *state;
    const char *user;                  /* for the logs, once it is known */
    bool is_audited;                   /* the audit log has its outcome */
    bool is_reported;                  /* the server log needs no more */
    const char *error_text;            /* for a later rpc_fail_text */
    uint64_t phase_end_ns[RPC_PHASES]; /* zeroed */
};

/* ---- the shard ------------------------------------------------------- */

/* Returns the configuration's `ctx`, which is the same for all shards. */
void *rpc_ctx(const struct rpc_shard *shard);
/* Returns the result of the configuration's `open_local` for this shard. */
void *rpc_local(const struct rpc_shard *shard);
/* Returns the underlying shard, for the timers of connection.h. */
struct shard *rpc_shard_thread(const struct rpc_shard *shard);

/* Runs the task on the shard's thread, in posting order. Any thread may call
 * this. A batch of posts costs one wake-up. Every task posted before the
 * server's shutdown returns is run. */
void rpc_post(struct rpc_shard *shard, struct loop_task *task);
/* Puts `task` at the front of the queue, so that it runs in this loop iteration
 * if time remains. Call it only from a task on this shard. */
void rpc_post_next(struct rpc_shard *shard, struct loop_task *task);

/* Empties and returns the shard's buffer for encoding. Its content is valid
 * until the handler returns or calls this again. */
struct buf *rpc_scratch(struct rpc_shard *shard);

/* ---- any call -------------------------------------------------------- */

/* True if the client has cancelled the call or its deadline has passed. Any
 * thread may call this while the call is valid. */
bool rpc_cancelled(const struct rpc_call *call);
/* Returns the flag that is set when the client cancels the call. It lives as long as the
 * call. */
const atomic_bool *rpc_cancel_flag(const struct rpc_call *call);
/* Calls `wait->then` once a cancellation that had already arrived, behind the request of
 * this unary call, has taken effect; see connection_await_backlog. */
void rpc_await_backlog(struct rpc_call *call, struct backlog_wait *wait);

/* Returns the client's connection, or NULL if it has closed or the call has none. */
struct connection *rpc_connection(const struct rpc_call *call);
/* True if the method's calls can stay open for any length of time. */
bool rpc_call_lasts(const struct rpc_method *method);

/* Calls connection_enforce_certificate for the call's connection. True if it has none. */
bool rpc_enforce_certificate(struct rpc_call *call);

/* Returns the unsent response bytes of all calls on this call's connection. */
size_t rpc_backlog(const struct rpc_call *call);

/* True for calls that are not queued after other requests under overload: lease
 * renewals, health checks and operators' calls. */
bool rpc_is_exempt(const struct rpc_call *call);

/* Before a response that is held in memory. True if the memory budget is exceeded
 * and the client has left more than its share, and at least RPC_UNREAD_BYTES,
 * unread. */
#define RPC_UNREAD_BYTES ((size_t)16 << 20)
bool rpc_must_refuse_unread(struct rpc_call *call);

/* Starts a call that `admit` deferred. Call it on the shard's thread. */
void rpc_admit(struct rpc_call *call);
/* True if the client still waits for a deferred call, and the server is not
 * shutting down. */
bool rpc_may_wait(struct rpc_call *pub);
/* Repeats the checks of `is_learner` and `has_leader` for a deferred call. Returns
 * ERR_LEARNER, ERR_NO_LEADER or 0. */
int rpc_check_role(const struct rpc_call *pub);
/* Fails a deferred call with `err`. */
void rpc_reject(struct rpc_call *pub, int err);

/* Returns the client's address, "127.0.0.1:40312". The call owns it. */
const char *rpc_peer(struct rpc_call *call);
/* Writes the local address of the call's gRPC connection; "" if that has closed
 * or the call is in-process. */
void rpc_server_address(const struct rpc_call *call, char *out, size_t size);

/* ---- unary ----------------------------------------------------------- */

/* Responds with the buffer's bytes and takes ownership of them, leaving `buf`
 * empty. More than 2 GiB fails the call with ResourceExhausted. */
void rpc_reply(struct rpc_call *call, struct buf *buf);
/* Responds with a copy of `message`, which is cheapest for short responses. */
void rpc_reply_copy(struct rpc_call *call, struct bytes message);
/* Like rpc_reply, but the message continues with the bytes that `source`
 * produces (http2.h). Takes ownership of the source. If it fails, the stream is
 * reset. */
void rpc_reply_source(struct rpc_call *call, struct buf *buf,
                      struct http2_source *source);
/* Responds with the status code and message that base/err.h lists for `err`. On
 * a stream, this is rpc_finish. */
void rpc_fail(struct rpc_call *call, int err);
/* Like rpc_fail, with an explicit gRPC status code and text. Copies the
 * text. */
void rpc_fail_text(struct rpc_call *call, int grpc_code, const char *text);

/* ---- streams --------------------------------------------------------- */

/* The longest message that is sent, regardless of the client's limit (source:
 * grpc-go's maxSendMessageSize, which etcd sets to the largest int32). */
#define RPC_MESSAGE_MAX ((size_t)INT32_MAX)

#define RPC_DRAIN_BYTES ((size_t)64 * 1024)
#define RPC_DRAIN_MESSAGES ((size_t)16)

/* A part of a message. The bytes are copied, unless they are a slice of
 * `shared`, which can be sent without a copy. */
struct rpc_piece {
    struct bytes bytes;
    struct shared *shared; /* NULL, or the buffer that contains `bytes` */
};

/* Queues the concatenated pieces as one message. Takes its own references to
 * shared buffers, and never invokes a callback. A message longer than
 * RPC_MESSAGE_MAX ends the stream with ResourceExhausted instead. */
void rpc_send(struct rpc_call *call, const struct rpc_piece *pieces, size_t n);
/* Queues one message made of `buf` and `source`, as in rpc_reply_source. Takes
 * ownership of both. */
void rpc_send_source(struct rpc_call *call, struct buf *buf,
                     struct http2_source *source);
/* Queues a copy of `message`. */
void rpc_send_copy(struct rpc_call *call, struct bytes message);

/* Return the wire bytes and the number of messages not yet passed to the
 * socket, including the message being sent. */
size_t rpc_queued_bytes(const struct rpc_call *call);
size_t rpc_queued_messages(const struct rpc_call *call);

/* Ends the stream after the queued messages: with OK if `err` is 0, else as
 * rpc_fail does. on_done follows later, never inside this function. A second
 * finish does nothing. */
void rpc_finish(struct rpc_call *call, int err);
void rpc_finish_text(struct rpc_call *call, int grpc_code, const char *text);

/* Suspends on_message until rpc_resume. */
void rpc_pause(struct rpc_call *call);
void rpc_resume(struct rpc_call *call);

/* Keeps the call's memory and its shard valid, even after the call ends. Match
 * each hold with one rpc_release, on the shard's thread. */
void rpc_hold(struct rpc_call *call);
void rpc_release(struct rpc_call *call);

/* ---- the server ------------------------------------------------------ */

struct rpc_config {
    const struct rpc_service *const *services; /* ended by NULL */
    struct shards *shards;   /* must not have been started yet */
    uint32_t max_recv_bytes; /* a longer message is ResourceExhausted */
    /* HTTP/2 streams per connection; UINT32_MAX for no limit. */
    uint32_t max_concurrent_streams;
    /* A client that pings at shorter intervals is disconnected. */
    uint64_t keepalive_min_ms;
    /* The idle time before the server sends a ping (0: never), and how long it
     * waits for the acknowledgement. */
    uint64_t keepalive_interval_ms;
    uint64_t keepalive_timeout_ms;
    /* Also export grpc_server_handling_seconds. */
    bool extensive_metrics;
    /* Checked for calls with "hasleader: true", on any shard's thread. NULL:
     * assume a leader. */
    bool (*has_leader)(void *ctx);
    /* Called before a call's handler, on the shard's thread. False: the call waits for
     * rpc_admit or rpc_reject. NULL: no call waits. */
    bool (*admit)(void *ctx, struct rpc_call *call);
    /* If it returns true, calls are refused unless their `on_learner` allows
     * them. NULL: never a learner. Called on any shard's thread. */
    bool (*is_learner)(void *ctx);
    /* If it returns true, the member repairs a damaged store, so ERR_CORRUPT is
     * reported as UNAVAILABLE and clients try another member. NULL: never. Any thread. */
    bool (*repairs_damage)(void *ctx);
    /* Optional. Called once for each call, on its shard, when its status is
     * decided, unless its metadata is malformed. `text` may be NULL. */
    void (*on_status)(struct rpc_call *call, enum grpc_code code,
                      const char *text);
    /* Not NULL: every call fails with UNAVAILABLE before its handler runs, for this
     * reason. */
    const char *unavailable;
    /* Optional. The same for a reason that can change. Any thread. */
    const char *(*refusal)(void *ctx);
    /* Create and free the per-shard state that rpc_local returns, on the
     * shard's thread. Both may be NULL. */
    void *(*open_local)(void *ctx, unsigned shard);
    void (*close_local)(void *ctx, void *local);
    void *ctx;
    /* Handles requests with neither a gRPC content type nor a method's path.
     * NULL: they are refused as grpc-go does. */
    const struct http2_handler *other;
    void *other_arg;
};

/* Creates the server. `config` is copied, but the objects that it points to
 * must live until rpc_close. Aborts if out of memory. */
struct rpc_server *rpc_open(const struct rpc_config *config);

/* Returns the argument for http2_protocol. The server owns it. */
struct http2_config *rpc_http2(struct rpc_server *server);

/* Ends the streams that sent "hasleader: true" with "etcdserver: no leader".
 * Call it, from any thread, when the member has had no leader for too long. */
void rpc_leader_lost(struct rpc_server *server);
/* Calls `on_redirect` for each open stream, on its shard. Any thread. */
void rpc_redirect_streams(struct rpc_server *server);
/* Calls `visit` for each call whose handler has started, on its shard. `visit` must not end
 * the call, and must be the same function every time. Any thread. */
void rpc_visit_calls(struct rpc_server *server,
                     void (*visit)(struct rpc_call *call));

/* The caller sets the first two fields. Both run on shards, one shard at a time. */
struct rpc_stream_scan {
    void (*visit)(struct rpc_stream_scan *scan, struct rpc_call *stream);
    void (*done)(struct rpc_stream_scan *scan);
    struct rpc_shard *shard;
    struct loop_task task;
};
/* Calls `visit` for each open bidi stream of the server that has `call`, and then `done`. `visit`
 * must not end a stream. `call` must stay open until then, which keeps the shards running.
 * Any thread. */
void rpc_scan_streams(const struct rpc_call *call,
                      struct rpc_stream_scan *scan);

/* Begins shutdown: sends GOAWAY, accepts no new calls, and ends streams with
 * "etcdserver: server stopped". Unary calls in flight continue. Returns at
 * once; any thread may call it. */
void rpc_drain(struct rpc_server *server);

/* Calls rpc_drain if necessary, waits up to `timeout_ms` for calls in flight,
 * and then aborts all of the shards' connections. It returns only after
 * handlers have responded to the calls that they hold, so the threads that
 * complete those calls must keep running. Do not call it on a shard. */
void rpc_stop(struct rpc_server *server, uint64_t timeout_ms);
/* Frees everything, after rpc_stop and shards_close. */
void rpc_close(struct rpc_server *server);

/* Returns the number of open calls, for status pages and tests. */
uint64_t rpc_calls_open(const struct rpc_server *server);

#endif
