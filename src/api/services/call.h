/* Provides what every service needs for a call: the caller's identity, request
 * decoding, proposals, loop jobs, read barriers and timing. It depends on no
 * service.
 *
 * Everything here is called on the thread of the call's shard, unless it says
 * otherwise. What the store holds is behind services/access.h. */
#ifndef CHORAD_SERVICES_CALL_H
#define CHORAD_SERVICES_CALL_H

#include "services/closed.h"
#include "services/config.h"

#include "chorad/base/err.h"
#include "chorad/base/fair_queue.h"
#include "chorad/base/metrics.h"
#include "chorad/grpc.h"
#include "chorad/grpc_load.h"

#include <stdatomic.h>

/* The types of etcd_server_request_duration_seconds. */
enum service_type {
    SERVICE_RANGE,
    SERVICE_READONLY_TXN,
    SERVICE_PUT,
    SERVICE_DELETE_RANGE,
    SERVICE_TXN,
    SERVICE_COMPACTION,
    SERVICE_LEASE_GRANT,
    SERVICE_LEASE_REVOKE,
    SERVICE_ALARM,
    SERVICE_AUTHENTICATE,
    SERVICE_AUTH_ENABLE,
    SERVICE_AUTH_DISABLE,
    SERVICE_AUTH_STATUS,
    SERVICE_USER_ADD,
    SERVICE_USER_DELETE,
    SERVICE_USER_GET,
    SERVICE_USER_LIST,
    SERVICE_USER_CHANGE_PASSWORD,
    SERVICE_USER_GRANT_ROLE,
    SERVICE_USER_REVOKE_ROLE,
    SERVICE_ROLE_ADD,
    SERVICE_ROLE_DELETE,
    SERVICE_ROLE_GET,
    SERVICE_ROLE_LIST,
    SERVICE_ROLE_GRANT_PERMISSION,
    SERVICE_ROLE_REVOKE_PERMISSION,
    SERVICE_TYPES, /* their number */
};

/* ---- what all calls share ------------------------------------------------ */

struct access_source;
struct admin;
struct changes;
struct password_pool;
struct proposal_queue;
struct wait_queues;
struct watch_shard;

/* Runs loop jobs one at a time, because each needs memory in proportion to the data,
 * outside the memory budget. Belongs to the main loop. */
struct job_slot {
    struct list waiting;
    bool busy;
    bool starting;
};

struct services {
    struct services_config config;
    struct node *node;
    struct mvcc *mvcc;
    struct auth *auth;
    const atomic_bool *auth_on;
    /* Made with the first value; failed, succeeded. */
    struct metric_histogram *_Atomic took[SERVICE_TYPES][2];
    struct metric_histogram *_Atomic range_took[2];
    struct metric *slow_apply;
    /* Each is the matter of one folder, which knows what is in it. */
    struct admin *admin;
    struct password_pool *passwords;
    struct job_slot listings; /* of a lease's many keys */
    struct job_slot sorts;    /* of large ranges */
    /* Lists, only ever added to. */
    _Atomic(struct changes *) changes;
    _Atomic(struct watch_shard *) watch_shards;
};

/* A shard's own. */
struct service_local {
    struct services *services;
    unsigned index;
    struct access_source *source;      /* to the store: access.h */
    struct call_barrier *last_barrier; /* of those that have yet to leave */
    struct proposal_queue *proposals;
    /* Made when they are first wanted, NULL before; given back by
     * services_close. */
    struct changes *changes;
    struct watch_shard *watch;
    /* The same, but given back with the shard. */
    struct wait_queues *queues;
};

static inline struct services *services_of(const struct rpc_call *call)
{
    return rpc_ctx(call->shard);
}

static inline struct service_local *local_of(const struct rpc_call *call)
{
    return rpc_local(call->shard);
}

/* ---- call.c: request and answer ------------------------------------------ */

/* Answers bytes that don't decode, as grpc-go does. */
void call_fail_malformed(struct rpc_call *call);
/* The same for a string field that isn't UTF-8. */
void call_fail_utf8(struct rpc_call *call);

/* Unpacks the request into the call's arena; NULL: it has been answered. */
void *call_unpack(struct rpc_call *call,
                  const ProtobufCMessageDescriptor *type);

/* Cluster and member id, term and the current revision. Any thread. */
struct apply_header call_header(const struct rpc_call *call);
/* The same for an answer made with protobuf-c. */
Etcdserverpb__ResponseHeader call_pb_header(const struct rpc_call *call);

/* Answers with what is in the shard's scratch buffer: copied if it is short,
 * handed over if it isn't. Returns how many bytes. */
size_t call_reply_scratch(struct rpc_call *call, struct buf *scratch);

/* The client has as much to take as a stream should have waiting (grpc.h):
 * on_drained tells when that is over. */
bool call_is_full(const struct rpc_call *call);

/* ---- identity.c: who a call comes from, and what they may ---------------- */

static inline bool call_auth_on(const struct rpc_call *call)
{
    return atomic_load_explicit(services_of(call)->auth_on,
                                memory_order_relaxed);
}

/* Identifies the user by the token, or else by the client certificate, and counts the
 * call's load under that user. who->rev is 0 without credentials, or if authentication
 * is disabled. ERR_AUTH_TOKEN for an invalid token. For a unary call, any thread. */
int call_identify(const struct rpc_call *call, struct auth_who *who);

/* Anybody known, root. False: it has been answered. */
bool call_require_user(struct rpc_call *call);
bool call_require_root(struct rpc_call *call);

/* Before the handler. False: the call waits until this member has caught up for the
 * first time, or has applied the entry that issued the call's token. */
bool call_admit(struct rpc_call *call);

/* ---- barrier.c: reads that see all that was acknowledged ----------------- */

/* In memory that lives as long as the wait; the first two are the caller's to
 * set. */
struct call_barrier {
    struct rpc_call *call;
    /* On the shard. err: there is no leader, the server stops. */
    void (*then)(struct call_barrier *barrier, int err);
    uint64_t ended_ns;         /* for `then`; 0 if there was no wait */
    struct call_barrier *next; /* of the same turn */
    struct node_barrier node;
    struct rpc_task task;
};

/* Calls `then` when a read of this member shows everything that had been
 * acknowledged anywhere before: at once, before this returns, where nothing
 * has to be waited for. */
void call_barrier(struct call_barrier *barrier);

/* ---- loop_job.c: to the loop and back ------------------------------------ */

/* A unary call's work that belongs to the loop, or to a worker thread. In the
 * call's arena, which is the steps' own while they run. */
struct loop_job {
    struct rpc_call *call;
    /* On the loop, one of them or none: `run` is done when it returns, `begin`
     * calls loop_job_resume, at once or later. An error skips the worker. */
    int (*run)(struct loop_job *job);
    void (*begin)(struct loop_job *job);
    /* On a worker thread, after that; optional. */
    int (*worker)(struct loop_job *job);
    /* On the shard, when all that has gone well; NULL: with `body`. */
    void (*reply)(struct loop_job *job);
    struct buf body; /* the answer */
    size_t behind;   /* bytes of it that `reply` has elsewhere */
    void *state;

    int err;
    struct job_slot *slot; /* NULL: none; held until the worker is done */
    bool linearizable;
    struct list link; /* in the slot's waiting list */
    struct node_barrier barrier;
    struct node_task there;
    struct node_work work;
    struct rpc_task back;
};

/* Zeroed, for the caller to fill in. */
struct loop_job *loop_job_new(struct rpc_call *call);
/* With `linearizable` a read barrier comes first. */
void loop_job_start(struct loop_job *job, bool linearizable);
/* For a `begin` of a job without a slot: waits for this one, then calls `begin` again. */
void loop_job_enter(struct loop_job *job, struct job_slot *slot);
/* What `begin` has begun has come to `err`. The loop. */
void loop_job_resume(struct loop_job *job, int err);

/* ---- propose.c: through the log ------------------------------------------ */

/* One request of a call on its way through the log; in the call's arena. The
 * first four are the caller's to set. */
struct call_proposal {
    struct rpc_call *call;
    enum service_type type;
    uint64_t start_ns; /* what the request's duration is counted from */
    /* On the shard; `request` has the error or the answer, whose body is
     * `done`'s to take or close. */
    void (*done)(struct call_proposal *proposal);
    struct node_request request;
    uint64_t took_ns; /* set when `done` is called */
    struct rpc_task back;
    struct fair_item item;
};

/* A shard's queue of proposals. It is empty when it is closed. */
struct proposal_queue *proposal_queue_open(struct services *services);
void proposal_queue_close(struct proposal_queue *queue);

/* Checks the size and proposes; the payload lives as long as the call. `done`
 * may come before this returns. It is proposed even if the client has gone. */
void call_proposal_start(struct call_proposal *proposal, enum request_kind kind,
                         struct bytes payload);

/* Proposes the payload and answers the call with what comes of it. It is
 * dropped if the call is canceled or times out while it is queued. */
void call_propose(struct rpc_call *call, enum service_type type,
                  enum request_kind kind, struct bytes payload);

bool call_has_room(const struct rpc_call *call, uint64_t cost);
/* Where there is none: raises the alarm, if it isn't up yet, so that a client
 * that is told of no room finds the alarm. `call` and `done` are the caller's
 * to set. */
void call_raise_full(struct call_proposal *proposal);
/* There is room for that cost. False: the call is answered, once the alarm is
 * up. */
bool call_within_quota(struct rpc_call *call, uint64_t cost);

/* An id for a lease that has never been one: positive. */
int64_t call_lease_id(const struct rpc_call *call);

/* ---- metrics.c: how long it took ----------------------------------------- */

void call_metrics_open(struct services *services);

/* Both on any thread. */
void call_observe(const struct rpc_call *call, enum service_type type,
                  bool success, uint64_t took_ns);
void call_observe_range(const struct rpc_call *call, bool success,
                        uint64_t took_ns);

/* Logs a unary call that took longer than it should; to be called before the
 * answer. `request` is NULL for what didn't go through the log. */
void call_log_slow(struct rpc_call *call, uint64_t took_ns,
                   const struct node_request *request, size_t reply_bytes);
/* Logs and counts a read that took longer than it should. */
void call_log_slow_read(struct rpc_call *call, const char *prefix,
                        uint64_t took_ns, size_t reply_bytes, int err);

#endif
