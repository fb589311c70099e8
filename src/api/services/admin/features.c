/* Implements chorad's own Members service; see proto/chorad_members.proto. */
#include "internal.h"

#include "chorad/codec.h"
#include "chorad/credentials.h"
#include "chorad/member_status.h"
#include "chorad/tls.h"
#include "chorad_members.pb-c.h"

struct features_call {
    struct node_status_poll poll;
    struct loop_job *job;
    Chorad__FeaturesResponse out;
    uint32_t ca_ids[CREDENTIALS_CAS_MAX];
};

static void copy_features(struct arena *arena, Chorad__MemberFeatures *member,
                          const struct member_status *status)
{
    member->features =
        arena_alloc(arena, MEMBER_STATUS_LIST_MAX * sizeof(char *));
    member->n_features = 0;
    member->stored_index = status->stored;
    for (const char *const *name = status->features; *name != NULL; name++)
        member->features[member->n_features++] = arena_strdup(arena, *name);
}

/* An empty `json` is etcd's refusal of the status path, but also a proxy's response for a
 * member that is down. Only a response with content shows that the member runs. */
static void on_member_features(struct node_status_poll *poll, uint64_t id,
                               uint64_t after_ns, struct bytes json)
{
    struct features_call *call = container_of(poll, struct features_call, poll);
    struct member_status status;

    (void)after_ns;
    for (size_t i = 0; i < call->out.n_members && json.len > 0; i++) {
        Chorad__MemberFeatures *member = call->out.members[i];

        if (member->id != id)
            continue;
        member->has_responded = true;
        if (member_status_decode(json, &status) == 0)
            copy_features(&call->job->call->arena, member, &status);
        member_status_close(&status);
    }
}

static void on_features_polled(struct node_status_poll *poll)
{
    struct features_call *call = container_of(poll, struct features_call, poll);

    codec_pack(&call->job->body, &call->out.base);
    loop_job_resume(call->job, 0);
}

static void poll_features(struct loop_job *job)
{
    struct features_call *call = job->state;
    struct arena *arena = &job->call->arena;
    struct node *node = services_of(job->call)->node;
    struct tls *tls = services_of(job->call)->config.tls;
    struct buf own = {0};
    size_t n;
    const struct cluster_member *members =
        cluster_members(node_cluster(node), &n);

    call->out.cluster_id = node_status(node).cluster_id;
    call->out.applied_index = node_status(node).applied_index;
    call->out.uses_jwts = auth_signs(services_of(job->call)->auth);
    call->out.client_ca_ids = call->ca_ids;
    if (tls != NULL)
        call->out.n_client_ca_ids =
            tls_trusted_ca_ids(tls, call->ca_ids, CREDENTIALS_CAS_MAX);
    call->out.members = arena_alloc(arena, n * sizeof(call->out.members[0]));
    for (size_t i = 0; i < n; i++) {
        Chorad__MemberFeatures *member = arena_alloc(arena, sizeof(*member));

        chorad__member_features__init(member);
        member->id = members[i].id;
        if (members[i].name != NULL)
            member->name = arena_strdup(arena, members[i].name);
        call->out.members[call->out.n_members++] = member;
    }
    node_put_status(node, &own);
    on_member_features(&call->poll, node_status(node).member_id, 0,
                       bytes_of(own.data, own.len));
    buf_close(&own);
    node_status_poll(node, &call->poll);
}

/* Polls run one at a time, which bounds the peer requests that clients can cause. */
static void queue_features(struct loop_job *job)
{
    loop_job_enter(job, &services_of(job->call)->admin->feature_calls,
                   poll_features);
}

static void open_features(struct rpc_call *rpc)
{
    struct features_call *call;

    if (call_unpack(rpc, &chorad__features_request__descriptor) == NULL ||
        !call_require_root(rpc))
        return;
    call = arena_alloc(&rpc->arena, sizeof(*call));
    *call = (struct features_call){
        .poll = {.on_status = on_member_features, .done = on_features_polled},
        .job = loop_job_new(rpc),
        .out = CHORAD__FEATURES_RESPONSE__INIT};
    call->job->state = call;
    call->job->begin = queue_features;
    loop_job_start(call->job, true);
}

static const struct rpc_method members_methods[] = {
    {.name = "Features", .kind = RPC_UNARY, .open = open_features},
};

const struct rpc_service service_members = {
    .name = "chorad.Members",
    .exempt = true,
    .methods = members_methods,
    .n = sizeof(members_methods) / sizeof(members_methods[0]),
    .no_histograms = true,
};
