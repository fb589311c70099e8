/* Makes calls wait for a read barrier.
 *
 *   shard: call_barrier --no wait needed--> then
 *              \--batched--> main loop: barrier passed --> shard: then
 *
 * The calls of one event-loop iteration share one request to the main loop.
 * Separate requests would start nearly empty ReadIndex rounds, and each would
 * wake both threads. */
#include "services/call.h"

#include "chorad/base/clock.h"

/* Resumes one call of the batch. Each call is a separate task, so that the
 * shard can end its event-loop iteration in the middle of a batch. */
static void barrier_back(struct loop_task *task)
{
    struct call_barrier *barrier =
        container_of(task, struct call_barrier, task);
    struct call_barrier *next = barrier->next;

    if (next != NULL) {
        next->node.err = barrier->node.err;
        next->ended_ns = barrier->ended_ns;
        next->task.run = barrier_back;
        rpc_post_next(next->call->shard, &next->task);
    }
    barrier->then(barrier, barrier->node.err);
}

static void barriers_passed(struct node_barrier *node)
{
    struct call_barrier *first = container_of(node, struct call_barrier, node);

    first->ended_ns = clock_mono_ns();
    first->task.run = barrier_back;
    rpc_post(first->call->shard, &first->task);
}

static void send_barriers(struct loop_task *task)
{
    struct call_barrier *first = container_of(task, struct call_barrier, task);

    /* Close the batch. A call that arrives after the barrier has started must
     * see writes that the barrier may not cover. */
    local_of(first->call)->last_barrier = NULL;
    first->node = (struct node_barrier){.done = barriers_passed};
    node_barrier(services_of(first->call)->node, &first->node);
}

void call_barrier(struct call_barrier *barrier)
{
    struct service_local *local = local_of(barrier->call);

    barrier->ended_ns = 0;
    if (node_reads_free(local->services->node) ||
        local->confirmed == barrier->call) {
        barrier->then(barrier, 0);
        return;
    }
    barrier->next = NULL;
    if (local->last_barrier != NULL) {
        local->last_barrier->next = barrier;
    } else {
        barrier->task.run = send_barriers;
        rpc_post(barrier->call->shard, &barrier->task);
    }
    local->last_barrier = barrier;
}
