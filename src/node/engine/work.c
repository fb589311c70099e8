/* Runs background jobs, on libuv's pool or on their own threads, and counts them for
 * shutdown. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/loop_timer.h"

void engine_hold(struct engine *engine)
{
    engine->holds++;
}

void engine_release(struct engine *engine)
{
    CHECK(engine->holds > 0);
    engine->holds--;
}

bool engine_is_held(const struct engine *engine)
{
    return engine->holds > 0;
}

bool engine_cancels_jobs(const struct engine *engine)
{
    return atomic_load(&engine->stop_works);
}

const atomic_bool *engine_cancel_flag(const struct engine *engine)
{
    return &engine->stop_works;
}

/* ---- libuv's pool ---- */

/* libuv's pool has one queue for all its users, so work waits in the engine's
 * queues and enters the pool only when a thread is free for it.
 * NODE_POOL_THREADS must cover the sum of these numbers. */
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
    engine_release(engine);
    engine->work_queues[work->queue].running--;
    start_next_work(engine, work->queue);
    loop_timer_part(TURN_TASKS);
    work->done(work);
    loop_timer_part(TURN_OTHER);
}

void engine_work(struct engine *engine, struct node_work *work)
{
    engine_hold(engine);
    list_add(&engine->work_queues[work->queue].waiting, &work->link);
    start_next_work(engine, work->queue);
}

/* ---- a thread for one job ---- */

static void *run_engine_thread(void *arg)
{
    struct engine_thread *thread = arg;

    (void)pthread_setname_np(pthread_self(), thread->name);
    thread->err = thread->run(thread, &thread->msg);
    engine_run(thread->engine, &thread->ended);
    return NULL;
}

static void end_engine_thread(struct loop_task *task)
{
    struct engine_thread *thread =
        container_of(task, struct engine_thread, ended);

    if (thread->joinable)
        CHECK(pthread_join(thread->id, NULL) == 0);
    thread->running = false;
    engine_release(thread->engine);
    thread->done(thread);
}

void engine_start_thread(struct engine *engine, struct engine_thread *thread)
{
    int code;

    CHECK(!thread->running);
    thread->running = true;
    thread->msg.text[0] = '\0';
    thread->engine = engine;
    thread->ended.run = end_engine_thread;
    engine_hold(engine);
    code = pthread_create(&thread->id, NULL, run_engine_thread, thread);
    thread->joinable = code == 0;
    if (code == 0)
        return;
    thread->err = err_errno(&thread->msg, code, "create a thread");
    engine_run(engine, &thread->ended);
}
