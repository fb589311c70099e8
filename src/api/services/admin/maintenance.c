/* Implements the Maintenance service for this member. Most requests run on the
 * main loop, which owns the member's state. Other threads run the long
 * operations. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/codec.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* ---- Status ---- */

/* Status reports at most this many alarms. */
#define ALARMS_SHOWN 64

/* Formats the alarm as an AlarmMember in protobuf's text format. */
static char *alarm_text(const struct alarm *alarm, struct arena *arena)
{
    static const char *const names[] = {"NONE", "NOSPACE", "CORRUPT"};
    char member[40] = "";
    char type[40] = "";
    char text[96];

    if (alarm->member_id != 0)
        (void)snprintf(member, sizeof(member), "memberID:%" PRIu64,
                       alarm->member_id);
    if (alarm->type > ALARM_NONE && alarm->type <= ALARM_CORRUPT)
        (void)snprintf(type, sizeof(type), "alarm:%s", names[alarm->type]);
    else if (alarm->type != ALARM_NONE)
        (void)snprintf(type, sizeof(type), "alarm:%" PRId32, alarm->type);
    int len = snprintf(text, sizeof(text), "%s%s%s", member,
                       *member && *type ? " " : "", type);
    return arena_dup(arena, text, (size_t)len + 1);
}

/* Fills in the `errors` field as etcd does: a missing leader, then the alarms.
 * Nothing else belongs there, because a client may treat a member with any
 * entry as failed. */
static void add_errors(struct services *services, struct arena *arena,
                       bool no_leader, Etcdserverpb__StatusResponse *out)
{
    struct alarm alarms[ALARMS_SHOWN];
    size_t n = alarms_list(node_alarms(services->node), ALARM_NONE, alarms,
                           ALARMS_SHOWN);

    if (n > ALARMS_SHOWN)
        n = ALARMS_SHOWN;
    out->errors = arena_alloc(arena, (n + 1) * sizeof(*out->errors));
    if (no_leader)
        out->errors[out->n_errors++] =
            (char *)(uintptr_t)err_text(ERR_NO_LEADER);
    for (size_t i = 0; i < n; i++)
        out->errors[out->n_errors++] = alarm_text(&alarms[i], arena);
}

static int make_status(struct loop_job *job)
{
    struct services *services = services_of(job->call);
    struct node_status status = node_status(services->node);
    struct store_size size = store_size(node_store(services->node));
    const struct cluster *cluster = node_cluster(services->node);
    const char *storage = cluster_storage_version(cluster);
    const char *target = cluster_downgrade(cluster);
    Etcdserverpb__ResponseHeader header = call_pb_header(job->call);
    Etcdserverpb__DowngradeInfo downgrade = ETCDSERVERPB__DOWNGRADE_INFO__INIT;
    Etcdserverpb__StatusResponse out = ETCDSERVERPB__STATUS_RESPONSE__INIT;

    out.header = &header;
    out.version = (char *)(uintptr_t)CLUSTER_API_VERSION;
    out.dbsize = (int64_t)size.total;
    out.dbsizeinuse = (int64_t)size.in_use;
    out.leader = status.leader;
    out.raftindex = status.raft_index;
    out.raftterm = status.raft_term;
    out.raftappliedindex = status.applied_index;
    out.islearner = status.is_learner;
    if (storage != NULL)
        out.storageversion = (char *)(uintptr_t)storage;
    /* As in etcd, a negative quota is reported as it was configured. */
    out.dbsizequota = services->config.quota_bytes != 0
                          ? services->config.quota_bytes
                          : (int64_t)status.quota_bytes;
    out.downgradeinfo = &downgrade;
    downgrade.enabled = target != NULL;
    if (target != NULL)
        downgrade.targetversion = (char *)(uintptr_t)target;
    add_errors(services, &job->call->arena, status.leader == 0, &out);
    codec_pack(&job->body, &out.base);
    return 0;
}

static void open_status(struct rpc_call *call)
{
    struct loop_job *job;

    if (call_unpack(call, &etcdserverpb__status_request__descriptor) == NULL ||
        !call_require_user(call))
        return;
    job = loop_job_new(call);
    job->run = make_status;
    loop_job_start(job, false);
}

/* ---- Alarm ---- */

static void open_alarm(struct rpc_call *call)
{
    const Etcdserverpb__AlarmRequest *req =
        call_unpack(call, &etcdserverpb__alarm_request__descriptor);
    bool is_query;

    if (req == NULL)
        return;
    is_query = req->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET;
    /* A query also goes through the Raft log, so that it reflects every alarm
     * change committed before it. */
    if (is_query ? call_require_user(call) : call_require_root(call))
        call_propose(call, SERVICE_ALARM, REQUEST_ALARM, call->request);
}

/* ---- hashes ---- */

/* Runs on a worker, because it reads every record of the store. */
static int run_hash_store(struct loop_job *job)
{
    Etcdserverpb__HashResponse out = ETCDSERVERPB__HASH_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header;
    int64_t rev;
    int err = access_hash(job->state, &out.hash, &rev);

    if (err < 0)
        return err;
    header = call_pb_header(job->call);
    header.revision = rev;
    out.header = &header;
    codec_pack(&job->body, &out.base);
    return 0;
}

static void open_hash(struct rpc_call *call)
{
    struct loop_job *job;
    struct access access;

    if (call_unpack(call, &etcdserverpb__hash_request__descriptor) == NULL ||
        !access_all(call, &access))
        return;
    job = loop_job_new(call);
    job->state = arena_dup(&call->arena, &access, sizeof(access));
    job->worker = run_hash_store;
    job->work.queue = NODE_QUEUE_STORE;
    loop_job_start(job, false);
}

struct hash_kv {
    struct access access;
    int64_t rev;
};

static int run_hash_kv(struct loop_job *job)
{
    const struct hash_kv *state = job->state;
    Etcdserverpb__HashKVResponse out = ETCDSERVERPB__HASH_KVRESPONSE__INIT;
    Etcdserverpb__ResponseHeader header;
    struct mvcc_hash hash;
    int err = access_hash_kv(&state->access, state->rev, &hash);

    if (err < 0)
        return err;
    header = call_pb_header(job->call);
    out.header = &header;
    out.hash = hash.hash;
    out.compact_revision = hash.compact_rev;
    out.hash_revision = hash.hash_rev;
    codec_pack(&job->body, &out.base);
    return 0;
}

static void open_hash_kv(struct rpc_call *call)
{
    const Etcdserverpb__HashKVRequest *req =
        call_unpack(call, &etcdserverpb__hash_kvrequest__descriptor);
    struct loop_job *job;
    struct hash_kv state;

    if (req == NULL || !access_all(call, &state.access))
        return;
    state.rev = req->revision;
    job = loop_job_new(call);
    job->state = arena_dup(&call->arena, &state, sizeof(state));
    job->worker = run_hash_kv;
    job->work.queue = NODE_QUEUE_STORE;
    loop_job_start(job, false);
}

/* ---- Defragment ---- */

static int run_defragment(struct loop_job *job)
{
    struct services *services = services_of(job->call);
    struct errmsg msg = {0};
    int err;

    log_info("starting defragment");
    if (services->config.stop_on_defrag)
        health_set_serving(services->admin, false);
    err = store_defrag(node_store(services->node), &msg);
    if (services->config.stop_on_defrag)
        health_set_serving(services->admin, true);
    if (err < 0)
        log_warn("failed to defragment", LOG_STR("error", msg.text));
    else
        log_info("finished defragment");
    return err;
}

static void open_defragment(struct rpc_call *call)
{
    struct loop_job *job;

    if (call_unpack(call, &etcdserverpb__defragment_request__descriptor) ==
            NULL ||
        !call_require_root(call))
        return;
    job = loop_job_new(call);
    job->worker = run_defragment;
    job->work.queue = NODE_QUEUE_STORE;
    loop_job_start(job, false);
}

/* ---- MoveLeader ---- */

struct transfer {
    struct node_transfer node;
    struct loop_job *job;
};

static void moved(struct node_transfer *node)
{
    struct transfer *transfer = container_of(node, struct transfer, node);

    /* As in etcd, the response's header is left unset, so the body stays
     * empty. */
    loop_job_resume(transfer->job, node->err);
}

static void begin_move_leader(struct loop_job *job)
{
    struct transfer *transfer = job->state;

    node_move_leader(services_of(job->call)->node, &transfer->node);
}

static void open_move_leader(struct rpc_call *call)
{
    const Etcdserverpb__MoveLeaderRequest *req =
        call_unpack(call, &etcdserverpb__move_leader_request__descriptor);
    struct transfer *transfer;

    if (req == NULL || !call_require_root(call))
        return;
    transfer = arena_zalloc(&call->arena, sizeof(*transfer));
    transfer->node.to = req->targetid;
    transfer->node.done = moved;
    transfer->job = loop_job_new(call);
    transfer->job->state = transfer;
    transfer->job->begin = begin_move_leader;
    loop_job_start_change(transfer->job);
}

/* ---- Downgrade ---- */

struct downgrade {
    struct node_downgrade node;
    struct loop_job *job;
};

/* Removes the patch number: "3.7.0" becomes "3.7". */
static char *short_version(const char *version, struct arena *arena)
{
    const char *patch = strrchr(version, '.');
    size_t len = patch != NULL ? (size_t)(patch - version) : strlen(version);
    char *out = arena_dup(arena, version, len + 1);

    out[len] = '\0';
    return out;
}

static void refuse_downgrade(struct loop_job *job)
{
    const struct downgrade *downgrade = job->state;

    call_fail_for_etcd34(job->call, downgrade->node.etcd34_member,
                         "has no downgrades");
}

/* The response has the current cluster version, not the target version. */
static void downgraded(struct node_downgrade *node)
{
    struct downgrade *downgrade = container_of(node, struct downgrade, node);
    struct loop_job *job = downgrade->job;
    struct services *services = services_of(job->call);
    const char *version = cluster_version(node_cluster(services->node));
    Etcdserverpb__DowngradeResponse out =
        ETCDSERVERPB__DOWNGRADE_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header = call_pb_header(job->call);

    if (node->err == ERR_NOT_CAPABLE) {
        job->reply = refuse_downgrade;
        loop_job_resume(job, 0);
        return;
    }
    if (node->err == 0) {
        out.header = &header;
        if (version != NULL)
            out.version = short_version(version, &job->call->arena);
        codec_pack(&job->body, &out.base);
    }
    loop_job_resume(job, node->err);
}

static void begin_downgrade(struct loop_job *job)
{
    struct downgrade *downgrade = job->state;

    node_downgrade(services_of(job->call)->node, &downgrade->node);
}

static void open_downgrade(struct rpc_call *call)
{
    const Etcdserverpb__DowngradeRequest *req =
        call_unpack(call, &etcdserverpb__downgrade_request__descriptor);
    struct downgrade *downgrade;

    if (req == NULL || !call_require_root(call))
        return;
    /* Proto3 enums are open, so a client may send any number. */
    if ((unsigned)req->action > (unsigned)NODE_DOWNGRADE_CANCEL) {
        rpc_fail(call, ERR_UNKNOWN_METHOD);
        return;
    }
    downgrade = arena_zalloc(&call->arena, sizeof(*downgrade));
    downgrade->node.action = (enum node_downgrade_action)req->action;
    downgrade->node.version = req->version;
    downgrade->node.done = downgraded;
    downgrade->job = loop_job_new(call);
    downgrade->job->state = downgrade;
    downgrade->job->begin = begin_downgrade;
    loop_job_start_change(downgrade->job);
}

/* As in etcd, a learner serves Status, which reports its progress, and
 * Snapshot, for backups. */
static bool on_learner(const struct rpc_call *call)
{
    (void)call;
    return true;
}

static const struct rpc_method maintenance_methods[] = {
    {.name = "Alarm", .kind = RPC_UNARY, .open = open_alarm},
    {.name = "Status",
     .kind = RPC_UNARY,
     .open = open_status,
     .on_learner = on_learner},
    {.name = "Defragment", .kind = RPC_UNARY, .open = open_defragment},
    {.name = "Hash", .kind = RPC_UNARY, .open = open_hash},
    {.name = "HashKV", .kind = RPC_UNARY, .open = open_hash_kv},
    {.name = "Snapshot",
     .kind = RPC_SERVER_STREAM,
     .open = snapshot_stream_open,
     .on_learner = on_learner,
     .on_drained = snapshot_stream_drained,
     .on_done = snapshot_stream_done},
    {.name = "MoveLeader", .kind = RPC_UNARY, .open = open_move_leader},
    {.name = "Downgrade", .kind = RPC_UNARY, .open = open_downgrade},
};

const struct rpc_service service_maintenance = {
    .name = "etcdserverpb.Maintenance",
    .exempt = true,
    .methods = maintenance_methods,
    .n = sizeof(maintenance_methods) / sizeof(maintenance_methods[0]),
    .preset_metrics = true,
};
