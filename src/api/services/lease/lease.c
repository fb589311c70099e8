/* The Lease service but for keeping alive, which is keepalive.c's. Leases are
 * granted and revoked through the log; what is left of their time only the
 * leader knows, so that a look at one is a request to it. */
#include "services/lease.h"

#include "keepalive.h"
#include "services/access.h"

#include "chorad/base/clock.h"
#include "chorad/base/pb.h"
#include "chorad/base/units.h"
#include "chorad/codec.h"

/* The request again, with an id that nobody has used. It is chosen before the
 * log, not where the entry is applied: all members have to give the lease the
 * same one. */
static struct bytes with_id(struct rpc_call *call,
                            Etcdserverpb__LeaseGrantRequest *req)
{
    uint8_t *out;

    req->id = call_lease_id(call);
    out = arena_alloc(&call->arena,
                      etcdserverpb__lease_grant_request__get_packed_size(req));
    return bytes_of(out, etcdserverpb__lease_grant_request__pack(req, out));
}

static void open_grant(struct rpc_call *call)
{
    Etcdserverpb__LeaseGrantRequest *req =
        call_unpack(call, &etcdserverpb__lease_grant_request__descriptor);

    if (req == NULL || !call_within_quota(call, REQUEST_LEASE_COST) ||
        !call_require_user(call))
        return;
    call_propose(call, SERVICE_LEASE_GRANT, REQUEST_LEASE_GRANT,
                 req->id == 0 ? with_id(call, req) : call->request);
}

static void open_revoke(struct rpc_call *call)
{
    if (call_unpack(call, &etcdserverpb__lease_revoke_request__descriptor) !=
            NULL &&
        call_require_user(call))
        call_propose(call, SERVICE_LEASE_REVOKE, REQUEST_LEASE_REVOKE,
                     call->request);
}

/* ---- looking ---- */

/* Of a request to look at a lease, or at all of them. */
struct look {
    struct auth_who who; /* rev 0: auth was off */
    uint64_t rev;        /* of auth when the request came, whatever who's is */
    struct lease_end *leases; /* NULL: to be listed yet */
    size_t n;
    size_t checked;
    struct apply_header header; /* of the time when they were listed */
    int err;
    struct node_task more;
    struct loop_job *job;
};

/* NULL: it has been answered. */
static struct look *new_look(struct rpc_call *call)
{
    struct look *look = arena_zalloc(&call->arena, sizeof(*look));
    int err = 0;

    look->rev = auth_revision(services_of(call)->auth);
    if (call_auth_on(call)) {
        err = call_identify(call, &look->who);
        if (err == 0)
            err = auth_is_somebody(services_of(call)->auth, &look->who);
    }
    if (err == 0)
        return look;
    rpc_fail(call, err);
    return NULL;
}

/* What was permitted may be so no longer. */
static int recheck(const struct rpc_call *call, const struct look *look)
{
    return look->rev != auth_revision(services_of(call)->auth)
               ? ERR_AUTH_OLD_REVISION
               : 0;
}

struct query {
    struct node_lease_query node;
    struct look *look;
    struct loop_job *job;
};

/* A lease that isn't there is no error: a TTL of -1 tells of it, which etcd's
 * clients look for. */
static void pack_query(struct loop_job *job,
                       const struct node_lease_query *query)
{
    struct arena *arena = &job->call->arena;
    Etcdserverpb__LeaseTimeToLiveResponse out =
        ETCDSERVERPB__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header = call_pb_header(job->call);

    out.header = &header;
    out.id = query->id;
    out.ttl = -1;
    if (query->err == 0) {
        out.ttl = query->ttl_s;
        out.grantedttl = query->granted_s;
        out.n_keys = query->key_count;
        out.keys =
            arena_alloc(arena, (query->key_count + 1) * sizeof(*out.keys));
        for (size_t i = 0; i < query->key_count; i++)
            out.keys[i] = (ProtobufCBinaryData){
                query->key_list[i].len,
                (uint8_t *)(uintptr_t)query->key_list[i].data};
    }
    codec_pack(&job->body, &out.base);
}

/* The keys are those that the leader knows: this member may have heard of fewer,
 * so that its own lessor can't be asked whether the caller may see them. */
static void queried(struct node_lease_query *node)
{
    struct query *query = container_of(node, struct query, node);
    const struct look *look = query->look;
    int err = node->err == ERR_LEASE_NOT_FOUND ? 0 : node->err;

    if (err == 0 && look->who.rev != 0)
        err = access_keys(query->job->call, &look->who, node->key_list,
                          node->key_count);
    if (err == 0)
        pack_query(query->job, node);
    loop_job_resume(query->job, err);
}

static void begin_query(struct loop_job *job)
{
    struct query *query = job->state;

    node_lease_info(services_of(job->call)->node, &query->node);
}

static void open_time_to_live(struct rpc_call *call)
{
    const Etcdserverpb__LeaseTimeToLiveRequest *req = call_unpack(
        call, &etcdserverpb__lease_time_to_live_request__descriptor);
    struct look *look = req == NULL ? NULL : new_look(call);
    struct query *query;

    if (look == NULL)
        return;
    query = arena_zalloc(&call->arena, sizeof(*query));
    query->node.id = req->id;
    query->node.keys = req->keys;
    query->node.arena = &call->arena;
    query->node.done = queried;
    query->look = look;
    query->job = loop_job_new(call);
    query->job->state = query;
    query->job->begin = begin_query;
    loop_job_start(query->job, false);
}

static void list_leases(struct look *look)
{
    struct rpc_call *call = look->job->call;

    if (look->leases != NULL)
        return;
    lessor_list(node_lessor(services_of(call)->node), &call->arena,
                &look->leases, &look->n);
    look->header = call_header(call);
}

static int take_leases(struct loop_job *job)
{
    struct look *look = job->state;

    if (look->err == 0)
        list_leases(look);
    return look->err;
}

/* etcdserverpb.LeaseLeasesResponse and LeaseStatus (proto/rpc_lease.proto). */
enum { RESPONSE_LEASES = 2, STATUS_ID = 1 };

/* There may be a hundred thousand: on a worker. */
static int pack_leases(struct loop_job *job)
{
    struct look *look = job->state;

    lease_sort(look->leases, look->n);
    apply_put_header(&job->body, &look->header);
    for (size_t i = 0; i < look->n; i++) {
        uint64_t id = (uint64_t)look->leases[i].id;
        size_t len = pb_u64_size(STATUS_ID, id);
        size_t size = pb_len_size(RESPONSE_LEASES, len) + len;
        uint8_t *at = buf_reserve(&job->body, size);

        pb_put_u64(pb_put_len(at, RESPONSE_LEASES, len), STATUS_ID, id);
        job->body.len += size;
    }
    return 0;
}

/* For permissions in one go, while the loop does nothing else. */
#define CHECK_NS NS_PER_MS

/* Whoever is to see all leases must be permitted to read all their keys. */
static void check_leases(struct node_task *task)
{
    struct look *look = container_of(task, struct look, more);
    struct rpc_call *call = look->job->call;
    uint64_t began_ns = clock_mono_ns();

    list_leases(look);
    while (look->checked < look->n && look->err == 0 &&
           clock_mono_ns() - began_ns < CHECK_NS)
        look->err = access_lease(call, &look->who,
                                 look->leases[look->checked++].id, false);
    /* Behind what else waits for the loop, heartbeats among it. */
    if (look->err == 0 && look->checked < look->n) {
        node_run(services_of(call)->node, &look->more);
        return;
    }
    /* Permissions may have changed between two steps. */
    if (look->err == 0)
        look->err = recheck(call, look);
    loop_job_start(look->job, false);
}

static void open_leases(struct rpc_call *call)
{
    struct services *services = services_of(call);
    struct loop_job *job;
    struct look *look;

    if (call_unpack(call, &etcdserverpb__lease_leases_request__descriptor) ==
        NULL)
        return;
    look = new_look(call);
    if (look == NULL)
        return;
    job = loop_job_new(call);
    job->state = look;
    job->run = take_leases;
    job->worker = pack_leases;
    look->job = job;
    look->more.run = check_leases;
    if (look->who.rev != 0 && auth_may_manage(services->auth, &look->who) != 0)
        node_run(services->node, &look->more);
    else
        loop_job_start(job, false);
}

static const struct rpc_method methods[] = {
    {.name = "LeaseGrant", .kind = RPC_UNARY, .open = open_grant, .depth = 16},
    {.name = "LeaseRevoke", .kind = RPC_UNARY, .open = open_revoke},
    {.name = "LeaseKeepAlive",
     .kind = RPC_BIDI,
     .open = keepalive_open,
     .on_message = keepalive_message,
     .on_half_close = keepalive_half_close,
     .on_drained = keepalive_drained,
     .on_done = keepalive_done},
    {.name = "LeaseTimeToLive", .kind = RPC_UNARY, .open = open_time_to_live},
    {.name = "LeaseLeases", .kind = RPC_UNARY, .open = open_leases},
};

const struct rpc_service service_lease = {
    .name = "etcdserverpb.Lease",
    .methods = methods,
    .n = sizeof(methods) / sizeof(methods[0]),
    .preset_metrics = true,
};
