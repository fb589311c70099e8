/* Implements chorad's own Backup service; see proto/chorad_backup.proto. */
#include "internal.h"

#include "chorad_backup.pb-c.h"

struct backup_call {
    struct node_backup_request node;
    struct loop_job *job;
    struct job_slot *slot;
};

static void on_backup_call_done(struct node_backup_request *node)
{
    struct backup_call *call = container_of(node, struct backup_call, node);

    loop_job_resume(call->job, node->err);
}

static void forward_backup_call(struct loop_job *job)
{
    struct backup_call *call = job->state;

    node_ask_backup(services_of(job->call)->node, &call->node);
}

/* The calls of one slot run one at a time, which bounds the peer requests that
 * clients can cause. */
static void queue_backup_call(struct loop_job *job)
{
    struct backup_call *call = job->state;

    loop_job_enter(job, call->slot, forward_backup_call);
}

static void start_backup_call(struct rpc_call *rpc, struct job_slot *slot,
                              const Chorad__NowRequest *request)
{
    struct backup_call *call = arena_alloc(&rpc->arena, sizeof(*call));
    struct loop_job *job = loop_job_new(rpc);

    *call = (struct backup_call){
        .node = {.index = request->index,
                 .replaced_base_ms = request->replaced_base_time,
                 .response = &job->body,
                 .done = on_backup_call_done},
        .job = job,
        .slot = slot};
    job->state = call;
    job->begin = queue_backup_call;
    loop_job_start(job, true);
}

static void open_backup_history(struct rpc_call *call)
{
    if (call_unpack(call, &chorad__history_request__descriptor) != NULL &&
        call_require_user(call))
        start_backup_call(call, &services_of(call)->admin->history_calls,
                          &(Chorad__NowRequest)CHORAD__NOW_REQUEST__INIT);
}

static void open_backup_now(struct rpc_call *call)
{
    const Chorad__NowRequest *request =
        call_unpack(call, &chorad__now_request__descriptor);

    if (request == NULL || !call_require_root(call))
        return;
    if (request->index == 0)
        rpc_fail_text(call, GRPC_INVALID_ARGUMENT,
                      "chorad: the index is missing; take it from History");
    else
        start_backup_call(call, &services_of(call)->admin->base_calls, request);
}

static bool learner_forwards(const struct rpc_call *call)
{
    (void)call;
    return true;
}

static const struct rpc_method backup_methods[] = {
    {.name = "History",
     .kind = RPC_UNARY,
     .open = open_backup_history,
     .on_learner = learner_forwards},
    {.name = "Now",
     .kind = RPC_UNARY,
     .open = open_backup_now,
     .on_learner = learner_forwards},
};

const struct rpc_service service_backup = {
    .name = "chorad.Backup",
    .exempt = true,
    .methods = backup_methods,
    .n = sizeof(backup_methods) / sizeof(backup_methods[0]),
    .no_histograms = true,
};
