/* Runs TLS handshake steps, snapshot writes and DNS queries, each on its own
 * thread. */
#include "work.h"

#include "chorad/base/check.h"
#include "net.h"

static const struct pool_config thread_per_job = {
    .name = "peer-work",
    .stack_bytes = (size_t)1 << 20,
    .threads_max = POOL_UNLIMITED,
    .waiting_max = 0,
};

static void run_net_work(struct pool_job *job)
{
    struct net_work *work = container_of(job, struct net_work, job);

    work->run(work);
}

static void hand_back(struct pool_job *job, int err)
{
    struct net_work *work = container_of(job, struct net_work, job);
    struct net_workers *workers = &work->net->workers;

    (void)err; /* nonzero only for a query that net_close has stopped */
    (void)queue_push(&workers->finished, &work->node);
    CHECK(uv_async_send(&workers->wake) == 0);
}

/* Completes one job per loop iteration. `done` may start another job that
 * finishes at once, so completing all of them could starve the loop's other
 * work. */
static void finish_net_work(uv_async_t *wake)
{
    struct net *net = wake->data;
    struct net_workers *workers = &net->workers;
    struct net_work *work;

    if (workers->due == NULL)
        workers->due = queue_take_all(&workers->finished);
    if (workers->due == NULL)
        return;
    work = container_of(workers->due, struct net_work, node);
    workers->due = workers->due->next;
    CHECK(uv_async_send(wake) == 0);
    work->done(work);
    net_handle_closed(net);
}

static bool submit_net_work(struct net *net, struct pool *pool,
                            struct net_work *work)
{
    work->net = net;
    work->job.run = run_net_work;
    work->job.done = hand_back;
    return pool_submit(pool, &work->job) == 0;
}

void net_work_start(struct net *net, struct net_work *work)
{
    net_handle_opened(net);
    if (submit_net_work(net, net->workers.jobs, work))
        return;
    work->run(work);
    hand_back(&work->job, 0);
}

bool net_work_start_query(struct net *net, struct net_work *work)
{
    if (!submit_net_work(net, net->workers.queries, work))
        return false;
    net_handle_opened(net);
    return true;
}

void net_workers_open(struct net *net)
{
    struct net_workers *workers = &net->workers;

    workers->jobs = pool_open(&thread_per_job);
    workers->queries = pool_open(&thread_per_job);
    queue_init(&workers->finished);
    CHECK(uv_async_init(net->loop, &workers->wake, finish_net_work) == 0);
    workers->wake.data = net;
}

/* The pools close first, because a thread may still be in hand_back, which uses
 * `finished` and `wake`. */
void net_workers_close(struct net *net, uv_close_cb closed)
{
    pool_close(net->workers.jobs);
    pool_close(net->workers.queries);
    queue_close(&net->workers.finished);
    uv_close((uv_handle_t *)&net->workers.wake, closed);
}
