/* Starts and cancels the base job, and takes its result back on the main loop. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/pacing.h"
#include "chorad/base/units.h"

/* A base's read transaction must end within this time of the job's start, plus
 * the time to read the store at READ_BYTES_PER_S_MIN. */
#define READ_TIME_MIN_NS (10 * NS_PER_MIN)
#define READ_BYTES_PER_S_MIN ((uint64_t)256 << 10)

static int run_base_job(struct engine_thread *thread, struct errmsg *msg)
{
    pacing_mark_background();
    return base_job_run(container_of(thread, struct base_job, thread), msg);
}

static void on_base_job_ended(struct engine_thread *thread)
{
    struct uploader *u = container_of(thread, struct uploader, base_job.thread);
    struct base_job *job = &u->base_job;
    uint64_t now_ns = clock_mono_ns();

    objstore_close(atomic_exchange(&job->objstore, NULL));
    if (job->base.first != 0)
        log_info("uploaded a backup base", LOG_U64("index", job->base.first),
                 LOG_U64("revision", job->base.revision),
                 LOG_U64("bytes", job->base.size));
    if (job->history != u->planner.history)
        return;
    if (job->step == PLANNER_BASE_UPLOAD)
        planner_base_done(&u->planner, job->base.first, job->base.time_ms,
                          now_ns);
    else if (job->step == PLANNER_BASE_MAINTAIN)
        u->hash = job->hash;
    if (job->thread.err == 0 && job->withdrawal.count > 0)
        u->withdrawal.count = 0;
    if (job->thread.err < 0)
        planner_repeat_maintenance(&u->planner);
    if (job->thread.err == 0 && u->planner.base_failures == 0)
        u->store_error.text[0] = '\0';
    else if (job->cancel_reason.text[0] != '\0')
        uploader_report_failure(u, &u->store_error, &job->cancel_reason,
                                now_ns);
    else if (job->thread.err < 0 && job->thread.err != ERR_STOPPED &&
             !atomic_load(&job->canceled))
        uploader_report_failure(u, &u->store_error, &job->thread.msg, now_ns);
}

static void start_base_job(struct uploader *u, const struct planner_view *view)
{
    enum planner_base_step step = planner_next_base_step(&u->planner, view);
    struct domain *domain = u->members->domain;

    if (step == PLANNER_BASE_WAIT)
        return;
    u->base_job = (struct base_job){
        .thread = {"backup-base", run_base_job, on_base_job_ended},
        .settings = &u->settings,
        .domain = domain,
        .step = step,
        .history = view->history,
        .revision = mvcc_revision(domain->mvcc),
        .recorded = uploader_settings_to_record(u),
        .previous = {.index = u->planner.progress.base_index,
                     .time_ms = u->planner.progress.base_ms},
        .deadline_ns = view->now_ns + READ_TIME_MIN_NS +
                       view->db_bytes / READ_BYTES_PER_S_MIN * NS_PER_S,
    };
    if (step == PLANNER_BASE_UPLOAD || u->planner.progress.base_index != 0)
        u->base_job.withdrawal = u->withdrawal;
    engine_start_thread(u->engine, &u->base_job.thread);
}

/* The loop enforces the limits on the read transaction, because the job's
 * thread may be blocked on the backup location. */
static void watch_base_job(struct uploader *u, const struct planner_view *view)
{
    struct base_job *job = &u->base_job;
    struct objstore *target;
    int err = 0;

    if (atomic_load(&job->reading) && !atomic_load(&job->canceled))
        err = view->now_ns > job->deadline_ns
                  ? err_set(&job->cancel_reason, ERR_TIMEOUT,
                            "the target accepts less than 256 KiB/s")
                  : store_check_long_read(job->domain->store, &job->read,
                                          &job->cancel_reason);
    if (err < 0)
        err_wrap(&job->cancel_reason, err, "canceled the upload of a base");
    if (err == 0 && view->leads && view->history == job->history)
        return;
    atomic_store(&job->canceled, true);
    target = atomic_load(&job->objstore);
    if (target != NULL)
        objstore_cancel(target);
}

void uploader_run_base_job(struct uploader *u, const struct planner_view *view)
{
    if (u->base_job.thread.running)
        watch_base_job(u, view);
    else if (!u->confirming)
        start_base_job(u, view);
}
