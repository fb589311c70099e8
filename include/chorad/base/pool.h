/* Runs blocking or CPU-heavy jobs on a bounded set of worker threads. Pools share
 * nothing, so a job never waits for the jobs of another pool.
 *
 *   pool_submit --> waiting --> running --> done(0)
 *                      |           `------> done(ERR_STOPPED), if abandoned
 *                      `--> done(ERR_CANCELED, ERR_STOPPED or ERR_TOO_MANY_REQUESTS)
 *
 * Order. Callers take turns, one job each, and the jobs of one caller start in the order
 * of submission. This is the rule of fair_queue.h with equal costs. A pool whose jobs
 * name no caller is a FIFO. Urgent jobs go before all others, and take no turn.
 *
 * Bounds. At most `waiting_max` jobs wait for a busy thread. When the queue is full, the
 * last job that was queued behind another of the same caller is refused. If there is none,
 * the new job is.
 *
 * Threads start on demand, and inherit the signal mask of the submitting thread. Any
 * thread may call these functions. No lock is held during a callback. */
#ifndef CHORAD_BASE_POOL_H
#define CHORAD_BASE_POOL_H

#include "chorad/base/list.h"
#include "chorad/base/mem.h"

#include <limits.h>

#define POOL_UNLIMITED UINT_MAX

struct pool_config {
    const char *name;     /* of the threads, not copied; NULL: inherited */
    size_t stack_bytes;   /* 0: the default */
    unsigned threads_min; /* started by pool_open; needs `keeps_threads` */
    unsigned threads_max;
    unsigned waiting_max; /* 0: a job starts at once or is refused */
    bool keeps_threads;   /* otherwise, a thread exits when it is idle */
    bool serial_callers;  /* a caller's jobs run one at a time */
};

/* Embedded in its owner, which sets the first five fields. Once submitted, the job and
 * the bytes of `caller` must stay valid until `done` is called. */
struct pool_job {
    void (*run)(struct pool_job *job); /* on a thread of the pool */
    /* Called once for each accepted job, on any thread, so it usually posts a task to
     * the owner's loop. `err` is 0 if `run` has returned. Otherwise `done` must not
     * access the data that `run` uses. It may submit jobs, including this one. */
    void (*done)(struct pool_job *job, int err);
    /* Optional. Allows pool_stop to abandon the running job. Frees the job, on any
     * thread, once `run` has returned and the owner has called pool_job_release. `run`
     * must use only memory that `discard` frees. */
    void (*discard)(struct pool_job *job);
    struct bytes caller;
    bool is_urgent;
    uint64_t waited_ns; /* for a thread; the pool sets it before `run` */

    /* Private to the pool. */
    struct list link;
    uint64_t round;
    uint64_t submitted_ns;
    atomic_uint refs;
    bool waiting;
    bool backlog; /* queued behind another job of its caller */
    bool abandoned;
};

struct pool;

/* Aborts if the first `threads_min` threads cannot be created. */
struct pool *pool_open(const struct pool_config *config);
/* Queues the job. ERR_STOPPED after pool_stop. ERR_TOO_MANY_REQUESTS if the queue is
 * full, or if the job needs a new thread and none can be created. On an error,
 * neither `run` nor `done` is called. */
int pool_submit(struct pool *pool, struct pool_job *job);
/* Completes the job with ERR_CANCELED if it is waiting; otherwise does nothing. */
void pool_cancel(struct pool *pool, struct pool_job *job);
/* Returns the number of the caller's waiting jobs. */
size_t pool_waiting(struct pool *pool, struct bytes caller);
/* Returns for how long the next job that is not urgent has waited; 0 if there is none. */
uint64_t pool_wait_ns(struct pool *pool);
/* Ends the owner's use of a job that has `discard`, after `done` or a refusal. */
void pool_job_release(struct pool_job *job);

/* Completes the waiting jobs with ERR_STOPPED, and likewise the running jobs that have
 * `discard`, whose threads exit later. Waits for the other jobs, and joins their
 * threads. May be repeated, but not concurrently or from a callback. */
void pool_stop(struct pool *pool);
/* Stops and frees the pool. Abandoned jobs may still be running. */
void pool_close(struct pool *pool);

#endif
