/* Defines an in-process call and its queue of responses. */
#ifndef CHORAD_GRPC_LOCAL_H
#define CHORAD_GRPC_LOCAL_H

#include "chorad/base/budget.h"
#include "chorad/grpc_local.h"
#include "internal.h"

struct local_message {
    struct list link;
    struct buf body;
    struct http2_source *source; /* produces the bytes after `body`, or NULL */
};

struct rpc_local {
    /* NULL once a unary call has responded, or any call has closed */
    struct call *call;
    struct rpc_shard *shard;
    const struct rpc_local_handler *handler;
    void *user;
    const char *peer;
    struct connection *connection;
    struct loop_task task;
    struct shard_timer due;
    struct list messages;
    size_t bytes; /* of the messages, their sources included */
    size_t messages_n;
    struct budget_account *account;
    size_t charged; /* for the messages' bodies */
    size_t sent;    /* messages that the caller has sent */
    int err;        /* see rpc_local_error */
    int code;
    char *text;  /* NULL for none */
    bool ended;  /* `err`, `code` and `text` are set */
    bool posted; /* `task` is queued or running */
    bool above;  /* the queue reached an on_drained threshold */
    bool held;   /* the service isn't reading */
    bool ready;  /* on_ready is due */
    bool paused;
    bool over; /* no more callbacks follow */
};

extern const struct transport transport_local;

/* True if a callback is due and the caller has not paused or cancelled. */
bool local_has_events(const struct rpc_local *local);
/* Schedules `task` for the shard's next loop iteration. */
void local_post(struct rpc_local *local);
void local_post_events(struct rpc_local *local);

/* Adds `delta`, modulo SIZE_MAX + 1, to the budget charge for the bodies. */
void local_charge(struct rpc_local *local, size_t delta);
/* Dequeues and frees the message. Returns its body, which the caller closes. */
struct buf local_take(struct rpc_local *local, struct local_message *message);
void local_drop_source(struct rpc_local *local, struct local_message *message);
/* Discards all queued messages. */
void local_drop(struct rpc_local *local);
/* Discards all queued messages, and sets the status for `err`. */
void local_fail(struct rpc_local *local, int err);

#endif
