/* Implements the worker pool.
 *
 * Jobs start in rounds, with one job per round for each caller, as named by the
 * job's `caller` field. The waiting jobs are a list sorted by round, not a
 * fair_queue: that heap does not keep the order of equal tags, and can neither
 * find its last item nor skip an item. */
#include "chorad/base/pool.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/err.h"
#include "chorad/base/map.h"
#include "chorad/base/queue.h"

#include <pthread.h>
#include <stdlib.h>

struct pool {
    struct pool_config config;
    atomic_uint refs; /* the owner, and the thread of each abandoned job */

    pthread_mutex_t lock; /* guards the fields below */
    pthread_cond_t changed;
    struct list waiting;
    struct list running;
    size_t waiting_n;
    uint64_t round; /* the highest round of any started job */
    /* The caller_bit of each job submitted or started during `round`. */
    uint64_t turns;
    unsigned threads_n; /* excludes the threads of abandoned jobs */
    unsigned idle_n;    /* threads that will check the queue next */
    pthread_t exited;   /* the thread that exited last */
    bool has_exited;
    bool stopped;
};

static void lock_pool(struct pool *pool)
{
    CHECK(pthread_mutex_lock(&pool->lock) == 0);
}

static void unlock_pool(struct pool *pool)
{
    CHECK(pthread_mutex_unlock(&pool->lock) == 0);
}

static void unref_pool(struct pool *pool)
{
    if (atomic_fetch_sub(&pool->refs, 1) > 1)
        return;
    CHECK(pthread_cond_destroy(&pool->changed) == 0);
    CHECK(pthread_mutex_destroy(&pool->lock) == 0);
    free(pool);
}

void pool_job_release(struct pool_job *job)
{
    if (atomic_fetch_sub(&job->refs, 1) == 1)
        job->discard(job);
}

/* ---- the queue; the lock is held ---- */

static struct pool_job *job_at(struct list *link)
{
    return container_of(link, struct pool_job, link);
}

static struct pool_job *last_job_of(const struct list *jobs,
                                    struct bytes caller)
{
    for (struct list *at = jobs->prev; at != jobs; at = at->prev)
        if (bytes_cmp(job_at(at)->caller, caller) == 0)
            return job_at(at);
    return NULL;
}

static uint64_t caller_bit(struct bytes caller)
{
    return UINT64_C(1) << (map_hash(0, caller) % 64);
}

/* Assigns the job's round. A caller joins the current round at most once, and
 * at most 64 callers do, so the round always ends. If two callers have the same
 * caller_bit, one of them may wait an extra round. */
static void choose_round(struct pool *pool, struct pool_job *job)
{
    const struct pool_job *last = last_job_of(&pool->waiting, job->caller);
    uint64_t bit = caller_bit(job->caller);

    job->backlog = last != NULL;
    if (last != NULL && last->round >= pool->round)
        job->round = last->round + 1;
    else
        job->round = pool->round + ((pool->turns & bit) != 0);
    pool->turns |= bit;
}

/* Returns the link of the first job that is not urgent, or else the list's head. */
static struct list *end_of_urgent_jobs(const struct pool *pool)
{
    struct list *at = pool->waiting.next;

    while (at != &pool->waiting && job_at(at)->is_urgent)
        at = at->next;
    return at;
}

static struct list *end_of_round(const struct pool *pool, uint64_t round)
{
    struct list *at = pool->waiting.prev;

    while (at != &pool->waiting && job_at(at)->round > round)
        at = at->prev;
    return at->next;
}

/* Urgent jobs are in round 0, which keeps the list sorted. */
static void add_waiting(struct pool *pool, struct pool_job *job)
{
    if (job->is_urgent) {
        job->round = 0;
        job->backlog = false;
        list_add(end_of_urgent_jobs(pool), &job->link);
    } else {
        choose_round(pool, job);
        list_add(end_of_round(pool, job->round), &job->link);
    }
    job->waiting = true;
    pool->waiting_n++;
}

static void remove_waiting(struct pool *pool, struct pool_job *job)
{
    list_remove(&job->link);
    job->waiting = false;
    pool->waiting_n--;
}

static struct pool_job *first_runnable(const struct pool *pool)
{
    LIST_FOR_EACH (at, &pool->waiting)
        if (!pool->config.serial_callers ||
            last_job_of(&pool->running, job_at(at)->caller) == NULL)
            return job_at(at);
    return NULL;
}

/* ---- the threads ---- */

/* Returns NULL if the thread must exit. The lock is held. */
static struct pool_job *take_next_job(struct pool *pool)
{
    struct pool_job *job;

    while ((job = first_runnable(pool)) == NULL && pool->config.keeps_threads &&
           !pool->stopped)
        CHECK(pthread_cond_wait(&pool->changed, &pool->lock) == 0);
    pool->idle_n--;
    if (job == NULL)
        return NULL;
    remove_waiting(pool, job);
    list_add(&pool->running, &job->link);
    job->waited_ns = clock_mono_ns() - job->submitted_ns;
    if (pool->round < job->round) {
        pool->round = job->round;
        pool->turns = 0;
    }
    pool->turns |= caller_bit(job->caller);
    return job;
}

/* Each retiring thread joins the one that retired before it, and pool_stop
 * joins the last one. No retired thread is then still in a library's thread
 * destructors when the process exits. */
static void unlock_and_retire(struct pool *pool)
{
    pthread_t previous = pool->exited;
    bool has_previous = pool->has_exited;

    pool->exited = pthread_self();
    pool->has_exited = true;
    pool->threads_n--;
    CHECK(pthread_cond_broadcast(&pool->changed) == 0);
    unlock_pool(pool);
    if (has_previous)
        CHECK(pthread_join(previous, NULL) == 0);
}

static void *run_pool_thread(void *arg)
{
    struct pool *pool = arg;
    struct pool_job *job;

    if (pool->config.name != NULL)
        (void)pthread_setname_np(pthread_self(), pool->config.name);
    lock_pool(pool);
    while ((job = take_next_job(pool)) != NULL) {
        unlock_pool(pool);
        job->run(job);
        lock_pool(pool);
        if (job->abandoned) {
            unlock_pool(pool);
            CHECK(pthread_detach(pthread_self()) == 0);
            unref_pool(pool);
            pool_job_release(job);
            return NULL;
        }
        list_remove(&job->link);
        unlock_pool(pool);
        job->done(job, 0);
        lock_pool(pool);
        pool->idle_n++;
    }
    unlock_and_retire(pool);
    return NULL;
}

/* The lock is held. */
static void try_add_thread(struct pool *pool)
{
    pthread_attr_t attr;
    pthread_t thread;
    int code;

    CHECK(pthread_attr_init(&attr) == 0);
    if (pool->config.stack_bytes > 0)
        CHECK(pthread_attr_setstacksize(&attr, pool->config.stack_bytes) == 0);
    code = pthread_create(&thread, &attr, run_pool_thread, pool);
    /* The thread that exited last keeps its stack until it is joined, so
     * joining it may free enough memory for a second attempt. */
    if (code != 0 && pool->has_exited) {
        CHECK(pthread_join(pool->exited, NULL) == 0);
        pool->has_exited = false;
        code = pthread_create(&thread, &attr, run_pool_thread, pool);
    }
    if (code == 0) {
        pool->threads_n++;
        pool->idle_n++;
    }
    CHECK(pthread_attr_destroy(&attr) == 0);
}

/* ---- the owner ---- */

struct pool *pool_open(const struct pool_config *config)
{
    struct pool *pool = mem_zalloc(sizeof(*pool));

    pool->config = *config;
    atomic_init(&pool->refs, 1);
    CHECK(pthread_mutex_init(&pool->lock, NULL) == 0);
    CHECK(pthread_cond_init(&pool->changed, NULL) == 0);
    list_init(&pool->waiting);
    list_init(&pool->running);
    lock_pool(pool);
    for (unsigned i = 0; i < config->threads_min; i++)
        try_add_thread(pool);
    CHECK(pool->threads_n == config->threads_min);
    unlock_pool(pool);
    return pool;
}

/* Queues the job and returns NULL. If the queue then exceeds its bound, or
 * there is no thread, removes and returns a job to be refused instead: the last
 * one that was queued behind another job of the same caller, or else the new
 * job. */
static struct pool_job *add_within_bound(struct pool *pool,
                                         struct pool_job *job)
{
    add_waiting(pool, job);
    if (pool->waiting_n > pool->idle_n &&
        pool->threads_n < pool->config.threads_max)
        try_add_thread(pool);
    if (pool->threads_n > 0 &&
        pool->waiting_n <= (uint64_t)pool->idle_n + pool->config.waiting_max)
        return NULL;
    for (struct list *at = pool->waiting.prev; at != &pool->waiting;
         at = at->prev)
        if (job_at(at)->backlog) {
            job = job_at(at);
            break;
        }
    remove_waiting(pool, job);
    return job;
}

int pool_submit(struct pool *pool, struct pool_job *job)
{
    struct pool_job *refused;

    atomic_store(&job->refs, 1);
    job->waiting = false;
    job->abandoned = false;
    job->submitted_ns = clock_mono_ns();
    lock_pool(pool);
    if (pool->stopped) {
        unlock_pool(pool);
        return ERR_STOPPED;
    }
    refused = add_within_bound(pool, job);
    CHECK(pthread_cond_signal(&pool->changed) == 0);
    unlock_pool(pool);
    if (refused == job)
        return ERR_TOO_MANY_REQUESTS;
    if (refused != NULL)
        refused->done(refused, ERR_TOO_MANY_REQUESTS);
    return 0;
}

void pool_cancel(struct pool *pool, struct pool_job *job)
{
    bool waiting;

    lock_pool(pool);
    waiting = job->waiting;
    if (waiting)
        remove_waiting(pool, job);
    unlock_pool(pool);
    if (waiting)
        job->done(job, ERR_CANCELED);
}

size_t pool_waiting(struct pool *pool, struct bytes caller)
{
    size_t n = 0;

    lock_pool(pool);
    LIST_FOR_EACH (at, &pool->waiting)
        n += bytes_cmp(job_at(at)->caller, caller) == 0;
    unlock_pool(pool);
    return n;
}

uint64_t pool_wait_ns(struct pool *pool)
{
    uint64_t wait_ns = 0;
    struct list *next;

    lock_pool(pool);
    next = end_of_urgent_jobs(pool);
    if (next != &pool->waiting)
        wait_ns = clock_mono_ns() - job_at(next)->submitted_ns;
    unlock_pool(pool);
    return wait_ns;
}

/* Moves the jobs that pool_stop does not wait for to `stopped`. The lock is held. */
static void take_stopped_jobs(struct pool *pool, struct list *stopped)
{
    LIST_FOR_EACH (at, &pool->waiting) {
        remove_waiting(pool, job_at(at));
        list_add(stopped, at);
    }
    LIST_FOR_EACH (at, &pool->running) {
        struct pool_job *job = job_at(at);

        if (job->discard == NULL)
            continue;
        job->abandoned = true;
        atomic_fetch_add(&job->refs, 1);
        atomic_fetch_add(&pool->refs, 1);
        pool->threads_n--;
        list_remove(at);
        list_add(stopped, at);
    }
}

void pool_stop(struct pool *pool)
{
    struct list stopped;

    list_init(&stopped);
    lock_pool(pool);
    pool->stopped = true;
    take_stopped_jobs(pool, &stopped);
    CHECK(pthread_cond_broadcast(&pool->changed) == 0);
    while (pool->threads_n > 0)
        CHECK(pthread_cond_wait(&pool->changed, &pool->lock) == 0);
    unlock_pool(pool);
    /* No thread is left that could change `exited` or `has_exited`, so they
     * need no lock. */
    if (pool->has_exited)
        CHECK(pthread_join(pool->exited, NULL) == 0);
    pool->has_exited = false;
    LIST_FOR_EACH (at, &stopped)
        job_at(at)->done(job_at(at), ERR_STOPPED);
}

void pool_close(struct pool *pool)
{
    pool_stop(pool);
    unref_pool(pool);
}
