/* Runs each job on a short-lived thread. Jobs block on the disk and on
 * unauthenticated connections, so they stay off the node's thread pool. */
#include "internal.h"

#include "chorad/base/check.h"

static void *run_host_job(void *arg)
{
    struct host_job *job = arg;

    (void)pthread_setname_np(pthread_self(), "managed");
    job->run(job);
    atomic_store(&job->running, false);
    return NULL;
}

void host_job_wait(struct host_job *job)
{
    if (job->joinable)
        CHECK(pthread_join(job->thread, NULL) == 0);
    job->joinable = false;
}

bool host_job_start(struct host_tasks *tasks, struct host_job *job,
                    void (*run)(struct host_job *job))
{
    CHECK(tasks->node != NULL);         /* invariant 1 */
    CHECK(!atomic_load(&job->running)); /* invariant 2 */
    host_job_wait(job);
    job->tasks = tasks;
    job->run = run;
    atomic_store(&job->running, true);
    job->joinable = pthread_create(&job->thread, NULL, run_host_job, job) == 0;
    if (!job->joinable)
        atomic_store(&job->running, false);
    return job->joinable;
}
