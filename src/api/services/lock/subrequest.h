/* Declares sub-requests, which the Lock and Election services make on behalf of
 * their callers during a call.
 *
 * They go through the same checks as if the caller had sent them, and through
 * the log by call_proposal_start, which knows the call: its caller's identity
 * goes with it there. What a call learns without a request is the keys of a
 * prefix, from wait_queue_join, which asks whether the caller may. */
#ifndef CHORAD_SERVICES_LOCK_SUBREQUEST_H
#define CHORAD_SERVICES_LOCK_SUBREQUEST_H

#include "services/call.h"

/* One at a time; in the call's arena. */
struct subrequest {
    struct call_proposal proposal;
    /* On the shard, once for each request; `response` is lent. */
    void (*then)(struct subrequest *request, int err, struct bytes response);
};

/* All of these may call `then` before they return. */
void subrequest_txn(struct subrequest *request, struct rpc_call *call,
                    const Etcdserverpb__TxnRequest *txn,
                    void (*then)(struct subrequest *, int, struct bytes));
void subrequest_delete(struct subrequest *request, struct rpc_call *call,
                       struct bytes key,
                       void (*then)(struct subrequest *, int, struct bytes));
/* A lease for a call that has brought none. *lease is set at once. */
void subrequest_grant(struct subrequest *request, struct rpc_call *call,
                      int64_t *lease,
                      void (*then)(struct subrequest *, int, struct bytes));

/* The answer's header, in the call's arena; NULL: it can't be read. Good for
 * every kind of answer, since the header is always the first field. */
Etcdserverpb__ResponseHeader *subrequest_header(struct rpc_call *call,
                                                struct bytes response);

/* ---- the end of the call itself ------------------------------------------ */

/* Packs the message into the shard's scratch buffer and answers with it. */
void lock_reply(struct rpc_call *call, const ProtobufCMessage *message);

/* Fails the call, or ends its stream, as etcd does: whatever a sub-request has
 * met reaches the client as Unknown, with the text that it has, but for the end
 * of the call itself, and of the server. */
void lock_fail(struct rpc_call *call, int err);

/* Of a call that was given up: its deadline, or the client. */
int lock_end_reason(const struct rpc_call *call);

#endif
