/* Provides what every service needs for a call: the caller's identity, request
 * decoding, proposals, loop jobs, read barriers and timing. It depends on no
 * service.
 *
 * Everything here is called on the thread of the call's shard, unless noted
 * otherwise. services/access.h guards the store's content. */
#ifndef CHORAD_SERVICES_CALL_H
#define CHORAD_SERVICES_CALL_H

#include "services/closed.h"
#include "services/config.h"
#include "services/service_limits.h"

#include "chorad/base/err.h"
#include "chorad/base/fair_queue.h"
#include "chorad/base/metrics.h"
#include "chorad/base/quote.h"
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

struct access_guards;
struct access_source;
struct admin_service;
struct changes;
struct pool;
struct proposal_queue;
struct recent_use;
struct wait_queues;
struct watch_shard;

/* Runs loop jobs one at a time, to bound a resource that the memory budget does not
 * cover, such as a copy of the data or requests to peers. Belongs to the main loop. */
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
    struct space_limits *space_limits;
    /* Created on first use. The last index is 0 for failure and 1 for success. */
    struct metric_histogram *_Atomic took[SERVICE_TYPES][2];
    struct metric_histogram *_Atomic range_took[2];
    struct metric *slow_apply;
    struct recent_use *recent_use;
    uint64_t tokens_renewed_ns; /* see call_renew_tokens */
    /* Each of these belongs to the service that uses it. */
    struct admin_service *admin;
    struct pool *passwords;
    _Atomic uint64_t login_wait_ns; /* see services_take_login_wait_ns */
    struct job_slot listings;       /* of a lease's many keys */
    struct job_slot sorts;          /* of large ranges */
    /* Lists that only grow until services_close. */
    _Atomic(struct changes *) changes;
    _Atomic(struct watch_shard *) watch_shards;
};

/* The services' state on one shard. */
struct service_local {
    struct services *services;
    unsigned index;
    struct access_source *source; /* see access.h */
    struct access_guards *guards; /* see access_guard.h */
    /* The last one not yet sent to the loop. */
    struct call_barrier *last_barrier;
    /* Set while admission starts a call that has already passed a barrier. */
    const struct rpc_call *confirmed;
    struct proposal_queue *proposals;
    /* NULL until first use; freed by services_close. */
    struct changes *changes;
    struct watch_shard *watch;
    /* NULL until first use; freed by services_close_local. */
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

/* ---- call.c: requests and responses ---- */

/* Fails the call with grpc-go's error for a request that cannot be decoded. */
void call_fail_malformed(struct rpc_call *call);
/* The same for a string field that isn't UTF-8. */
void call_fail_utf8(struct rpc_call *call);

/* Unpacks the request into the call's arena. NULL: the call has been failed. */
void *call_unpack(struct rpc_call *call,
                  const ProtobufCMessageDescriptor *type);

/* Returns the cluster id, member id, term and current revision. Any thread. */
struct apply_header call_header(const struct rpc_call *call);
/* The same, for a response built with protobuf-c. */
Etcdserverpb__ResponseHeader call_pb_header(const struct rpc_call *call);

/* Responds with the shard's scratch buffer, which is copied if it is short and
 * handed over otherwise. Returns the response size in bytes. */
size_t call_reply_scratch(struct rpc_call *call, struct buf *scratch);

/* Returns whether the stream's send queue has reached its limit (grpc.h). on_drained
 * is called when it has drained. */
bool call_is_full(const struct rpc_call *call);

/* ---- identity.c: the caller's identity and privileges ---- */

static inline bool call_auth_on(const struct rpc_call *call)
{
    return atomic_load_explicit(services_of(call)->auth_on,
                                memory_order_relaxed);
}

/* Only etcd's Go client is known to retry calls and to resume streams after
 * ERR_RETRY_ELSEWHERE. It sends its version with every call. */
static inline bool call_is_from_go_client(const struct rpc_call *call)
{
    return call->api_version.len > 0;
}

/* call.c: the `on_learner` of Watch and LeaseKeepAlive. */
bool call_stream_on_learner(const struct rpc_call *call);

/* call.c: an `on_redirect` for streams of events. Ends the stream with
 * ERR_NO_LEADER if it requires a leader and this member has followed none for
 * too long. */
void call_end_if_leader_lost(struct rpc_call *call);

/* Identifies the user by the token, or else by the client certificate, and counts the
 * call's load under that user. who->rev is 0 without credentials, or if authentication
 * is disabled. ERR_AUTH_TOKEN for an invalid token. For a unary call, any thread. */
int call_identify(const struct rpc_call *call, struct auth_who *who);

/* The same for a permission check on this member. Only a JWT is outdated by a change of other
 * users or roles, so any other caller gets AUTH_ANY_REVISION. */
int call_identify_for_check(const struct rpc_call *call, struct auth_who *who);

/* Records the call and its user for the limit on connections; see connection_set_user. */
void call_identify_connection(const struct rpc_call *call);

/* Require an authenticated user, or root, if auth is enabled. False: the call has
 * been failed. */
bool call_require_user(struct rpc_call *call);
bool call_require_root(struct rpc_call *call);

/* ---- tokens.c: unknown tokens, and those of open calls ---- */

/* Runs before the handler. False: the call's token is unknown, so the call waits until
 * this member has applied the entry that issued it, and has asked the other members. */
bool call_admit(struct rpc_call *call);

/* Renews the simple tokens of all open calls, if that is due. A client that only watches,
 * or waits for a lock, needs its token again after a failover. Main loop only. */
void call_renew_tokens(struct services *services, struct rpc_server *server);

/* ---- barrier.c: linearizable reads ---- */

/* Must stay allocated until `then` is called. The caller sets the first two fields. */
struct call_barrier {
    struct rpc_call *call;
    /* Runs on the shard. ERR_TIMEOUT, for example without a leader;
     * ERR_STOPPED during shutdown. */
    void (*then)(struct call_barrier *barrier, int err);
    uint64_t ended_ns;         /* for `then`; 0 if there was no wait */
    struct call_barrier *next; /* in the same batch */
    struct node_barrier node;
    struct loop_task task;
};

/* Calls `then` once a local read reflects every write that any member acknowledged
 * before this call. If no wait is needed, `then` runs before this returns. */
void call_barrier(struct call_barrier *barrier);

/* ---- loop_job.c: to the loop and back ------------------------------------ */

/* The part of a unary call that runs on the main loop or a worker thread. It is in
 * the call's arena, which each step has to itself while it runs. */
struct loop_job {
    struct rpc_call *call;
    /* Run on the main loop; set at most one. `run` is synchronous. `begin` must call
     * loop_job_resume, immediately or later. An error skips the worker. */
    int (*run)(struct loop_job *job);
    void (*begin)(struct loop_job *job);
    /* Optional. Runs next, on a worker thread. */
    int (*worker)(struct loop_job *job);
    /* Sends the response on the shard, if all steps succeeded. NULL: sends `body`. */
    void (*reply)(struct loop_job *job);
    struct buf body; /* the response */
    void *state;

    int err;
    struct job_slot *slot; /* NULL: none; held until the worker is done */
    bool linearizable;
    struct list link; /* in the slot's waiting list */
    struct node_barrier barrier;
    struct backlog_wait backlog;
    struct loop_task there;
    struct node_work work;
    struct loop_task back;
};

/* Allocates a zeroed job in the call's arena, for the caller to fill in. */
struct loop_job *loop_job_new(struct rpc_call *call);
/* Starts the job, after a read barrier if `linearizable` is set. */
void loop_job_start(struct loop_job *job, bool linearizable);
/* Starts a job that changes the cluster, unless the call's cancellation has arrived. */
void loop_job_start_change(struct loop_job *job);
/* Waits for `slot`, then continues with a new `begin` step, or with the worker if that is
 * NULL. Call it at most once, from the job's first `begin`. */
void loop_job_enter(struct loop_job *job, struct job_slot *slot,
                    void (*begin)(struct loop_job *job));
/* Completes the job's `begin` step with the result `err`. Main loop only. */
void loop_job_resume(struct loop_job *job, int err);

/* ---- propose.c: Raft proposals ---- */

/* Describes the call's client to the node, which proposes nothing that the client has
 * given up on. */
struct node_client call_client(const struct rpc_call *call);

/* One Raft proposal of a call, in the call's arena. The caller sets the first four
 * fields. */
struct call_proposal {
    struct rpc_call *call;
    enum service_type type;
    uint64_t start_ns; /* the start of the request's measured duration */
    /* Runs on the shard. `request` has the error or the response. `done` must take
     * or close the response body. */
    void (*done)(struct call_proposal *proposal);
    struct node_request request;
    uint64_t took_ns;          /* set when `done` is called */
    struct node_caller caller; /* only with an audit log */
    struct backlog_wait backlog;
    bool has_caught_up; /* a read barrier has passed since its first attempt */
    struct loop_task back;
    struct fair_item item;
    struct list in_window; /* empty once it has left the window */
};

/* A shard's queue of proposals. It must be empty when it is closed. */
struct proposal_queue *proposal_queue_open(struct services *services);
void proposal_queue_close(struct proposal_queue *queue);

/* Returns whether an entry with a payload of `len` bytes would exceed --max-request-bytes. */
bool call_exceeds_entry_size(const struct rpc_call *call,
                             const struct auth_who *who, enum request_kind kind,
                             size_t len);

/* Checks the size and proposes the payload's plain encoding, unless `client` gives up first. The
 * payload must have been decoded without an error, and must live as long as the call. `done`
 * may run before this returns. */
void call_proposal_start(struct call_proposal *proposal, enum request_kind kind,
                         struct bytes payload, struct node_client client);

/* Proposes the payload for the call's client, and responds with the result. */
void call_propose(struct rpc_call *call, enum service_type type,
                  enum request_kind kind, struct bytes payload);

/* The same, for a payload that has the hash of `password`. */
void call_propose_password(struct rpc_call *call, enum service_type type,
                           enum request_kind kind, struct bytes payload,
                           struct bytes password);
/* Fails the call with ERR_NOT_CAPABLE, the member and the remedy. `lack` says why etcd 3.4
 * cannot apply the request. */
void call_fail_for_etcd34(struct rpc_call *call, uint64_t member,
                          const char *lack);

/* Returns a positive lease id that has not been generated before. */
int64_t call_lease_id(const struct rpc_call *call);

/* ---- room.c: the quota ---- */

/* Returns whether a write of that cost fits in the backend quota. */
bool call_has_room(const struct rpc_call *call, uint64_t cost);
/* For a write that does not fit: calls `then` on the shard with the result of
 * node_ask_room, possibly before this returns. */
void call_ask_room(struct rpc_call *call, uint64_t cost,
                   void (*then)(void *arg, int err), void *arg);
/* Checks the quota for the handler `open`. If it returns false, it later fails the call
 * with ERR_NO_SPACE, or calls `open` again. */
bool call_within_quota(struct rpc_call *call, uint64_t cost,
                       void (*open)(struct rpc_call *call));

/* ---- space_limits.c: the limits of prefixes ---- */

/* Check a valid request before it is proposed. ERR_SPACE_LIMIT, or the error of the
 * permission check if the caller may not make that write anyway. */
int call_admit_put(struct rpc_call *call, const Etcdserverpb__PutRequest *req);
int call_admit_txn(struct rpc_call *call, const Etcdserverpb__TxnRequest *req);
/* As rpc_fail, but gives ERR_SPACE_LIMIT the text that names the prefix and the limit. */
void call_fail(struct rpc_call *call, int err);

/* ---- metrics.c: request latency ---- */

void call_metrics_open(struct services *services);

/* Both record a duration in a histogram. Any thread. */
void call_observe(const struct rpc_call *call, enum service_type type,
                  bool success, uint64_t took_ns);
void call_observe_range(const struct rpc_call *call, bool success,
                        uint64_t took_ns);

/* ---- audit.c: the audit log ---- */

/* Returns the caller's name as printable text in the call's arena: the authenticated user, or
 * else the common name of its certificate, or else "". */
const char *call_user(struct rpc_call *call);
/* Keeps the name of a caller that has just been identified. Its request may end that login. */
void call_keep_user(struct rpc_call *call, const struct auth_who *who);

/* Returns the type of the call's request, or NULL if it has none worth describing. */
const ProtobufCMessageDescriptor *call_request_type(
    const struct rpc_call *call);

/* Returns the request as text for a log, without any secret, or "". A call that is known to have
 * succeeded keeps a user's whole name, even if it has deleted that user. */
char *call_describe_request(struct rpc_call *call, bool has_succeeded,
                            struct arena *arena);
/* Returns the name in a login, or in a request about a user. No log may take it from elsewhere. */
struct quoted_login call_login_name(struct rpc_call *call, struct arena *arena);

/* Returns a record with the caller and the method. It borrows from the call. */
Chorad__AuditRecord call_audit_record(struct rpc_call *call);
/* Records a watch that the caller has no permission for, if there is an audit log. */
void call_audit_refused_watch(struct rpc_call *call, struct bytes key,
                              struct bytes end, int err);

#endif
