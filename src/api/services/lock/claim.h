/* Declares claims. A claim is the state of a Lock or Campaign call until it
 * acquires the name.
 *
 *            lease given
 *   NEW ------------------> CLAIMING ---------------> WAITING --first--> won
 *     \--none--> GRANTING --^     \                   ^    \
 *                                  \--other value--> CHANGING    first after
 *                                                          \     others
 *                                                           v
 *                                                        CHECKING --> won
 *
 *   client cancels --> RELEASING, if the key is to be deleted --> failed
 *   key is deleted in WAITING or CHECKING, or a request fails --> failed
 *
 * A canceled call that found an older key in the queue deletes its own key, even
 * if an earlier call with the same lease created it. A key that was the first
 * at once stays, because the client may hold the lock with it through another
 * call. That is impossible if the call has granted the lease itself, so such a
 * key is always deleted. Shutdown keeps the keys, so a client that retries with
 * the same lease keeps its position in the queue. */
#ifndef CHORAD_SERVICES_LOCK_CLAIM_H
#define CHORAD_SERVICES_LOCK_CLAIM_H

#include "internal.h"
#include "subrequest.h"
#include "txn.h"

struct claim;

struct claim_kind {
    /* The call's error if its key is deleted while it waits. */
    int lost;
    /* Overwrite the value if the key already exists. */
    bool change;
    /* Check read permission on the prefix first, so that a denied caller creates no
     * key. */
    bool checks_first;
    /* Responds to the call. `header` is from the moment at which the claim won;
     * claim->header is from the response to its first transaction. */
    void (*won)(struct claim *claim, Etcdserverpb__ResponseHeader *header);
};

enum claim_state {
    CLAIM_NEW,
    CLAIM_GRANTING,
    CLAIM_CLAIMING,
    CLAIM_CHANGING,
    CLAIM_WAITING,
    CLAIM_CHECKING,
    CLAIM_RELEASING,
};

/* In the call's arena; the call's state points to it. */
struct claim {
    struct rpc_call *call;
    const struct claim_kind *kind;
    enum claim_state state;
    bool stopping;      /* the server is shutting down */
    bool created;       /* this call created the key */
    bool granted_lease; /* this call granted the lease */
    int err;            /* in RELEASING: the call's final error */
    struct bytes name;
    struct bytes value;
    struct bytes prefix; /* of all claims to the name */
    struct bytes end;
    struct bytes key;
    int64_t lease;
    int64_t rev; /* of the key's creation */
    Etcdserverpb__ResponseHeader *header;
    struct subrequest request;
    struct waiter waiter;
    struct call_barrier barrier;
};

/* Starts a claim. `name` and `value` must live as long as the call. */
void claim_open(struct rpc_call *call, const struct claim_kind *kind,
                struct bytes name, int64_t lease, struct bytes value);
/* A method's on_cancel and on_drain. */
void claim_cancel(struct rpc_call *call);
void claim_drain(struct rpc_call *call);

#endif
