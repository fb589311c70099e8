/* Carries one gRPC call between a client's task and a shard, in place of a connection.
 * The client blocks; the shard's side uses chorad/grpc_local.h. Calls are never freed. */
#ifndef SIM_SERVICES_API_CALL_H
#define SIM_SERVICES_API_CALL_H

#include "chorad/base/loop_task.h"
#include "chorad/grpc_local.h"
#include "message.h"
#include "server.h"

struct api_call_options {
    const char *token;    /* NULL: none */
    uint64_t deadline_ns; /* from the call's arrival; 0: none */
    bool needs_leader;
    bool is_go_client; /* so the member may redirect the call */
    /* The longest delay before each message is sent, and before each message or part of
     * one is read. The client may change it during the call. */
    uint64_t stall_ns;
};

/* Encoded messages, first in, first out. */
struct api_queue {
    struct buf *items;
    size_t n;
    size_t capacity;
    size_t taken;
};

struct api_call {
    struct server *server;
    const ProtobufCMethodDescriptor *method;
    char *path;
    struct api_call_options options;
    bool ended;
    int err; /* once it has ended; ERR_CANCELED if it had no status */
    int64_t
        first_rev; /* the newest revision of any member when it was opened */
    int64_t member_rev; /* the member's revision when it last sent something */
    int64_t compacted_rev; /* the same for its compacted revision */
    int64_t opened_rev;    /* the same two when the call arrived */
    int64_t opened_compacted_rev;
    bool opened_in_startup; /* before the member's first read barrier */
    /* The revision in the header of a response that had begun, and that the server could
     * not complete because of a compaction. 0: none. */
    int64_t cut_rev;

    /* Private to api_call.c. */
    struct shard *shard;
    struct rpc_local *local;
    struct loop_task task;
    struct list link;
    struct api_queue requests;
    struct api_queue responses;
    struct buf parts;
    bool posted;
    bool paused;
};

/* `method` is a service and one of its methods, such as "KV/Range". */
struct api_call *api_call_open(struct server *server, const char *method,
                               struct api_call_options options);
/* `request` is the method's input message. This sets its descriptor, so a compound
 * literal will do. */
void api_call_send(struct api_call *call, void *request);
/* Leaves all responses at the server until the next api_call_receive. */
void api_call_pause(struct api_call *call);
/* Returns the next response, or NULL if the call has ended or the time is up. */
void *api_call_receive(struct api_call *call, uint64_t timeout_ns);
/* Does nothing if the call has ended. */
void api_call_cancel(struct api_call *call);
void api_call_cancel_all(struct server *server);

#endif
