/* Hashes and compares passwords, which is slow by design. The pool has one
 * thread fewer than there are cores (1 to 8), so that it blocks no other work. Jobs
 * queue while all threads are busy, and callers take turns regardless of how
 * many jobs each has.
 *
 *   start --> waiting --> running --> done
 *                |           |
 *                | cancel    | stop: done at once, with ERR_STOPPED; the
 *                `--> done   '       thread ends later, by itself
 */
#ifndef CHORAD_SERVICES_AUTH_PASSWORD_POOL_H
#define CHORAD_SERVICES_AUTH_PASSWORD_POOL_H

#include "services/auth.h"

/* Embedded in a separate allocation, which `drop` frees, because a thread may still
 * be running the job after its call has finished. */
struct pool_job {
    struct rpc_shard *shard;
    void (*run)(struct pool_job *job); /* on a pool thread */
    /* Runs on the shard. `err` is 0 if `run` has finished. With ERR_STOPPED,
     * ERR_CANCELED or ERR_TOO_MANY_REQUESTS, it must not access data that `run`
     * modifies. */
    void (*done)(struct pool_job *job, int err);
    void (*drop)(struct pool_job *job);
    uint64_t caller; /* identifies the caller, for fair scheduling */

    /* Private to the pool. */
    struct password_pool *pool;
    struct pool_job *next; /* in the waiting or the running list */
    struct pool_job **prev;
    struct loop_task back;
    uint64_t round;
    unsigned refs;
    int err;
    bool waiting;
    bool notified; /* `done` has been posted */
};

/* Returns the maximum number of concurrent jobs for that many cores. */
unsigned password_pool_threads(long cores);

/* Queues the job. Shard thread only. Neither this nor password_pool_cancel calls
 * `done` before it returns. */
void password_pool_start(struct password_pool *pool, struct pool_job *job);
/* Cancels the job if it is still queued. A running job continues. */
void password_pool_cancel(struct pool_job *job);

#endif
