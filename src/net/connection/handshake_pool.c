/* Runs the public-key work of TLS handshakes on a thread pool. Each takes up to
 * milliseconds, so on a shard many new clients would delay all others. The
 * threads start with the first handshake.
 *
 *   start --> waiting --a thread--> run --> done, on the shard */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/cpu.h"

#include <stdlib.h>

#define THREADS_MAX 8
/* With RSA keys of 2,048 bits a core gets through these in the time that a
 * client has for its handshake. */
#define WAITING_MAX 4096

struct handshake_pool {
    pthread_mutex_t lock; /* guards all of it */
    pthread_cond_t changed;
    struct handshake_job *first;
    struct handshake_job **last;
    unsigned waiting_n;
    pthread_t threads[THREADS_MAX];
    unsigned threads_n;
    unsigned threads_max;
    unsigned idle_n;
    bool stopped;
};

static unsigned threads_for(long cores)
{
    if (cores <= 2)
        return 1;
    return cores > THREADS_MAX ? THREADS_MAX : (unsigned)cores - 1;
}

struct handshake_pool *handshake_pool_new(void)
{
    struct handshake_pool *h = mem_zalloc(sizeof(*h));

    CHECK(pthread_mutex_init(&h->lock, NULL) == 0);
    CHECK(pthread_cond_init(&h->changed, NULL) == 0);
    h->last = &h->first;
    h->threads_max = threads_for(cpu_count());
    return h;
}

void handshake_pool_free(struct handshake_pool *h)
{
    (void)pthread_cond_destroy(&h->changed);
    (void)pthread_mutex_destroy(&h->lock);
    free(h);
}

static struct handshake_job *next_job(struct handshake_pool *h)
{
    struct handshake_job *job;

    h->idle_n++;
    while (h->first == NULL && !h->stopped)
        CHECK(pthread_cond_wait(&h->changed, &h->lock) == 0);
    h->idle_n--;
    job = h->first;
    if (job == NULL)
        return NULL;
    h->first = job->next;
    if (h->first == NULL)
        h->last = &h->first;
    h->waiting_n--;
    job->dropped = h->stopped;
    return job;
}

static void *run_handshakes(void *arg)
{
    struct handshake_pool *h = arg;
    struct handshake_job *job;

    (void)pthread_setname_np(pthread_self(), "handshake");
    CHECK(pthread_mutex_lock(&h->lock) == 0);
    while ((job = next_job(h)) != NULL) {
        CHECK(pthread_mutex_unlock(&h->lock) == 0);
        if (!job->dropped)
            job->run(job);
        shard_post(job->shard, &job->done);
        CHECK(pthread_mutex_lock(&h->lock) == 0);
    }
    CHECK(pthread_mutex_unlock(&h->lock) == 0);
    return NULL;
}

/* The new thread has the mask of the shard's, which takes no signals. */
static void add_thread(struct handshake_pool *h)
{
    if (h->idle_n > 0 || h->threads_n == h->threads_max)
        return;
    if (pthread_create(&h->threads[h->threads_n], NULL, run_handshakes, h) == 0)
        h->threads_n++;
}

bool handshake_pool_start(struct handshake_pool *h, struct handshake_job *job)
{
    bool taken;

    CHECK(pthread_mutex_lock(&h->lock) == 0);
    if (!h->stopped)
        add_thread(h);
    taken = !h->stopped && h->threads_n > 0 && h->waiting_n < WAITING_MAX;
    if (taken) {
        job->next = NULL;
        *h->last = job;
        h->last = &job->next;
        h->waiting_n++;
        CHECK(pthread_cond_signal(&h->changed) == 0);
    }
    CHECK(pthread_mutex_unlock(&h->lock) == 0);
    return taken;
}

void handshake_pool_stop(struct handshake_pool *h)
{
    CHECK(pthread_mutex_lock(&h->lock) == 0);
    h->stopped = true;
    CHECK(pthread_cond_broadcast(&h->changed) == 0);
    CHECK(pthread_mutex_unlock(&h->lock) == 0);
    for (unsigned i = 0; i < h->threads_n; i++)
        CHECK(pthread_join(h->threads[i], NULL) == 0);
}
