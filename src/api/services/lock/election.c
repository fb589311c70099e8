/* Implements the Election service, except for Leader and Observe
 * (observe.c). */
#include "claim.h"
#include "observe.h"

#include "chorad/codec.h"
#include "election.pb-c.h"

/* ---- Campaign ---- */

/* As in etcd, the response has the header of the claim's first transaction,
 * however long the claim has waited since. */
static void elected(struct claim *claim, Etcdserverpb__ResponseHeader *header)
{
    V3electionpb__CampaignResponse out = V3ELECTIONPB__CAMPAIGN_RESPONSE__INIT;
    V3electionpb__LeaderKey leader = V3ELECTIONPB__LEADER_KEY__INIT;

    (void)header;
    leader.name = lock_binary(claim->name);
    leader.key = lock_binary(claim->key);
    leader.rev = claim->rev;
    leader.lease = claim->lease;
    out.header = claim->header;
    out.leader = &leader;
    lock_reply(claim->call, &out.base);
}

static void open_campaign(struct rpc_call *call)
{
    static const struct claim_kind kind = {
        .lost = ERR_ELECTION_NOT_LEADER, .change = true, .won = elected};
    const V3electionpb__CampaignRequest *req =
        call_unpack(call, &v3electionpb__campaign_request__descriptor);

    if (req != NULL)
        claim_open(call, &kind, codec_bytes(req->name), req->lease,
                   codec_bytes(req->value));
}

/* ---- Proclaim and Resign: one transaction with a leader's key ------------ */

struct step {
    struct subrequest request;
    struct rpc_call *call;
    const V3electionpb__LeaderKey *leader;
    int64_t lease;
    void (*run)(struct step *step);
    struct bytes value; /* for Proclaim only */
};

static struct step *step_of(struct subrequest *request)
{
    return container_of(request, struct step, request);
}

static void step_granted(struct subrequest *request, int err,
                         struct bytes response)
{
    struct step *step = step_of(request);

    (void)response;
    if (err < 0)
        lock_fail(step->call, err);
    else
        step->run(step);
}

/* As in etcd, a lease is granted if the leader key specifies none, even for
 * Resign. */
static void start_step(struct rpc_call *call,
                       const V3electionpb__LeaderKey *leader,
                       struct bytes value, void (*run)(struct step *step))
{
    struct step *step;

    if (leader == NULL) {
        lock_fail(call, ERR_LEADER_MISSING);
        return;
    }
    rpc_load_set_key(call, codec_bytes(leader->key));
    step = arena_zalloc(&call->arena, sizeof(*step));
    step->call = call;
    step->leader = leader;
    step->lease = leader->lease;
    step->run = run;
    step->value = value;
    if (step->lease == 0)
        subrequest_grant(&step->request, call, &step->lease, step_granted);
    else
        run(step);
}

/* If the compare failed, the key was deleted or recreated, so the caller is no
 * longer the leader. */
static void proclaimed(struct subrequest *request, int err,
                       struct bytes response)
{
    struct rpc_call *call = step_of(request)->call;
    V3electionpb__ProclaimResponse out = V3ELECTIONPB__PROCLAIM_RESPONSE__INIT;

    if (err == 0 && !lock_txn_held(response))
        err = ERR_ELECTION_NOT_LEADER;
    if (err < 0) {
        lock_fail(call, err);
        return;
    }
    out.header = subrequest_header(call, response);
    lock_reply(call, &out.base);
}

static void run_proclaim(struct step *step)
{
    subrequest_txn(&step->request, step->call,
                   lock_txn_change(&step->call->arena,
                                   codec_bytes(step->leader->key),
                                   step->leader->rev, step->value, step->lease),
                   proclaimed);
}

static void open_proclaim(struct rpc_call *call)
{
    const V3electionpb__ProclaimRequest *req =
        call_unpack(call, &v3electionpb__proclaim_request__descriptor);

    if (req != NULL)
        start_step(call, req->leader, codec_bytes(req->value), run_proclaim);
}

/* Resign succeeds whether or not it deleted a key. */
static void resigned(struct subrequest *request, int err, struct bytes response)
{
    struct rpc_call *call = step_of(request)->call;
    V3electionpb__ResignResponse out = V3ELECTIONPB__RESIGN_RESPONSE__INIT;

    if (err < 0) {
        lock_fail(call, err);
        return;
    }
    out.header = subrequest_header(call, response);
    lock_reply(call, &out.base);
}

/* Deletes the named key only if its create revision matches, so that a later
 * leader with the same key is not affected. */
static void run_resign(struct step *step)
{
    subrequest_txn(&step->request, step->call,
                   lock_txn_release(&step->call->arena,
                                    codec_bytes(step->leader->key),
                                    step->leader->rev),
                   resigned);
}

static void open_resign(struct rpc_call *call)
{
    const V3electionpb__ResignRequest *req =
        call_unpack(call, &v3electionpb__resign_request__descriptor);

    if (req != NULL)
        start_step(call, req->leader, bytes_of(NULL, 0), run_resign);
}

static const struct rpc_method election_methods[] = {
    {.name = "Campaign",
     .kind = RPC_UNARY,
     .open = open_campaign,
     .on_cancel = claim_cancel,
     .on_drain = claim_drain},
    {.name = "Proclaim", .kind = RPC_UNARY, .open = open_proclaim},
    {.name = "Leader",
     .kind = RPC_UNARY,
     .open = leader_open,
     .on_drain = leader_drain},
    {.name = "Observe",
     .kind = RPC_SERVER_STREAM,
     .open = observe_open,
     .on_drained = observe_drained,
     .on_redirect = call_end_if_leader_lost,
     .on_done = observe_done},
    {.name = "Resign", .kind = RPC_UNARY, .open = open_resign},
};

const struct rpc_service service_election = {
    .name = "v3electionpb.Election",
    .methods = election_methods,
    .n = sizeof(election_methods) / sizeof(election_methods[0]),
};
