/* Implements the Lease service, except for keep-alives (keepalive.c). Leases
 * are granted and revoked through the Raft log. Only the leader knows the
 * remaining TTL, so TTL queries go to the leader. */
#include "services/lease.h"

#include "keepalive.h"
#include "services/access.h"
#include "services/recent_use.h"

#include "chorad/base/clock.h"
#include "chorad/base/pb.h"
#include "chorad/base/units.h"
#include "chorad/codec.h"

/* Encodes the request again with a new lease id. The id is chosen before the
 * proposal, not at apply time, because all members must use the same id. */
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

    if (req == NULL ||
        !call_within_quota(call, REQUEST_LEASE_COST, open_grant) ||
        !call_require_user(call))
        return;
    recent_use_add_grant(call, req->ttl);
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

/* ---- LeaseTimeToLive and LeaseLeases ---- */

/* The state of a LeaseTimeToLive or LeaseLeases call. */
struct inspection {
    struct auth_who who;      /* rev 0: auth was off */
    struct lease_end *leases; /* NULL: not listed yet */
    size_t n;
    size_t checked;
    struct apply_header header; /* taken when the leases were listed */
    int err;
    struct loop_task more;
    struct loop_job *job;
};

/* Returns NULL if the call has been failed. */
static struct inspection *new_inspection(struct rpc_call *call)
{
    struct inspection *inspection =
        arena_zalloc(&call->arena, sizeof(*inspection));
    int err = 0;

    if (call_auth_on(call)) {
        err = call_identify_for_check(call, &inspection->who);
        if (err == 0)
            err = auth_is_somebody(services_of(call)->auth, &inspection->who);
    }
    if (err == 0)
        return inspection;
    rpc_fail(call, err);
    return NULL;
}

struct query {
    struct node_lease_query node;
    struct inspection *inspection;
    struct loop_job *job;
};

/* As in etcd, a missing lease is not an error, and is reported as a TTL of
 * -1. */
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

/* Permissions are checked against the keys that the leader returned, because
 * this member may lag and know fewer of the lease's keys. */
static int respond_query(struct loop_job *job)
{
    struct query *query = job->state;
    struct node_lease_query *node = &query->node;
    const struct inspection *inspection = query->inspection;
    int err = node->err == ERR_LEASE_NOT_FOUND ? 0 : node->err;

    if (err == 0 && inspection->who.rev != 0)
        err = access_keys(query->job->call, &inspection->who, node->key_list,
                          node->key_count);
    if (err < 0)
        return err;
    lease_sort_keys(node->key_list, node->key_count);
    pack_query(job, node);
    return 0;
}

static void queried(struct node_lease_query *node)
{
    struct loop_job *job = container_of(node, struct query, node)->job;

    if (node->key_count > service_limits()->lease_loop_keys)
        job->worker = respond_query;
    loop_job_resume(job, job->worker != NULL ? 0 : respond_query(job));
}

static void send_lease_query(struct loop_job *job)
{
    struct query *query = job->state;

    node_lease_info(services_of(job->call)->node, &query->node);
}

/* Queries that list many keys run one at a time. Otherwise several could copy
 * all their keys in the same iteration of the main loop. This member's count of
 * the lease's keys serves as an estimate of the leader's. */
static void begin_query(struct loop_job *job)
{
    struct services *services = services_of(job->call);
    struct query *query = job->state;

    if (query->node.keys &&
        lessor_key_count(node_lessor(services->node), query->node.id) >
            service_limits()->lease_loop_keys)
        loop_job_enter(job, &services->listings, send_lease_query);
    else
        send_lease_query(job);
}

static void reply_query(struct loop_job *job)
{
    const struct query *query = job->state;

    if (query->node.key_count > service_limits()->lease_loop_keys &&
        rpc_must_refuse_unread(job->call)) {
        buf_close(&job->body);
        rpc_fail(job->call, ERR_TOO_MANY_REQUESTS);
    } else {
        rpc_reply(job->call, &job->body);
    }
}

static void open_time_to_live(struct rpc_call *call)
{
    const Etcdserverpb__LeaseTimeToLiveRequest *req = call_unpack(
        call, &etcdserverpb__lease_time_to_live_request__descriptor);
    struct inspection *inspection = req == NULL ? NULL : new_inspection(call);
    struct query *query;

    if (inspection == NULL)
        return;
    query = arena_zalloc(&call->arena, sizeof(*query));
    query->node.id = req->id;
    query->node.keys = req->keys;
    query->node.arena = &call->arena;
    query->node.done = queried;
    query->inspection = inspection;
    query->job = loop_job_new(call);
    query->job->state = query;
    query->job->begin = begin_query;
    query->job->reply = reply_query;
    loop_job_start(query->job, false);
}

static void list_leases(struct inspection *inspection)
{
    struct rpc_call *call = inspection->job->call;

    if (inspection->leases != NULL)
        return;
    lessor_list(node_lessor(services_of(call)->node), &call->arena,
                &inspection->leases, &inspection->n);
    inspection->header = call_header(call);
}

static int take_leases(struct loop_job *job)
{
    struct inspection *inspection = job->state;

    if (inspection->err == 0)
        list_leases(inspection);
    return inspection->err;
}

/* etcdserverpb.LeaseLeasesResponse and LeaseStatus (proto/rpc_lease.proto). */
enum { RESPONSE_LEASES = 2, STATUS_ID = 1 };

/* Runs on a worker, because there may be 100,000 leases. */
static int pack_leases(struct loop_job *job)
{
    struct inspection *inspection = job->state;

    lease_sort(inspection->leases, inspection->n);
    apply_put_header(&job->body, &inspection->header);
    for (size_t i = 0; i < inspection->n; i++) {
        uint64_t id = (uint64_t)inspection->leases[i].id;
        size_t len = pb_u64_size(STATUS_ID, id);
        size_t size = pb_len_size(RESPONSE_LEASES, len) + len;
        uint8_t *at = buf_reserve(&job->body, size);

        pb_put_u64(pb_put_len(at, RESPONSE_LEASES, len), STATUS_ID, id);
        job->body.len += size;
    }
    return 0;
}

/* The time budget for permission checks in one task on the main loop. */
#define CHECK_NS NS_PER_MS

/* Listing all leases requires read permission for all of their keys. */
static void check_leases(struct loop_task *task)
{
    struct inspection *inspection = container_of(task, struct inspection, more);
    struct rpc_call *call = inspection->job->call;
    uint64_t began_ns = clock_mono_ns();

    list_leases(inspection);
    while (inspection->checked < inspection->n && inspection->err == 0 &&
           clock_mono_ns() - began_ns < CHECK_NS)
        inspection->err =
            access_lease(call, &inspection->who,
                         inspection->leases[inspection->checked++].id, false);
    /* Continue after the main loop's other pending work, such as heartbeats. */
    if (inspection->err == 0 && inspection->checked < inspection->n) {
        node_run(services_of(call)->node, &inspection->more);
        return;
    }
    loop_job_start(inspection->job, false);
}

static void open_leases(struct rpc_call *call)
{
    struct services *services = services_of(call);
    struct loop_job *job;
    struct inspection *inspection;

    if (call_unpack(call, &etcdserverpb__lease_leases_request__descriptor) ==
        NULL)
        return;
    inspection = new_inspection(call);
    if (inspection == NULL)
        return;
    job = loop_job_new(call);
    job->state = inspection;
    job->run = take_leases;
    job->worker = pack_leases;
    inspection->job = job;
    inspection->more.run = check_leases;
    if (inspection->who.rev != 0 &&
        auth_may_manage(services->auth, &inspection->who) != 0)
        node_run(services->node, &inspection->more);
    else
        loop_job_start(job, false);
}

static const struct rpc_method methods[] = {
    {.name = "LeaseGrant", .kind = RPC_UNARY, .open = open_grant},
    {.name = "LeaseRevoke", .kind = RPC_UNARY, .open = open_revoke},
    {.name = "LeaseKeepAlive",
     .kind = RPC_BIDI,
     .exempt = true,
     .open = keepalive_open,
     .on_message = keepalive_message,
     .on_half_close = keepalive_half_close,
     .on_drained = keepalive_drained,
     .on_redirect = keepalive_redirect,
     .on_done = keepalive_done,
     .on_learner = call_stream_on_learner},
    {.name = "LeaseTimeToLive", .kind = RPC_UNARY, .open = open_time_to_live},
    {.name = "LeaseLeases", .kind = RPC_UNARY, .open = open_leases},
};

const struct rpc_service service_lease = {
    .name = "etcdserverpb.Lease",
    .methods = methods,
    .n = sizeof(methods) / sizeof(methods[0]),
    .preset_metrics = true,
};
