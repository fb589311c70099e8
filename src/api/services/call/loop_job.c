/* Runs part of a unary call on the main loop and returns the result to the
 * call's shard. A read barrier may precede that step, and a step on a worker
 * thread may follow it. */
#include "services/call.h"
#include "services/phases.h"

#include "chorad/base/clock.h"
#include "chorad/base/err.h"

static void respond_job(struct loop_task *task)
{
    struct loop_job *job = container_of(task, struct loop_job, back);
    struct rpc_call *call = job->call;

    if (job->err < 0) {
        buf_close(&job->body);
        rpc_fail(call, job->err);
    } else if (job->reply != NULL) {
        job->reply(job);
    } else {
        rpc_reply(call, &job->body);
    }
}

static void run_on_loop(struct loop_job *job)
{
    /* The job may already have been freed when `begin` returns. */
    if (job->begin != NULL)
        job->begin(job);
    else
        loop_job_resume(job, job->run != NULL ? job->run(job) : 0);
}

/* Starts waiting jobs while the slot is free. A job may end synchronously and
 * call this again, so `starting` prevents recursion. */
static void advance_slot(struct job_slot *slot)
{
    if (slot->starting)
        return;
    slot->starting = true;
    while (!slot->busy && !list_is_empty(&slot->waiting)) {
        struct loop_job *job =
            container_of(list_first(&slot->waiting), struct loop_job, link);

        list_remove(&job->link);
        slot->busy = true;
        if (rpc_cancelled(job->call))
            loop_job_resume(job, ERR_DEADLINE);
        else
            run_on_loop(job);
    }
    slot->starting = false;
}

void loop_job_enter(struct loop_job *job, struct job_slot *slot,
                    void (*begin)(struct loop_job *job))
{
    job->begin = begin;
    job->slot = slot;
    list_add(&slot->waiting, &job->link);
    advance_slot(slot);
}

static void post_job(struct loop_job *job)
{
    if (job->slot != NULL) {
        job->slot->busy = false;
        advance_slot(job->slot);
    }
    rpc_post(job->call->shard, &job->back);
}

static void run_worker(struct node_work *work)
{
    struct loop_job *job = container_of(work, struct loop_job, work);

    /* Skip a call that was canceled while the job was queued. Shutdown cancels
     * the calls that outlast its drain period, so this also keeps it from
     * waiting for a backlog of long reads. */
    job->err = rpc_cancelled(job->call) ? ERR_DEADLINE : job->worker(job);
}

static void worker_done(struct node_work *work)
{
    post_job(container_of(work, struct loop_job, work));
}

void loop_job_resume(struct loop_job *job, int err)
{
    job->err = err;
    if (err < 0 || job->worker == NULL) {
        post_job(job);
        return;
    }
    job->work.run = run_worker;
    job->work.done = worker_done;
    node_work(services_of(job->call)->node, &job->work);
}

static void job_barrier_passed(struct node_barrier *barrier)
{
    struct loop_job *job = container_of(barrier, struct loop_job, barrier);

    job->call->phase_end_ns[PHASE_READ_BARRIER] = clock_mono_ns();
    if (barrier->err < 0)
        loop_job_resume(job, barrier->err);
    else
        run_on_loop(job);
}

/* Runs on the main loop. The barrier starts here and not on the shard, because
 * one that needs no wait calls back on the calling thread, and the next step
 * must run on the main loop. */
static void start_on_loop(struct loop_task *task)
{
    struct loop_job *job = container_of(task, struct loop_job, there);

    if (job->linearizable)
        node_barrier(services_of(job->call)->node, &job->barrier);
    else
        run_on_loop(job);
}

struct loop_job *loop_job_new(struct rpc_call *call)
{
    struct loop_job *job = arena_zalloc(&call->arena, sizeof(*job));

    job->call = call;
    job->back.run = respond_job;
    return job;
}

void loop_job_start(struct loop_job *job, bool linearizable)
{
    job->linearizable = linearizable;
    job->barrier.done = job_barrier_passed;
    job->there.run = start_on_loop;
    node_run(services_of(job->call)->node, &job->there);
}

static void start_if_wanted(struct backlog_wait *wait)
{
    struct loop_job *job = container_of(wait, struct loop_job, backlog);
    struct node_client client = call_client(job->call);
    int err = node_client_error(&client, clock_mono_ns());

    if (err < 0)
        rpc_fail(job->call, err);
    else
        loop_job_start(job, false);
}

void loop_job_start_change(struct loop_job *job)
{
    job->backlog.then = start_if_wanted;
    rpc_await_backlog(job->call, &job->backlog);
}
