/* The gRPC server: calls on the HTTP/2 streams of the shards' connections, and
 * one call as a service sees it. gRPC's own types stop behind this header. Calls
 * that come from inside have theirs, grpc_local.h, and are the same here.
 *
 * Threads. Everything about a call happens on the thread of its shard: the
 * handlers are called there, and every function below that takes a call is
 * called there. Work done elsewhere comes back by rpc_post.
 *
 * Life of a unary call. The handler is called once with the whole request
 * and answers exactly once (rpc_reply*, rpc_fail*), at once or later. Until
 * then the call, its request bytes and its arena stay, whatever the client
 * does; an answer that nobody waits for any more is dropped without a sign.
 * After the answer the call is gone.
 *
 * Life of a stream.
 *
 *     open -> on_message* -> on_half_close ->.
 *       \____________ on_drained* ____________\-> on_done
 *
 * on_done comes exactly once and last: after rpc_finish has been sent, which
 * the deadline does as well, or when the client has cancelled or vanished.
 * After it the call is gone, unless rpc_hold keeps its memory. Nothing can be
 * sent after on_done or rpc_finish: rpc_send then does nothing. */
#ifndef CHORAD_RPC_H
#define CHORAD_RPC_H

#include "chorad/base/mem.h"
#include "chorad/base/queue.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct budget_account;
struct http2_config;
struct http2_handler;
struct http2_source;
struct shards;

struct rpc_call;
struct rpc_server;
struct rpc_shard;

/* How a call ends (source: gRPC's statuscodes.md). */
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

/* What HTTP has for a code. Source: google/rpc/code.proto, which names it. */
unsigned rpc_http_status(int grpc_code);
/* Of a grpc-timeout; 0: there is no such unit. Source: PROTOCOL-HTTP2,
 * "TimeoutUnit". */
uint64_t rpc_timeout_unit_ns(char unit);
/* The monotonic time `n` units from now; UINT64_MAX, which means no deadline,
 * if that is more than 292 years away. `unit_ns` must not be 0. */
uint64_t rpc_deadline_after(uint64_t n, uint64_t unit_ns);

enum rpc_kind { RPC_UNARY, RPC_SERVER_STREAM, RPC_BIDI };

/* One method of a service. A method without `open` answers Unimplemented,
 * as if it didn't exist, and still has its metrics. */
struct rpc_method {
    const char *name; /* "Put" */
    enum rpc_kind kind;
    /* A unary call or a server stream has come in with `call->request`; a
     * bidi stream has been opened, with an empty request. */
    void (*open)(struct rpc_call *call);
    /* Unary, optional: the client has gone, or the deadline has passed, while
     * the handler holds the call; the handler still answers. It costs each
     * call a little, so only for methods that wait long. Other unary calls ask
     * rpc_cancelled. */
    void (*on_cancel)(struct rpc_call *call);
    /* Unary, optional: the server begins to stop while the handler holds the
     * call, or has begun already when it opens. Who may wait for long answers
     * now. */
    void (*on_drain)(struct rpc_call *call);
    /* Bidi: one message; the bytes are lent for the time of the call. The
     * next one is read when this has returned, or after rpc_resume. */
    void (*on_message)(struct rpc_call *call, struct bytes message);
    /* Bidi, optional: the client sends no more. */
    void (*on_half_close)(struct rpc_call *call);
    /* Streams, optional: the send queue was at or over RPC_DRAIN_BYTES or
     * RPC_DRAIN_MESSAGES and has fallen below both. */
    void (*on_drained)(struct rpc_call *call);
    /* Streams, required: see above. */
    void (*on_done)(struct rpc_call *call);
    /* Whether a learner serves this call, whose request is there; NULL: it
     * doesn't. */
    bool (*on_learner)(const struct rpc_call *call);
    /* How many calls of this method a shard keeps in waiting; 0 for few. */
    unsigned depth;
    /* Not throttled or queued under overload; see rpc_is_exempt. */
    bool exempt;
};

/* A service: its methods in the order of its description. */
struct rpc_service {
    const char *name; /* "etcdserverpb.KV" */
    const struct rpc_method *methods;
    size_t n;
    /* Its grpc_server_* metrics exist from the start, at 0. */
    bool preset_metrics;
    bool exempt; /* all of its methods */
};

#define RPC_PHASES 7

/* What a service may look at. Only `state` and `phase_end_ns` are its own. */
struct rpc_call {
    const struct rpc_service *service;
    const struct rpc_method *method;
    struct rpc_shard *shard;
    /* The request message, contiguous; lives as long as the call. */
    struct bytes request;
    /* Memory that goes with the call. */
    struct arena arena;
    /* Monotonic (clock_mono_ns); UINT64_MAX for none. */
    uint64_t deadline_ns;
    /* When the shard took the call in, monotonic. */
    uint64_t start_ns;
    /* Metadata, borrowed from the call; empty when absent. */
    struct bytes token;         /* "token", else "authorization" */
    struct bytes authorization; /* "authorization" as sent */
    /* What the client's certificate calls it, once that has been verified; data
     * is NULL without one. */
    struct bytes common_name;
    struct bytes api_version; /* "client-api-version" */
    bool has_leader;          /* "hasleader: true" was asked for */
    /* W3C Trace Context; kept only if the server has `on_status`. */
    struct bytes traceparent;
    struct bytes tracestate;
    /* Of the call's connection (base/budget.h); lives as long as the call. */
    struct budget_account *account;
    /* The service's own. */
    void *state;
    uint64_t phase_end_ns[RPC_PHASES]; /* zeroed */
};

/* ---- the shard ------------------------------------------------------- */

/* `ctx` of the configuration, the same for all shards. */
void *rpc_ctx(const struct rpc_shard *shard);
/* What `open_local` of the configuration made for this shard. */
void *rpc_local(const struct rpc_shard *shard);
/* 0 .. number of shards - 1. */
unsigned rpc_shard_index(const struct rpc_shard *shard);
/* Its thread, for the timers of connection.h. */
struct shard *rpc_shard_thread(const struct rpc_shard *shard);

/* Embedded in what is posted; the poster's memory until `run` is called. */
struct rpc_task {
    struct queue_node node;
    void (*run)(struct rpc_task *task);
};

/* Runs the task on the shard's thread, in the order of posting; from any
 * thread. Many posts cost one wake-up. The shard's thread runs everything
 * that was posted before the server's stop returned. */
void rpc_post(struct rpc_shard *shard, struct rpc_task *task);
/* Only from a task of this shard: `task` is the next to run, in this turn if there
 * is time left. */
void rpc_post_next(struct rpc_shard *shard, struct rpc_task *task);

/* A buffer of the shard to encode into, emptied by each call of this: good
 * until the handler returns. */
struct buf *rpc_scratch(struct rpc_shard *shard);

/* ---- any call -------------------------------------------------------- */

/* The client no longer waits: it cancelled, or its deadline has passed. */
bool rpc_cancelled(const struct rpc_call *call);

/* Bytes of answers that the call's client has yet to take, on its connection,
 * of this call and others. */
size_t rpc_backlog(const struct rpc_call *call);

/* Lease renewals, health checks and operators' calls do not wait behind other
 * requests. */
bool rpc_is_exempt(const struct rpc_call *call);

/* Before a response that is held in memory. True if the memory budget is exceeded
 * and the client has left more than its share, and at least RPC_UNREAD_BYTES,
 * unread. */
#define RPC_UNREAD_BYTES ((size_t)16 << 20)
bool rpc_must_refuse_unread(struct rpc_call *call);

/* Lets a call in that had to wait; the shard's thread. */
void rpc_admit(struct rpc_call *call);
/* Whether its client still waits for such a call, and the server is not stopping. */
bool rpc_may_wait(struct rpc_call *pub);
/* Fails such a call instead. */
void rpc_reject(struct rpc_call *pub, int err);

/* Where the call comes from, "127.0.0.1:40312"; lives with the call. */
const char *rpc_peer(struct rpc_call *call);
/* The local address of the call's gRPC connection; "" if it has none any more, or
 * came from inside. */
void rpc_server_address(const struct rpc_call *call, char *out, size_t size);

/* ---- unary ----------------------------------------------------------- */

/* Answers with the buffer's bytes and takes them over: `buf` is empty
 * afterwards. More than 2 GiB are ResourceExhausted. */
void rpc_reply(struct rpc_call *call, struct buf *buf);
/* Answers with a copy: the cheapest way for short answers. */
void rpc_reply_copy(struct rpc_call *call, struct bytes message);
/* Answers with the buffer's bytes, as rpc_reply, and with those that the source
 * makes behind them (http2.h), all of them one message. Takes the source over;
 * should it fail on the way, the client sees the stream reset. */
void rpc_reply_source(struct rpc_call *call, struct buf *buf,
                      struct http2_source *source);
/* Answers with a status other than OK: code and text of `err` in the table
 * of base/err.h. On a stream the same as rpc_finish. */
void rpc_fail(struct rpc_call *call, int err);
/* The same with a gRPC status code and a text, which is copied. */
void rpc_fail_text(struct rpc_call *call, int grpc_code, const char *text);

/* ---- streams --------------------------------------------------------- */

/* Longer messages aren't sent, whatever the client would take (source:
 * grpc-go's maxSendMessageSize, which etcd sets to the largest int32). */
#define RPC_MESSAGE_MAX ((size_t)INT32_MAX)

#define RPC_DRAIN_BYTES ((size_t)64 * 1024)
#define RPC_DRAIN_MESSAGES ((size_t)16)

/* A part of a message: bytes that are copied, or (shared != NULL) a slice of
 * shared bytes, which are sent from where they are. */
struct rpc_piece {
    struct bytes bytes;
    struct shared *shared; /* NULL, or what `bytes` lies in */
};

/* Sends one message made of the pieces, behind what is queued already. Takes
 * references of its own to shared bytes. Never calls back. One longer than
 * RPC_MESSAGE_MAX ends the stream with ResourceExhausted instead. */
void rpc_send(struct rpc_call *call, const struct rpc_piece *pieces, size_t n);
/* One message of the buffer's bytes and those that the source makes, as with
 * rpc_reply_source. Takes both over. */
void rpc_send_source(struct rpc_call *call, struct buf *buf,
                     struct http2_source *source);
/* One message that is copied. */
void rpc_send_copy(struct rpc_call *call, struct bytes message);

/* Messages, and their bytes on the wire, that the socket hasn't been given yet,
 * the one being sent included. */
size_t rpc_queued_bytes(const struct rpc_call *call);
size_t rpc_queued_messages(const struct rpc_call *call);

/* Ends the stream behind what is queued: 0 for OK, else as rpc_fail. on_done
 * follows later, never from inside this. A second finish does nothing. */
void rpc_finish(struct rpc_call *call, int err);
void rpc_finish_text(struct rpc_call *call, int grpc_code, const char *text);

/* No on_message until rpc_resume. */
void rpc_pause(struct rpc_call *call);
void rpc_resume(struct rpc_call *call);

/* Keeps the call's memory (not its life) and its shard for someone who still
 * points to it; each hold is ended by one release, on the shard's thread. */
void rpc_hold(struct rpc_call *call);
void rpc_release(struct rpc_call *call);

/* ---- the server ------------------------------------------------------ */

struct rpc_config {
    const struct rpc_service *const *services; /* ended by NULL */
    struct shards *shards;   /* where it runs; not started yet */
    uint32_t max_recv_bytes; /* a longer message is ResourceExhausted */
    /* HTTP/2 streams per connection; UINT32_MAX for no limit. */
    uint32_t max_concurrent_streams;
    /* Pings of a client more often than that end its connection. */
    uint64_t keepalive_min_ms;
    /* The server's own pings after that much silence, and how long it waits
     * for an answer; 0 for none. */
    uint64_t keepalive_interval_ms;
    uint64_t keepalive_timeout_ms;
    /* Also grpc_server_handling_seconds. */
    bool extensive_metrics;
    /* For a call that asks for "hasleader: true"; NULL: there is one. Called
     * on any shard's thread. */
    bool (*has_leader)(void *ctx);
    /* Called before a call's handler, on the shard's thread. False: the call waits for
     * rpc_admit or rpc_reject. NULL: no call waits. */
    bool (*admit)(void *ctx, struct rpc_call *call);
    /* The member is a learner: methods that don't say otherwise are refused.
     * NULL: it isn't. Called on any shard's thread. */
    bool (*is_learner)(void *ctx);
    /* The member is about to repair its store: ERR_CORRUPT is reported as
     * UNAVAILABLE, so that clients try another member. NULL: never. Any thread. */
    bool (*is_repairing)(void *ctx);
    /* Optional. Called once for each call, on its shard, when its status is
     * decided. `text` may be NULL. */
    void (*on_status)(struct rpc_call *call, enum grpc_code code,
                      const char *text);
    /* Not NULL: every call fails with UNAVAILABLE before its handler runs, for this
     * reason. */
    const char *unavailable;
    /* Optional. The same for a reason that can change. Any thread. */
    const char *(*refusal)(void *ctx);
    /* What the services find by rpc_local: made and given back on the
     * shard's thread. Both may be NULL. */
    void *(*open_local)(void *ctx, unsigned shard);
    void (*close_local)(void *ctx, void *local);
    void *ctx;
    /* Requests that are no calls, neither by their type nor by their path;
     * NULL: they are refused as grpc does. */
    const struct http2_handler *other;
    void *other_arg;
};

/* `config` is copied; what it points to lives until rpc_close. Never fails:
 * what can't be had at start (memory) ends the process. */
struct rpc_server *rpc_open(const struct rpc_config *config);

/* What http2_protocol needs to serve a connection; lives with the server. */
struct http2_config *rpc_http2(struct rpc_server *server);

/* The member has seen no leader for too long: streams that asked for
 * "hasleader: true" end with "etcdserver: no leader". From any thread. */
void rpc_leader_lost(struct rpc_server *server);

/* The first half of a stop: connections are told to go away, no new call is
 * taken, streams end with "etcdserver: server stopped", calls in flight go
 * on. Returns at once; from any thread. */
void rpc_drain(struct rpc_server *server);

/* Waits for calls in flight, at most `timeout_ms`, then ends all of the shards'
 * connections. Calls rpc_drain where that hasn't been done. Handlers that
 * still hold a call answer it before this returns: who completes them has to
 * be running, or to have completed them by then. Not on the shards. */
void rpc_stop(struct rpc_server *server, uint64_t timeout_ms);
/* Frees everything, after rpc_stop and shards_close. */
void rpc_close(struct rpc_server *server);

/* Calls and connections as of now, for status pages and tests. */
uint64_t rpc_calls_open(const struct rpc_server *server);

#endif
