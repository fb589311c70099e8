/* Calls from inside: a part of this server calls a gRPC method for a client
 * that speaks something else, as the JSON gateway does. No HTTP/2 stream
 * carries such a call. All else is as for any other: handlers, checks, limits,
 * metrics, deadlines, and the end of calls when the server stops.
 *
 *     rpc_local_open -> rpc_local_send* -> rpc_local_half_close ->.
 *         \______ on_message*, on_part*, on_ready* ________________\-> on_end
 *
 * Threads. Everything happens on the thread of one shard, the callbacks too.
 * They come from its loop, never from inside a function below: what is called
 * here has returned before its answer comes.
 *
 * The end. on_end comes exactly once and last, unless rpc_local_cancel was
 * called, after which nothing comes. With either the pointer is no longer good.
 * Who calls has to cancel when its own client leaves, which happens at the
 * latest when the server stops and closes its connections. */
#ifndef CHORAD_RPC_LOCAL_H
#define CHORAD_RPC_LOCAL_H

#include "chorad/base/mem.h"

#include <stdbool.h>
#include <stdint.h>

struct budget_account;
struct rpc_local;
struct rpc_server;
struct shard;

/* Bytes and texts are lent for the time of the callback. */
struct rpc_local_handler {
    /* A message of the answer, as protobuf has it on the wire. */
    void (*on_message)(void *user, struct bytes message);
    /* Optional. An answer of some 100 KB or more is made while its receiver
     * takes it, and comes in parts then, the last of them by on_message. A part
     * can end anywhere, also within a field. Without this function the
     * message is kept until it is whole. */
    void (*on_part)(void *user, struct bytes part);
    /* Optional. More may be sent: see rpc_local_send. */
    void (*on_ready)(void *user);
    /* Optional. Bytes that the caller's own client has yet to take, of whatever it
     * has asked for: a service makes less for it then (rpc_backlog). */
    size_t (*backlog)(void *user);
    /* `code` is an enum grpc_code; `text` is "" for GRPC_OK. An answer in parts
     * may end with an error behind some of them. */
    void (*on_end)(void *user, int code, const char *text);
};

/* What HTTP/2's fields say of other calls. Zeroed is a call of nobody, without
 * a deadline. Copied, except for `peer`. */
struct rpc_metadata {
    struct bytes token;         /* data is NULL without one */
    struct bytes authorization; /* the token where there is no other */
    struct bytes api_version;   /* "client-api-version" */
    struct bytes traceparent;
    struct bytes tracestate;
    bool has_leader; /* "hasleader: true" */
    /* Monotonic (clock_mono_ns), 0 for none. The call ends then with
     * GRPC_DEADLINE_EXCEEDED, whether its handler has answered or not. */
    uint64_t deadline_ns;
    /* "127.0.0.1:40312", for the log; lives as long as the call. */
    const char *peer;
    /* Of the client's connection; NULL for the shard's own. */
    struct budget_account *account;
};

/* Calls the method of `path`, "/etcdserverpb.KV/Range". NULL: there is none.
 * `handler` lives as long as the call. */
struct rpc_local *rpc_local_open(struct rpc_server *server, struct shard *shard,
                                 const char *path,
                                 const struct rpc_metadata *metadata,
                                 const struct rpc_local_handler *handler,
                                 void *user);

/* Sends a message, below 4 GB and lent for the time of the call: one to a unary
 * method or a server stream, any number to others. It is always taken; false:
 * the service isn't reading, or others are to have their turn, and the next
 * message has to wait for on_ready. Until then it would only fill memory. */
bool rpc_local_send(struct rpc_local *local, struct bytes message);
/* No message follows. Needn't be said where there is only one. */
void rpc_local_half_close(struct rpc_local *local);

/* The receiver is full: no callback until rpc_local_resume. The service sees
 * what waits as it does with a slow client on HTTP/2 (rpc_queued_bytes). */
void rpc_local_pause(struct rpc_local *local);
void rpc_local_resume(struct rpc_local *local);

/* The client has gone. From inside on_end it does nothing. */
void rpc_local_cancel(struct rpc_local *local);

#endif
