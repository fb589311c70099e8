/* Counts the load of gRPC and gateway calls by client and by key prefix.
 *
 * Each shard has its own lists (base/top_list.h), so counting takes no lock. A unary
 * call is counted when it ends, and a stream with each message.
 *
 *   requests  unary calls, and the messages that streams receive
 *   bytes     of the protobuf messages in both directions
 *   time      from arrival to response, except for streams and lock waiters */
#ifndef CHORAD_GRPC_LOAD_H
#define CHORAD_GRPC_LOAD_H

#include "chorad/base/top_list.h"
#include "chorad/grpc.h"

/* The kinds of names. */
enum rpc_load_kind { RPC_LOAD_ADDRESS, RPC_LOAD_USER, RPC_LOAD_PREFIX };

/* Nothing is counted without this. Call it before the shards start. */
void rpc_load_enable(struct rpc_server *server);

/* Counts the call under this user instead of its address. A worker thread may do
 * this for a unary call that it executes. */
void rpc_load_set_user(const struct rpc_call *call, struct bytes user);
/* Also counts the call under the key's prefix. On a bidirectional stream this
 * applies only to the message that is being received, or else to the next one sent. */
void rpc_load_set_key(struct rpc_call *call, struct bytes key);

/* Zeroed by the caller, who sets `done` and later closes both reports. */
struct rpc_load_report {
    void (*done)(struct rpc_load_report *report); /* on a shard */
    struct top_report clients;
    struct top_report prefixes;
    uint64_t window_ns; /* the time that they cover */

    struct rpc_shard *shard;
    struct loop_task task;
};

/* Visits each shard in turn and copies its lists. Any thread, after rpc_load_enable.
 * The shards must run until `done` is called. */
void rpc_load_collect(struct rpc_server *server,
                      struct rpc_load_report *report);

#endif
