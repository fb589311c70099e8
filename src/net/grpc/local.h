/* Defines an in-process call and its queue of responses. */
#ifndef CHORAD_GRPC_LOCAL_H
#define CHORAD_GRPC_LOCAL_H

#include "chorad/base/budget.h"
#include "chorad/grpc_local.h"
#include "internal.h"

struct local_message {
    struct list link;
    struct buf body;
    struct http2_source *source; /* of what follows the body, or NULL */
};

struct rpc_local {
    struct call *call; /* NULL: a unary one that is answered, or none */
    struct rpc_shard *shard;
    const struct rpc_local_handler *handler;
    void *user;
    const char *peer;
    struct shard_task task;
    struct shard_timer due;
    struct list messages;
    size_t bytes; /* of the messages, their sources included */
    size_t messages_n;
    struct budget_account *account;
    size_t charged; /* for the messages' bodies */
    size_t sent;    /* messages of the caller's */
    int code;
    char *text;  /* NULL for none */
    bool ended;  /* with that code */
    bool posted; /* the task is, or it runs */
    bool above;  /* has been over the marks of on_drained */
    bool held;   /* the service isn't reading */
    bool ready;  /* it does again, and on_ready is to say so */
    bool paused;
    bool over; /* nothing is called any more */
};

extern const struct transport transport_local;

/* There is something to tell, and the caller listens. */
bool local_has_events(const struct rpc_local *local);
/* Has the task run in the shard's next turn. */
void local_post(struct rpc_local *local);
void local_post_events(struct rpc_local *local);

/* The bodies of the messages have grown by `delta`, modulo SIZE_MAX + 1. */
void local_charge(struct rpc_local *local, size_t delta);
/* Takes it out of the queue; the body is the caller's to close. */
struct buf local_take(struct rpc_local *local, struct local_message *message);
void local_drop_source(struct rpc_local *local, struct local_message *message);
/* All that waits. */
void local_drop(struct rpc_local *local);
/* The same, with a status in its place. */
void local_fail(struct rpc_local *local, int err);

#endif
