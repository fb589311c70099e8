/* Runs bcrypt for a call on a separate thread. */
#ifndef CHORAD_SERVICES_AUTH_PASSWORD_JOB_H
#define CHORAD_SERVICES_AUTH_PASSWORD_JOB_H

#include "services/auth.h"
#include "services/call.h"

struct password_job;
/* Runs on the shard. The job is invalid after it returns. */
typedef void (*password_job_cb)(struct password_job *job, int err);

/* A separate allocation, because an abandoned job outlives its call. */
struct password_job {
    struct pool_job pool;
    uint32_t caller[2]; /* checksums of the host and the user name */
    struct loop_task back;
    int pool_err;
    struct rpc_call *call;
    password_job_cb then;
    void *arg;
    struct buf password;
    unsigned cost;
    int err;         /* the result of hashing */
    struct buf hash; /* the new hash, or the one to compare with */
    bool matches;
};

/* Hashes a user's password. `then` never runs before this returns. The job occupies
 * `call->state` until then. */
void password_hash(struct rpc_call *call, struct bytes user,
                   struct bytes password, password_job_cb then, void *arg);
/* Like password_hash, but compares the password with `hash`, and takes ownership of
 * that. */
void password_compare(struct rpc_call *call, struct bytes user,
                      struct bytes password, struct buf *hash,
                      password_job_cb then, void *arg);

/* The `on_cancel` of methods that use these. */
void password_cancel(struct rpc_call *call);

#endif
