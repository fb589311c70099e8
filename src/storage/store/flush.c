/* Runs the flush thread, which commits batches, runs job steps and notifies waiters. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/pacing.h"
#include "chorad/base/rare.h"
#include "chorad/base/units.h"
#include <stdlib.h>
#include <string.h>

/* The backlog is the operations that were queued while the flush thread was
 * parked, or while hold.c delayed flushes. It is flushed in steps of
 * BACKLOG_STEP_BYTES; see end_of_batch. Operations beyond BACKLOG_MAX_BYTES are
 * flushed like new ones. */
#define BACKLOG_STEP_BYTES ((uint64_t)256 << 10)
#define BACKLOG_MAX_BYTES ((uint64_t)32 << 20)
/* How often the thread checks whether a hold (hold.c) has ended. */
#define HOLD_POLL_NS (10 * NS_PER_MS)

static bool is_pending(const struct store *store)
{
    return store->published.entries != store->flushed.entries;
}

/* Wakes the flush thread, which then rechecks all its conditions. Needs the lock. A
 * parked thread waits only for store_unpark, and rechecks them after that. */
static void wake_flush(struct store *store)
{
    if (store->state != FLUSH_IDLE && store->state != FLUSH_TIMED)
        return;
    store->state = FLUSH_RUNS;
    pthread_cond_signal(&store->wake);
}

/* ---- called on the loop thread ---- */

void store_mark(struct store *store, uint64_t index, uint64_t term)
{
    struct ops *ops = &store->ops;

    store_ops_append_mark(ops, index, term);
    store_publish_counts(store);
    /* The flush thread sees the queue only up to the newest mark, so it never writes
     * part of an entry's changes. */
    pthread_mutex_lock(&store->lock);
    store->published_place = ops->tail;
    store->published = ops->count;
    /* An idle flush thread must wake to start its interval. During a timed
     * sleep, it is woken only for a full batch or a waiter, not for each
     * entry. */
    if (store->state == FLUSH_IDLE || store->wanted > store->flushed.entries ||
        (!store->held &&
         ops->count.seq - store->flushed.seq >= store->config.flush_ops))
        wake_flush(store);
    pthread_mutex_unlock(&store->lock);
}

/* ---- called on any thread ---- */

uint64_t store_want_all(struct store *store)
{
    uint64_t entries =
        atomic_load_explicit(&store->queued_entries, memory_order_acquire);

    if (entries > store->wanted)
        store->wanted = entries;
    wake_flush(store);
    return entries;
}

void store_flush(struct store *store, void (*done)(void *arg, int err),
                 void *arg)
{
    struct flush_waiter *waiter = mem_alloc(sizeof(*waiter));

    pthread_mutex_lock(&store->lock);
    *waiter = (struct flush_waiter){
        .next = store->waiters,
        .entries = store_want_all(store),
        .done = done,
        .arg = arg,
    };
    store->waiters = waiter;
    pthread_mutex_unlock(&store->lock);
}

void store_job(struct store *store, store_step_cb step,
               void (*finished)(void *arg, int err), void *arg)
{
    struct store_job *job = mem_alloc(sizeof(*job));

    pthread_mutex_lock(&store->lock);
    *job = (struct store_job){
        .entries = store_want_all(store),
        .step = step,
        .finished = finished,
        .arg = arg,
    };
    *store->jobs_tail = job;
    store->jobs_tail = &job->next;
    pthread_mutex_unlock(&store->lock);
}

void store_end_jobs(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    store->ends_jobs = true;
    wake_flush(store);
    /* Also wake a defragmentation that waits in store_claim_file. */
    pthread_cond_broadcast(&store->parked);
    pthread_mutex_unlock(&store->lock);
}

bool store_ends_jobs(const struct store *store)
{
    return atomic_load_explicit(&store->ends_jobs, memory_order_relaxed);
}

/* The state of a thread that waits for a flush. It is on that thread's stack. */
struct blocked {
    struct store *store;
    bool done;
    int err;
};

static void end_blocked(void *arg, int err)
{
    struct blocked *b = arg;
    struct store *store = b->store;

    pthread_mutex_lock(&store->lock);
    b->done = true;
    b->err = err;
    pthread_cond_broadcast(&store->unblocked);
    pthread_mutex_unlock(&store->lock);
}

/* Removes the waiter of `b` from the list. Needs the lock. Returns false if the flush
 * thread has already removed it and is about to call end_blocked. The caller must then
 * keep waiting, because end_blocked writes to the caller's stack. */
static bool forget_blocked(struct store *store, const struct blocked *b)
{
    struct flush_waiter **link = &store->waiters;
    struct flush_waiter *waiter;

    while (*link != NULL && (*link)->arg != b)
        link = &(*link)->next;
    waiter = *link;
    if (waiter == NULL)
        return false;
    *link = waiter->next;
    free(waiter);
    return true;
}

int store_flush_wait_unless(struct store *store, const atomic_bool *canceled)
{
    struct blocked b = {.store = store};

    store_flush(store, end_blocked, &b);
    pthread_mutex_lock(&store->lock);
    while (!b.done) {
        if (canceled != NULL && atomic_load(canceled) &&
            forget_blocked(store, &b)) {
            b.err = ERR_CANCELED;
            break;
        }
        pthread_cond_wait(&store->unblocked, &store->lock);
    }
    pthread_mutex_unlock(&store->lock);
    return b.err;
}

int store_flush_wait(struct store *store)
{
    return store_flush_wait_unless(store, NULL);
}

/* Takes the lock so that the wake-up cannot fall between a waiter's test of its flag
 * and its wait. */
void store_flush_canceled(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    pthread_cond_broadcast(&store->unblocked);
    pthread_mutex_unlock(&store->lock);
}

int store_park(struct store *store)
{
    int err = 0;

    pthread_mutex_lock(&store->lock);
    store->park = true;
    wake_flush(store);
    /* A store that has failed never parks. */
    while (store->state != FLUSH_PARKED && store->failed == 0)
        pthread_cond_wait(&store->parked, &store->lock);
    if (store->state != FLUSH_PARKED) {
        store->park = false;
        err = store->failed;
    }
    pthread_mutex_unlock(&store->lock);
    return err;
}

void store_unpark(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    store->park = false;
    pthread_cond_signal(&store->wake);
    pthread_mutex_unlock(&store->lock);
}

void store_fail(struct store *store, int err, const struct errmsg *msg)
{
    struct errmsg full = *msg;

    if (strstr(msg->text, store->dir) == NULL)
        (void)err_wrap(&full, err, "%s/" STORE_FILE, store->dir);
    pthread_mutex_lock(&store->lock);
    /* store_park and await_jobs stop waiting when they see this error. */
    store->failed = err;
    pthread_cond_broadcast(&store->parked);
    pthread_mutex_unlock(&store->lock);
    log_error("the store failed and accepts no more writes; fix"
              " the cause and restart the member",
              LOG_STR("error", full.text));
    if (store->config.failed != NULL)
        store->config.failed(store->config.arg, err, &full);
}

void store_flush_stop(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    /* Wait for a running defragmentation or replacement. Its store_park would
     * block forever if the flush thread had exited. */
    while (store->defragging)
        pthread_cond_wait(&store->parked, &store->lock);
    store->stopping = true;
    wake_flush(store);
    pthread_mutex_unlock(&store->lock);
}

/* ---- the flush thread ---- */

/* The static functions below need the lock. They release it while they write to
 * the store or run a callback. store_end_check and store_cancel_jobs are called
 * on other threads. */

/* Completes the waiters whose operations are flushed, or all waiters if `err` is set.
 * Returns true if there were any: the lock was then released, so the caller must
 * recheck the state. */
static bool serve_waiters(struct store *store, int err)
{
    struct flush_waiter **link = &store->waiters;
    struct flush_waiter *ready = NULL;

    while (*link != NULL) {
        struct flush_waiter *waiter = *link;

        if (err == 0 && waiter->entries > store->flushed.entries) {
            link = &waiter->next;
            continue;
        }
        *link = waiter->next;
        waiter->next = ready;
        ready = waiter;
    }
    if (ready == NULL)
        return false;
    /* Run the callbacks without the lock: end_blocked takes it, and other
     * callbacks may request another flush. */
    pthread_mutex_unlock(&store->lock);
    while (ready != NULL) {
        struct flush_waiter *waiter = ready;

        ready = waiter->next;
        waiter->done(waiter->arg, err);
        free(waiter);
    }
    pthread_mutex_lock(&store->lock);
    return true;
}

/* Removes the first job from the list, and calls its `finished` callback. */
static void end_job(struct store *store, int err)
{
    struct store_job *job = store->jobs;

    store->jobs = job->next;
    if (store->jobs == NULL)
        store->jobs_tail = &store->jobs;
    pthread_mutex_unlock(&store->lock);
    if (job->finished != NULL)
        job->finished(job->arg, err);
    free(job);
    pthread_mutex_lock(&store->lock);
    /* A defragmentation may be waiting for the last job (await_jobs). */
    pthread_cond_broadcast(&store->parked);
}

void store_end_check(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    store->checking = false;
    pthread_cond_broadcast(&store->parked);
    wake_flush(store);
    pthread_mutex_unlock(&store->lock);
}

void store_cancel_jobs(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    CHECK(store->state == FLUSH_PARKED);
    while (store->jobs != NULL)
        end_job(store, ERR_CANCELED);
    pthread_mutex_unlock(&store->lock);
}

static void limit_backlog(struct store *store)
{
    uint64_t queued = store->published.bytes - store->flushed.bytes;

    if (store->backlog > queued)
        store->backlog = queued;
}

/* Chooses where the next batch ends. Flushing the whole backlog in one batch
 * would keep the disk busy and delay WAL syncs. Unless a caller or shutdown
 * waits for the flush, a batch therefore takes the newly queued bytes plus
 * BACKLOG_STEP_BYTES, so the backlog shrinks under any load. */
static struct batch_end end_of_batch(struct store *store)
{
    bool awaited = store->stopping || store->wanted > store->flushed.entries;

    limit_backlog(store);
    if (awaited || store->backlog <= BACKLOG_STEP_BYTES) {
        store->backlog = 0;
        return (struct batch_end){store->published_place, UINT64_MAX};
    }
    store->backlog -= BACKLOG_STEP_BYTES;
    return (struct batch_end){store->published_place,
                              store->published.bytes - store->backlog};
}

static void flush_batch(struct store *store)
{
    struct batch_end end = end_of_batch(store);
    struct ops_place place = store->ops.head;
    uint64_t write_bytes = store->published.pages - store->flushed.pages;
    struct op_mark mark;
    struct errmsg msg;
    int err = 0;

    pthread_mutex_unlock(&store->lock);
    store_reserve(store, write_bytes);
    if (store->config.await_wal != NULL)
        err = store->config.await_wal(store->config.arg, &msg);
    if (err == 0)
        err = store_batch_run(store, &end, &place, &mark, &msg);
    if (err == 0) {
        atomic_store(&store->flushed_index, mark.index);
        /* Free the operations only after the callback: until it returns, readers may
         * hold pointers to records in the queue. */
        if (store->config.flushed != NULL)
            store->config.flushed(store->config.arg, mark.count.seq);
        store_ops_release(&store->ops, place);
        atomic_store(&store->flushed_bytes, mark.count.bytes);
    } else {
        /* Free nothing: readers can use the applied records in memory until the member
         * has stopped. */
        MARK_RARE("store: flush fails");
        store_fail(store, err, &msg);
    }
    pthread_mutex_lock(&store->lock);
    store_interval_end(store, clock_mono_ns());
    if (err == 0)
        store->flushed = mark.count;
}

static void run_job_step(struct store *store, struct store_job *job)
{
    struct errmsg msg;
    uint64_t began = clock_mono_ns();
    uint64_t now;
    int64_t pause_ns = -1;
    bool disk_failed = false;
    int err;

    /* Do not pace a job while another one is queued. If compactions arrive
     * faster than they finish, pacing would let the store grow until it reaches
     * its quota. */
    job->skips_pacing = job->next != NULL;
    pthread_mutex_unlock(&store->lock);
    store_reserve_step(store);
    err = store_job_step(store, job, &pause_ns, &disk_failed, &msg);
    now = clock_mono_ns();
    if (pause_ns >= 0) {
        uint64_t throttle_ns =
            job->skips_pacing ? 0 : pacing_delay_ns(now - began, now);

        job->not_before_ns =
            now + ((uint64_t)pause_ns > throttle_ns ? (uint64_t)pause_ns
                                                    : throttle_ns);
    }
    /* A job's own error ends only that job. A disk error fails the store, which stops
     * the member. */
    if (err < 0 && disk_failed) {
        MARK_RARE("store: disk fails during a job");
        store_fail(store, err, &msg);
    }
    pthread_mutex_lock(&store->lock);
    if (err < 0 || pause_ns < 0)
        end_job(store, err);
}

static bool batch_due(struct store *store, uint64_t now)
{
    if (!is_pending(store))
        return false;
    store_interval_update(store, now);
    if (store->stopping || store->wanted > store->flushed.entries)
        return true;
    return !store->held &&
           (now >= store->due_ns || store->published.seq - store->flushed.seq >=
                                        store->config.flush_ops);
}

/* A job starts only after all operations queued before it are flushed, so a compaction
 * deletes nothing until its scheduled revision is on disk. It also waits for the page
 * check, because LMDB must not read unverified pages. */
static bool job_may_run(const struct store *store)
{
    const struct store_job *job = store->jobs;

    return job != NULL && !store->checking &&
           job->entries <= store->flushed.entries;
}

/* Shutdown does not wait for jobs. The next startup resumes an unfinished
 * compaction. */
static bool job_due(const struct store *store, uint64_t now)
{
    return job_may_run(store) && !store->stopping &&
           now >= store->jobs->not_before_ns;
}

static void sleep_until(struct store *store, uint64_t until)
{
    struct timespec ts = {
        .tv_sec = (time_t)(until / NS_PER_S),
        .tv_nsec = (long)(until % NS_PER_S),
    };

    if (until == UINT64_MAX) {
        store->state = FLUSH_IDLE;
        pthread_cond_wait(&store->wake, &store->lock);
    } else {
        store->state = FLUSH_TIMED;
        pthread_cond_timedwait(&store->wake, &store->lock, &ts);
    }
    store->state = FLUSH_RUNS;
}

/* Returns the time of the next batch, job step or check of a hold, or
 * UINT64_MAX to sleep until woken. A failed store runs none of them. */
static uint64_t next_time(const struct store *store)
{
    uint64_t until = UINT64_MAX;

    if (store->failed != 0)
        return until;
    /* The preceding call of batch_due has set due_ns. */
    if (is_pending(store))
        until = store->held ? clock_mono_ns() + HOLD_POLL_NS : store->due_ns;
    if (job_may_run(store) && store->jobs->not_before_ns < until)
        until = store->jobs->not_before_ns;
    return until;
}

static void update_hold(struct store *store)
{
    bool was_held = store->held;

    store->held = store_hold_update(store, clock_mono_ns());
    if (was_held && !store->held) {
        store->backlog = BACKLOG_MAX_BYTES;
        limit_backlog(store);
    }
}

/* Runs the batch, stamp write and job step that are due. Returns true if any was. */
static bool do_what_is_due(struct store *store)
{
    bool worked = false;

    store_choose_prefetch(store->env, store_size(store).file,
                          store->config.cache_bytes);
    update_hold(store);
    if (batch_due(store, clock_mono_ns())) {
        flush_batch(store);
        worked = true;
    }
    worked = store_serve_stamping(store) || worked;
    /* Batches and job steps alternate, so that neither starves the other. */
    if (store->failed == 0 && job_due(store, clock_mono_ns())) {
        run_job_step(store, store->jobs);
        worked = true;
    }
    return worked;
}

/* Waits for store_unpark. This runs between transactions, so the file is consistent
 * while it is copied. */
static void park(struct store *store)
{
    store->state = FLUSH_PARKED;
    pthread_cond_broadcast(&store->parked);
    while (store->park)
        pthread_cond_wait(&store->wake, &store->lock);
    store->state = FLUSH_RUNS;
    store->backlog = BACKLOG_MAX_BYTES;
    limit_backlog(store);
}

void *store_flush_main(void *arg)
{
    struct store *store = arg;

    (void)pthread_setname_np(pthread_self(), "flush");
    pthread_mutex_lock(&store->lock);
    for (;;) {
        /* Serve the waiters of the last batch first. A failed store only completes
         * requests with its error. Parking precedes batches, so that continuous writes
         * cannot delay a defragmentation. */
        if (serve_waiters(store, store->failed))
            continue;
        if (store->failed != 0)
            store_end_stamping(store, store->failed);
        if (store->failed != 0 && store->jobs != NULL)
            end_job(store, store->failed);
        else if (store->ends_jobs && store->jobs != NULL)
            end_job(store, ERR_STOPPED);
        else if (store->failed == 0 && store->park)
            park(store);
        else if (store->failed == 0 && do_what_is_due(store))
            continue;
        else if (store->stopping)
            break;
        else
            sleep_until(store, next_time(store));
    }
    store->ended = true;
    store_end_stamping(store, ERR_STOPPED);
    while (store->jobs != NULL)
        end_job(store, ERR_STOPPED);
    /* A callback may add another waiter. */
    while (serve_waiters(store, ERR_STOPPED)) {
    }
    pthread_mutex_unlock(&store->lock);
    return NULL;
}
