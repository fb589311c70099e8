/* Runs bcrypt for a call on a separate thread. */
#ifndef CHORAD_SERVICES_AUTH_PASSWORD_JOB_H
#define CHORAD_SERVICES_AUTH_PASSWORD_JOB_H

#include "password_pool.h"

#include "services/call.h"

struct password_job;
/* On the shard; after it the job is gone. */
typedef void (*password_job_cb)(struct password_job *job, int err);

struct password_job {
    struct pool_job pool;
    struct rpc_call *call;
    password_job_cb then;
    void *arg;
    struct buf password;
    unsigned cost;
    int err;         /* what the work came to */
    struct buf hash; /* made, or compared with */
    bool matches;
};

/* Hashes a user's. `then` is never called from inside this. `call->state` is the
 * job's meanwhile. */
void password_hash(struct rpc_call *call, struct bytes user,
                   struct bytes password, password_job_cb then, void *arg);
/* Compares it with the hash, which is taken over. */
void password_compare(struct rpc_call *call, struct bytes user,
                      struct bytes password, struct buf *hash,
                      password_job_cb then, void *arg);

/* The `on_cancel` of methods that use these. */
void password_cancel(struct rpc_call *call);

#endif
