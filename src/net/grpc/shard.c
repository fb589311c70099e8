/* Runs gRPC tasks on a shard, and ends the shard's calls at shutdown. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/err.h"
#include "chorad/base/units.h"

/* ---- posting --------------------------------------------------------- */

/* Pushing onto an empty queue posts `run_posted`. The queue must not be taken
 * before `run_posted` has run: the next push would post it again, and posting a
 * task twice corrupts the list that it is in. */
void rpc_post(struct rpc_shard *shard, struct loop_task *task)
{
    if (queue_push(&shard->posted, &task->node))
        shard_post(shard->shard, &shard->run_posted);
}

void rpc_post_next(struct rpc_shard *shard, struct loop_task *task)
{
    task->node.next = shard->due;
    shard->due = &task->node;
}

/* The time limit for one run of the posted tasks. A task may read hundreds of
 * kilobytes from the store, and a client that sends 1,000 such reads at once
 * must not stall other clients. */
#define TURN_NS (2 * NS_PER_MS)

/* Most tasks are short, so the clock is not read after each one. */
#define TASKS_PER_CLOCK_CHECK 4

static bool is_task_due(struct rpc_shard *shard)
{
    if (shard->due == NULL && shard->announced) {
        shard->announced = false;
        shard->due = queue_take_all(&shard->posted);
    }
    return shard->due != NULL;
}

/* Runs the queued tasks in order, until none is left or `until_ns` has
 * passed. */
static void run_due(struct rpc_shard *shard, uint64_t until_ns)
{
    for (unsigned n = 1; is_task_due(shard); n++) {
        struct queue_node *node = shard->due;
        struct loop_task *task = container_of(node, struct loop_task, node);

        shard->due = node->next;
        task->run(task);
        if (n % TASKS_PER_CLOCK_CHECK == 0 && clock_mono_ns() > until_ns)
            return;
    }
}

static void run_tasks(struct rpc_shard *shard)
{
    run_due(shard, clock_mono_ns() + TURN_NS);
    if (shard->rest_posted || !is_task_due(shard))
        return;
    shard->rest_posted = true;
    shard_post(shard->shard, &shard->run_rest);
}

static void run_posted(struct loop_task *task)
{
    struct rpc_shard *shard = container_of(task, struct rpc_shard, run_posted);

    shard->announced = true;
    run_tasks(shard);
}

static void run_rest(struct loop_task *task)
{
    struct rpc_shard *shard = container_of(task, struct rpc_shard, run_rest);

    shard->rest_posted = false;
    run_tasks(shard);
}

void shard_posts_init(struct rpc_shard *shard)
{
    queue_init(&shard->posted);
    list_init(&shard->open);
    shard->run_posted.run = run_posted;
    shard->run_rest.run = run_rest;
}

void shard_run_all(struct rpc_shard *shard)
{
    /* Set `announced` here, so that is_task_due takes the queue. The loop has
     * stopped, so `run_posted` will not set it again. */
    for (shard->announced = true; is_task_due(shard); shard->announced = true)
        run_due(shard, UINT64_MAX);
}

/* ---- stopping -------------------------------------------------------- */

/* True while calls or streams remain, for which other threads may still post
 * tasks. */
static bool is_busy(const struct rpc_shard *shard)
{
    return !list_is_empty(&shard->open) || shard->streams > 0 ||
           shard->held > 0;
}

void shard_check_quiet(struct rpc_shard *shard)
{
    struct rpc_server *server = shard->server;

    if (shard->quiet || is_busy(shard))
        return;
    shard->quiet = true;
    pthread_mutex_lock(&server->lock);
    server->quiet_n++;
    pthread_cond_broadcast(&server->changed);
    pthread_mutex_unlock(&server->lock);
}

/* Fails all streams or, unless `all` is set, only those that require a leader.
 * Unary calls in flight are left to their handlers, which always respond. */
static void fail_streams(struct rpc_shard *shard, int err, bool all)
{
    LIST_FOR_EACH (link, &shard->open) {
        struct call *call = container_of(link, struct call, link);

        if (call->pub.method->kind != RPC_UNARY &&
            (all || call->pub.has_leader))
            rpc_finish(&call->pub, err);
    }
}

/* A handler that responds removes its own call from the list, which
 * LIST_FOR_EACH allows. */
static void drain_calls(struct rpc_shard *shard)
{
    LIST_FOR_EACH (link, &shard->open)
        rpc_call_drain(container_of(link, struct call, link));
}

/* Begins the shard's shutdown: fails the streams, asks waiting calls to
 * respond, and tells the connections to close once they are idle. */
static void drain_task(struct loop_task *task)
{
    struct rpc_shard *shard = container_of(task, struct rpc_shard, drain_task);

    shard->draining = true;
    fail_streams(shard, ERR_STOPPED, true);
    drain_calls(shard);
    shard_drain_connections(shard->shard);
    shard_check_quiet(shard);
}

void shard_drain(struct rpc_shard *shard)
{
    shard->drain_task.run = drain_task;
    shard_post(shard->shard, &shard->drain_task);
}

static void cancel_task(struct loop_task *task)
{
    struct rpc_shard *shard = container_of(task, struct rpc_shard, cancel_task);

    shard_abort_connections(shard->shard);
}

void shard_cancel(struct rpc_shard *shard)
{
    shard->cancel_task.run = cancel_task;
    shard_post(shard->shard, &shard->cancel_task);
}

static void visit_calls(struct rpc_shard *shard)
{
    void (*visit)(struct rpc_call *) = atomic_load(&shard->server->visit);

    LIST_FOR_EACH (link, &shard->open) {
        struct call *call = container_of(link, struct call, link);

        if (call->started && !call->cancelled)
            visit(&call->pub);
    }
}

/* Clears `notices` before it handles them, so that a notice that arrives
 * meanwhile posts the task again. */
static void notice_task(struct loop_task *task)
{
    struct rpc_shard *shard = container_of(task, struct rpc_shard, notice_task);
    unsigned notices = atomic_exchange(&shard->notices, 0);

    if (notices & NOTICE_LEADER_LOST)
        fail_streams(shard, ERR_NO_LEADER, false);
    if (notices & NOTICE_REDIRECT)
        redirect_shard_streams(shard);
    if (notices & NOTICE_VISIT)
        visit_calls(shard);
}

void shard_notify_streams(struct rpc_shard *shard, enum stream_notice notice)
{
    if (atomic_fetch_or(&shard->notices, notice) != 0)
        return;
    shard->notice_task.run = notice_task;
    shard_post(shard->shard, &shard->notice_task);
}

/* ---- accessors ------------------------------------------------------- */

void *rpc_ctx(const struct rpc_shard *shard)
{
    return shard->server->config.ctx;
}

void *rpc_local(const struct rpc_shard *shard)
{
    return shard->local;
}

struct shard *rpc_shard_thread(const struct rpc_shard *shard)
{
    return shard->shard;
}

struct buf *rpc_scratch(struct rpc_shard *shard)
{
    shard->scratch.len = 0;
    return &shard->scratch;
}
