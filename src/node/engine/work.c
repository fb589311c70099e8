/* Runs blocking work on libuv's pool. The pool serves all users in one order, so work
 * waits in the engine's queues and enters the pool only when a thread is free for it. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/loop_timer.h"

/* NODE_POOL_THREADS has to cover their sum. */
static const unsigned queue_threads[NODE_QUEUES] = {
    [NODE_QUEUE_CLIENT] = 4,
    [NODE_QUEUE_STORE] = 1,
    [NODE_QUEUE_INSTALL] = 1,
    [NODE_QUEUE_CLEANUP] = 1,
};

static void on_pool(uv_work_t *uv)
{
    struct node_work *work = container_of(uv, struct node_work, uv);

    work->run(work);
}

static void back_from_pool(uv_work_t *uv, int status);

static void start_next_work(struct engine *engine, enum node_queue which)
{
    struct work_queue *queue = &engine->work_queues[which];
    struct list *link = list_first(&queue->waiting);
    struct node_work *work;

    if (link == NULL || queue->running == queue_threads[which])
        return;
    list_remove(link);
    queue->running++;
    work = container_of(link, struct node_work, link);
    work->uv.data = engine;
    CHECK(uv_queue_work(engine->loop, &work->uv, on_pool, back_from_pool) == 0);
}

static void back_from_pool(uv_work_t *uv, int status)
{
    struct node_work *work = container_of(uv, struct node_work, uv);
    struct engine *engine = uv->data;

    (void)status; /* nothing is ever cancelled */
    engine->works--;
    engine->work_queues[work->queue].running--;
    start_next_work(engine, work->queue);
    loop_timer_part(TURN_TASKS);
    work->done(work);
    loop_timer_part(TURN_OTHER);
}

void engine_work(struct engine *engine, struct node_work *work)
{
    engine->works++;
    list_add(&engine->work_queues[work->queue].waiting, &work->link);
    start_next_work(engine, work->queue);
}
