/* Makes in-process gRPC calls on behalf of clients that use another protocol,
 * such as the JSON gateway. No HTTP/2 stream carries such a call. Handlers,
 * checks, limits, metrics, deadlines and shutdown apply as to any other call.
 *
 *     rpc_local_open -> rpc_local_send* -> rpc_local_half_close ->.
 *         \______ on_message*, on_part*, on_ready* ________________\-> on_end
 *
 * Threads. A call and its callbacks run on one shard's thread. Callbacks come
 * from the event loop, never from inside a function of this header.
 *
 * Lifetime. on_end is called exactly once and last, except that no callback
 * follows rpc_local_cancel. After either, the pointer is invalid. The caller
 * must cancel when its own client disconnects, which happens at the latest when
 * shutdown closes the connections. */
#ifndef CHORAD_RPC_LOCAL_H
#define CHORAD_RPC_LOCAL_H

#include "chorad/base/mem.h"

#include <stdbool.h>
#include <stdint.h>

struct budget_account;
struct rpc_local;
struct rpc_server;
struct shard;

/* Bytes and strings are valid only during the callback. */
struct rpc_local_handler {
    /* Delivers a response message in protobuf wire format. */
    void (*on_message)(void *user, struct bytes message);
    /* Optional. A response of about 100 KB or more is produced incrementally
     * and delivered in parts; the last part goes to on_message. A part can end
     * anywhere, even within a field. Without this callback, the message is
     * buffered until it is complete. */
    void (*on_part)(void *user, struct bytes part);
    /* Optional. More may be sent: see rpc_local_send. */
    void (*on_ready)(void *user);
    /* Optional. Returns the unsent bytes of all responses to the caller's own
     * client. Services use this as backpressure (rpc_backlog). */
    size_t (*backlog)(void *user);
    /* `code` is an enum grpc_code; `text` is "" for GRPC_OK. An error may
     * follow some parts of an incomplete response. */
    void (*on_end)(void *user, int code, const char *text);
};

/* The metadata that other calls carry in HTTP/2 headers. Zeroed memory means an
 * anonymous call without a deadline. Copied, except for the pointers. */
struct rpc_metadata {
    struct bytes token;         /* data is NULL without one */
    struct bytes authorization; /* used if there is no `token` */
    struct bytes api_version;   /* "client-api-version" */
    struct bytes traceparent;
    struct bytes tracestate;
    bool has_leader;      /* "hasleader: true" */
    bool has_certificate; /* as in struct rpc_call */
    /* A member that serves no clients ends the call with ERR_RETRY_ELSEWHERE, and not
     * with its reason. */
    bool is_redirectable;
    /* Monotonic (clock_mono_ns), 0 for none. At this time the call ends with
     * GRPC_DEADLINE_EXCEEDED, even if its handler has not responded. */
    uint64_t deadline_ns;
    /* "127.0.0.1:40312", for the log; lives as long as the call. */
    const char *peer;
    /* The client's connection, or NULL. Cancel the call when it closes. */
    struct connection *connection;
    /* Of the client's connection; NULL for the shard's own. */
    struct budget_account *account;
};

/* Starts a call to `path`, such as "/etcdserverpb.KV/Range". Returns NULL if
 * there is no such method. `handler` must outlive the call. */
struct rpc_local *rpc_local_open(struct rpc_server *server, struct shard *shard,
                                 const char *path,
                                 const struct rpc_metadata *metadata,
                                 const struct rpc_local_handler *handler,
                                 void *user);

/* Sends a message of less than 4 GB, borrowed only until this returns. Unary
 * methods and server streams take one message, bidi streams any number. The
 * message is always accepted. False means that the service is not reading, or
 * that the caller should yield to other calls: wait for on_ready, because
 * further messages would only be buffered. */
bool rpc_local_send(struct rpc_local *local, struct bytes message);
/* Signals that no more messages follow. Optional for methods that take only
 * one. */
void rpc_local_half_close(struct rpc_local *local);

/* Suspends callbacks until rpc_local_resume. The service sees the queued
 * responses as it would with a slow HTTP/2 client (rpc_queued_bytes). */
void rpc_local_pause(struct rpc_local *local);
void rpc_local_resume(struct rpc_local *local);

/* Returns the code of base/err.h that has ended the call. It is 0 after a success, and after
 * an error that was given only as a status and a text. Call it inside on_end. */
int rpc_local_error(const struct rpc_local *local);

/* Cancels the call. Does nothing inside on_end. */
void rpc_local_cancel(struct rpc_local *local);

#endif
