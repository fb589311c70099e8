/* Implements the Lock service. The oldest key under a lock's name holds the
 * lock, so Lock is a claim that waits to be first, and Unlock deletes a key. */
#include "claim.h"

#include "chorad/codec.h"
#include "lock.pb-c.h"

static void locked(struct claim *claim, Etcdserverpb__ResponseHeader *header)
{
    V3lockpb__LockResponse out = V3LOCKPB__LOCK_RESPONSE__INIT;

    out.header = header;
    out.key = lock_binary(claim->key);
    lock_reply(claim->call, &out.base);
}

static void open_lock(struct rpc_call *call)
{
    static const struct claim_kind kind = {
        .lost = ERR_SESSION_EXPIRED, .checks_first = true, .won = locked};
    const V3lockpb__LockRequest *req =
        call_unpack(call, &v3lockpb__lock_request__descriptor);

    if (req != NULL)
        claim_open(call, &kind, codec_bytes(req->name), req->lease,
                   bytes_of(NULL, 0));
}

/* ---- Unlock ---- */

static void unlocked(struct subrequest *request, int err, struct bytes response)
{
    struct rpc_call *call = request->proposal.call;
    V3lockpb__UnlockResponse out = V3LOCKPB__UNLOCK_RESPONSE__INIT;

    if (err < 0) {
        lock_fail(call, err);
        return;
    }
    out.header = subrequest_header(call, response);
    lock_reply(call, &out.base);
}

/* As in etcd, Unlock does not check that the key belongs to a lock, and
 * succeeds even if the key does not exist. */
static void open_unlock(struct rpc_call *call)
{
    const V3lockpb__UnlockRequest *req =
        call_unpack(call, &v3lockpb__unlock_request__descriptor);
    struct bytes key;

    if (req == NULL)
        return;
    key = codec_bytes(req->key);
    rpc_load_set_key(call, key);
    subrequest_delete(arena_alloc(&call->arena, sizeof(struct subrequest)),
                      call, key, unlocked);
}

static const struct rpc_method lock_methods[] = {
    {.name = "Lock",
     .kind = RPC_UNARY,
     .open = open_lock,
     .on_cancel = claim_cancel,
     .on_drain = claim_drain},
    {.name = "Unlock", .kind = RPC_UNARY, .open = open_unlock},
};

const struct rpc_service service_lock = {
    .name = "v3lockpb.Lock",
    .methods = lock_methods,
    .n = sizeof(lock_methods) / sizeof(lock_methods[0]),
};
