/* Declares sub-requests, which the Lock and Election services make on behalf of
 * their callers during a call.
 *
 * They pass the same checks as if the caller had sent them, and call_proposal_start
 * proposes them with the caller's identity. The only data that a call obtains
 * without a request is the keys of a prefix, from wait_queue_join, which checks the
 * caller's permission. */
#ifndef CHORAD_SERVICES_LOCK_SUBREQUEST_H
#define CHORAD_SERVICES_LOCK_SUBREQUEST_H

#include "services/call.h"

/* Runs one request at a time. Allocated in the call's arena. */
struct subrequest {
    struct call_proposal proposal;
    /* Runs on the shard, once per request. `response` is borrowed. */
    void (*then)(struct subrequest *request, int err, struct bytes response);
    enum request_kind kind;
    struct bytes payload; /* in the call's arena */
    struct node_client client;
};

/* All of these may call `then` before they return. */
void subrequest_txn(struct subrequest *request, struct rpc_call *call,
                    const Etcdserverpb__TxnRequest *txn,
                    void (*then)(struct subrequest *, int, struct bytes));
/* Like subrequest_txn, but proposes it even if the client has given up. */
void subrequest_cleanup(struct subrequest *request, struct rpc_call *call,
                        const Etcdserverpb__TxnRequest *txn,
                        void (*then)(struct subrequest *, int, struct bytes));
void subrequest_delete(struct subrequest *request, struct rpc_call *call,
                       struct bytes key,
                       void (*then)(struct subrequest *, int, struct bytes));
/* Grants a lease for a call that specified none. Sets *lease immediately. */
void subrequest_grant(struct subrequest *request, struct rpc_call *call,
                      int64_t *lease,
                      void (*then)(struct subrequest *, int, struct bytes));

/* Decodes the response's header into the call's arena; NULL if it is malformed.
 * Works for every response type, because the header is always the first field. */
Etcdserverpb__ResponseHeader *subrequest_header(struct rpc_call *call,
                                                struct bytes response);

/* ---- finishing the call ---- */

/* Packs the message into the shard's scratch buffer and responds with it. */
void lock_reply(struct rpc_call *call, const ProtobufCMessage *message);

/* Fails the call or its stream as etcd does: the client receives UNKNOWN with the
 * error's text, except for ERR_CANCELED, ERR_DEADLINE, ERR_STOPPED and ERR_SPACE_LIMIT,
 * which keep their codes. */
void lock_fail(struct rpc_call *call, int err);

/* For a canceled call, returns ERR_DEADLINE if it has expired, or else ERR_CANCELED. */
int lock_end_reason(const struct rpc_call *call);

#endif
