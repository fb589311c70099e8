/* Hashes and compares passwords, which is slow by design. The pool has one
 * thread fewer than there are cores, so that it blocks no other work. Jobs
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

/* Embedded in memory of its own, which `drop` frees: a thread may still be at
 * it when nobody waits for it any more. */
struct pool_job {
    struct rpc_shard *shard;
    void (*run)(struct pool_job *job); /* its thread */
    /* The shard; err is 0 once `run` has been done with, else ERR_STOPPED,
     * ERR_CANCELED or ERR_TOO_MANY_REQUESTS: then only what `run` leaves alone
     * may be looked at. */
    void (*done)(struct pool_job *job, int err);
    void (*drop)(struct pool_job *job);
    uint64_t caller; /* jobs of the same one wait for each other */

    /* The pool's own. */
    struct password_pool *pool;
    struct pool_job *next; /* of those that wait, or that run */
    struct pool_job **prev;
    struct rpc_task back;
    uint64_t round;
    unsigned refs;
    int err;
    bool waiting;
    bool notified; /* `done` is on its way */
};

/* How many jobs run at once on a machine with so many cores. */
unsigned password_pool_threads(long cores);

/* The shard. `done` is never called from inside these. */
void password_pool_start(struct password_pool *pool, struct pool_job *job);
/* A job that still waits doesn't begin any more; one that runs goes on. */
void password_pool_cancel(struct pool_job *job);

#endif
