/* Serves the connections to the join port, and limits their number. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/units.h"

#include <unistd.h>

/* At most five new connections are served per second. */
#define JOIN_EVERY_NS (200 * NS_PER_MS)

static void serve_joiner(struct host_job *job)
{
    struct managed_settings settings =
        join_settings_collect(job->tasks->config);

    managed_serve(job->tasks->dir, &settings, job->fd);
    managed_settings_close(&settings);
}

void host_tasks_on_joiner(void *arg, int fd)
{
    struct host_tasks *tasks = arg;
    struct host_job *job = NULL;

    for (size_t i = 0; i < JOIN_THREADS; i++)
        if (!atomic_load(&tasks->joins[i].running))
            job = &tasks->joins[i];
    if (job != NULL &&
        log_rate_is_due(&tasks->join_due_ns, clock_mono_ns(), JOIN_EVERY_NS)) {
        job->fd = fd;
        if (host_job_start(tasks, job, serve_joiner))
            return;
    }
    (void)close(fd);
}
