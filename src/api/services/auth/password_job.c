/* Runs bcrypt for a call on a thread pool, and wipes its copy of the password
 * whatever the result. */
#include "password_job.h"

#include "chorad/base/cpu.h"
#include "chorad/base/crc32c.h"
#include "chorad/connection.h"

#include <openssl/crypto.h>
#include <stdlib.h>
#include <string.h>

#define WAITING_MAX 1024

struct pool *password_pool_open(void)
{
    return pool_open(&(struct pool_config){
        .threads_max = cpu_count(),
        .waiting_max = WAITING_MAX,
    });
}

static struct password_job *job_of(struct pool_job *pooled)
{
    return container_of(pooled, struct password_job, pool);
}

/* Erases the buffer's secret content before freeing it. */
static void wipe_buf(struct buf *buf)
{
    if (buf->len > 0)
        OPENSSL_cleanse(buf->data, buf->len);
    buf_close(buf);
}

static void free_password_job(struct pool_job *pooled)
{
    struct password_job *job = job_of(pooled);

    wipe_buf(&job->password);
    wipe_buf(&job->hash);
    free(job);
}

static void password_back(struct loop_task *task)
{
    struct password_job *job = container_of(task, struct password_job, back);

    /* The job has left the pool, so password_cancel must ignore it from now
     * on. */
    job->call->state = NULL;
    if (job->pool_err == 0 && job->matches)
        atomic_store(&services_of(job->call)->login_wait_ns,
                     job->pool.waited_ns);
    job->then(job, job->pool_err < 0 ? job->pool_err : job->err);
    pool_job_release(&job->pool);
}

static void post_password_job(struct pool_job *pooled, int err)
{
    struct password_job *job = job_of(pooled);

    job->pool_err = err;
    rpc_post(job->call->shard, &job->back);
}

static struct bytes bytes_in(const struct buf *buf)
{
    return bytes_of(buf->data, buf->len);
}

/* ---- on a pool thread ---- */

static void hash_on_thread(struct pool_job *pooled)
{
    struct password_job *job = job_of(pooled);

    job->err =
        auth_hash_password(bytes_in(&job->password), job->cost, &job->hash);
}

static void compare_on_thread(struct pool_job *pooled)
{
    struct password_job *job = job_of(pooled);

    job->matches =
        auth_password_matches(bytes_in(&job->hash), bytes_in(&job->password));
}

/* ---- on the shard ---- */

/* The pool serves callers in rotation, and a caller is one user at one host. A
 * flood of attempts from one caller thus does not lock out that user at other
 * hosts, or other users at that host. */
static void set_password_caller(struct password_job *job, struct bytes user)
{
    struct bytes host = peer_without_port(rpc_peer(job->call));

    job->caller[0] = crc32c(0, host.data, host.len);
    job->caller[1] = crc32c(0, user.data, user.len);
    job->pool.caller = bytes_of(job->caller, sizeof(job->caller));
}

static struct password_job *new_job(struct rpc_call *call, struct bytes user,
                                    struct bytes password, password_job_cb then,
                                    void *arg)
{
    struct password_job *job = mem_zalloc(sizeof(*job));

    job->pool.done = post_password_job;
    job->pool.discard = free_password_job;
    job->back.run = password_back;
    job->call = call;
    set_password_caller(job, user);
    job->then = then;
    job->arg = arg;
    buf_append(&job->password, password.data, password.len);
    call->state = job;
    return job;
}

static void submit_password_job(struct password_job *job)
{
    int err = pool_submit(services_of(job->call)->passwords, &job->pool);

    if (err < 0)
        post_password_job(&job->pool, err);
}

void password_hash(struct rpc_call *call, struct bytes user,
                   struct bytes password, password_job_cb then, void *arg)
{
    struct password_job *job = new_job(call, user, password, then, arg);

    job->cost = services_of(call)->config.bcrypt_cost;
    job->pool.run = hash_on_thread;
    submit_password_job(job);
}

void password_compare(struct rpc_call *call, struct bytes user,
                      struct bytes password, struct buf *hash,
                      password_job_cb then, void *arg)
{
    struct password_job *job = new_job(call, user, password, then, arg);

    /* The hash is moved instead of copied, so that there is only one copy to
     * wipe. */
    job->hash = *hash;
    *hash = (struct buf){0};
    job->pool.run = compare_on_thread;
    submit_password_job(job);
}

void password_cancel(struct rpc_call *call)
{
    struct password_job *job = call->state;

    if (job != NULL)
        pool_cancel(services_of(call)->passwords, &job->pool);
}
