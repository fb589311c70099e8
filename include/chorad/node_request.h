/* Defines what callers submit to a member's loop: requests for the Raft log,
 * read barriers, tasks, and work for the pool. The caller owns their memory and
 * must keep it until the callback. The functions are in chorad/node.h. */
#ifndef CHORAD_NODE_REQUEST_H
#define CHORAD_NODE_REQUEST_H

#include "chorad/base/list.h"
#include "chorad/base/loop_task.h"
#include "chorad/base/map.h"
#include "chorad/base/mem.h"
#include "chorad/node_health.h"
#include "chorad/request.h"
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

struct query_remainder;

/* Shows whether the client of a request still waits for it. Zeroed memory stands for a
 * request that is always wanted. */
struct node_client {
    uint64_t deadline_ns;        /* monotonic; 0 for none */
    const atomic_bool *canceled; /* NULL, or borrowed until `done` */
};

/* Returns ERR_DEADLINE or ERR_CANCELED if the client has given up, or else 0. */
int node_client_error(const struct node_client *client, uint64_t now_ns);

/* A request that goes through the Raft log. `done` is called exactly once, on
 * the loop. */
struct node_request {
    /* Set by the caller. */
    enum request_kind kind;
    struct bytes payload; /* the encoded request; borrowed until `done` */
    struct bytes user;    /* while auth is on; borrowed by node_propose only */
    uint64_t auth_rev;
    /* The plaintext of a hash in the payload, which only etcd 3.4 needs; borrowed until `done`. */
    struct bytes password;
    /* Once the client has given up, a request that is in no log ends with ERR_DEADLINE
     * or ERR_CANCELED. It could otherwise replace what the client has written since. */
    struct node_client client;
    /* NULL, or an empty remainder (query.h) with its `max`. It gets the part of the
     * response that does not fit, and `done` must take or close it. */
    struct query_remainder *rest;
    void (*done)(struct node_request *request);

    /* Set when `done` is called. */
    int err;
    struct buf body;  /* the encoded response; `done` must take or close it */
    int64_t revision; /* that its entry has created, or 0 */
    uint64_t etcd34_member; /* the cause of ERR_NOT_CAPABLE */
    /* It was not proposed, and `err` follows from this member's state, which may lag. */
    bool refused_by_own_state;

    /* Monotonic, for traces and the slow-request log; 0 if it did not happen. */
    uint64_t queued_ns;
    uint64_t proposed_ns;
    uint64_t received_ns; /* a forwarded entry came back from the leader */
    uint64_t synced_ns;   /* in this member's WAL */
    /* It waited only for the main loop's apply from here on. If earlier entries
     * were being applied, this can precede the other times. */
    uint64_t committed_ns;
    uint64_t applied_ns;
    bool forwarded; /* proposed at a follower */

    /* Private to the node. */
    struct queue_node node;
    uint64_t id;
    uint64_t timeout_ns;
    bool conf_change; /* the entry is a configuration change */
    /* Unless 0, the request fails if this member is not the leader of that term. */
    uint64_t only_term;
    uint64_t term; /* in which it was proposed */
    struct map_node in_map;
    struct node_request *next;
    struct node_request **prev;
    struct shared *entry;
};

/* A read barrier. Once `done` is called with `err` 0, every write that was
 * acknowledged before the barrier started is readable. */
struct node_barrier {
    void (*done)(struct node_barrier *barrier);
    int err;

    /* Private to the node. */
    struct queue_node node;
    struct node_barrier *next;
    uint64_t timeout_ns;
    uint64_t index;
    /* The newest round that started before it arrived. */
    uint64_t earlier_round;
    bool awaits; /* waits for a given index and needs no ReadIndex round */
};

/* A request to transfer leadership to `to`. `done` is called exactly once,
 * possibly before the function returns. Errors: ERR_NOT_LEADER,
 * ERR_BAD_TRANSFEREE, ERR_TIMEOUT_TRANSFER, ERR_STOPPED. */
struct node_transfer {
    uint64_t to;
    void (*done)(struct node_transfer *transfer);
    int err;

    /* Private to the node. */
    struct node_transfer *next;
    uint64_t timeout_ns;
};

/* Each queue has its own share of the threads of libuv's pool, so
 * work never waits behind that of another queue. */
enum node_queue {
    NODE_QUEUE_CLIENT,  /* long reads for clients */
    NODE_QUEUE_STORE,   /* hashes or copies the whole store */
    NODE_QUEUE_INSTALL, /* installs a snapshot from the leader */
    NODE_QUEUE_CLEANUP, /* removes old files, and writes small ones */
    NODE_QUEUES,
};

/* The value of UV_THREADPOOL_SIZE that the queues need: the sum of their threads, and
 * one more for certificate reloads and shutdown. */
#define NODE_POOL_THREADS "8"

/* Blocking work. `run` is called on a thread of libuv's pool, and then `done`
 * on the loop. */
struct node_work {
    void (*run)(struct node_work *work);
    void (*done)(struct node_work *work);
    enum node_queue queue;

    /* Private to the node. */
    struct list link;
    uv_work_t uv;
};

#endif
