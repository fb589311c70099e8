/* Runs each blocking job of the transport on its own thread. */
#include "work.h"

#include "chorad/base/check.h"
#include "chorad/base/queue.h"

#define STACK_BYTES ((size_t)1 << 20)

/* Guards `net` and `finished` of every job, and `finished` and `last_thread` of
 * every net. It is global because an abandoned job outlives its net. */
static pthread_mutex_t work_lock = PTHREAD_MUTEX_INITIALIZER;

/* Under the lock, which keeps the loop from closing the handle meanwhile. */
static void hand_back(struct net_work *work)
{
    work->finished = true;
    list_add(&work->net->finished, &work->link);
    CHECK(uv_async_send(&work->net->wake) == 0);
}

/* Each thread joins the one that finished before it, and the net joins the last
 * one when it closes. The loop therefore never blocks on a thread, and no thread
 * is still in OpenSSL's thread destructors when the process exits. */
static void *run_work_thread(void *arg)
{
    struct net_work *work = arg;
    struct net_thread previous = {0};
    struct net *net;

    (void)pthread_setname_np(pthread_self(), "peer-work");
    work->run(work);
    CHECK(pthread_mutex_lock(&work_lock) == 0);
    net = work->net;
    if (net != NULL) {
        previous = net->last_thread;
        net->last_thread = (struct net_thread){pthread_self(), true};
        hand_back(work);
    }
    CHECK(pthread_mutex_unlock(&work_lock) == 0);
    if (net == NULL) {
        CHECK(pthread_detach(pthread_self()) == 0);
        work->discard(work);
    }
    if (previous.joinable)
        CHECK(pthread_join(previous.id, NULL) == 0);
    return NULL;
}

static struct net_work *take_finished(struct net *net)
{
    struct list *link;

    CHECK(pthread_mutex_lock(&work_lock) == 0);
    link = list_first(&net->finished);
    if (link != NULL)
        list_remove(link);
    CHECK(pthread_mutex_unlock(&work_lock) == 0);
    return link != NULL ? container_of(link, struct net_work, link) : NULL;
}

/* One job per loop iteration: `done` may start a job that finishes at once. */
void net_work_on_wake(uv_async_t *wake)
{
    struct net *net = wake->data;
    struct net_work *work = take_finished(net);

    if (work == NULL)
        return;
    CHECK(uv_async_send(wake) == 0);
    work->done(work);
    net_handle_closed(net);
}

bool net_work_try_start(struct net *net, struct net_work *work)
{
    pthread_attr_t attr;
    pthread_t thread;
    bool started;

    work->net = net;
    work->finished = false;
    CHECK(pthread_attr_init(&attr) == 0);
    CHECK(pthread_attr_setstacksize(&attr, STACK_BYTES) == 0);
    started = pthread_create(&thread, &attr, run_work_thread, work) == 0;
    CHECK(pthread_attr_destroy(&attr) == 0);
    if (started)
        net_handle_opened(net);
    return started;
}

void net_work_start(struct net *net, struct net_work *work)
{
    if (net_work_try_start(net, work))
        return;
    net_handle_opened(net);
    work->run(work);
    CHECK(pthread_mutex_lock(&work_lock) == 0);
    hand_back(work);
    CHECK(pthread_mutex_unlock(&work_lock) == 0);
}

void net_work_abandon(struct net_work *work)
{
    struct net *net = work->net;
    bool finished;

    CHECK(pthread_mutex_lock(&work_lock) == 0);
    finished = work->finished;
    if (finished)
        list_remove(&work->link);
    work->net = NULL;
    CHECK(pthread_mutex_unlock(&work_lock) == 0);
    if (finished)
        work->discard(work);
    net_handle_closed(net);
}
