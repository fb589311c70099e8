/* Computes the pauses of background jobs from two moving averages of WAL sync
 * time: a recent one, and a baseline that is updated only while no job runs. */
#include "chorad/base/pacing.h"

#include "chorad/base/clock.h"
#include "chorad/base/metrics.h"
#include "chorad/base/units.h"

#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

/* The approximate number of syncs in each average. */
#define RECENT_SYNCS 16
#define BASELINE_SYNCS 256
/* The WAL or a job counts as idle after this long without activity. */
#define IDLE_NS (200 * NS_PER_MS)
/* pacing_pause does not sleep after less work than this, which limits the
 * number of sleeps and so their overhead. */
#define WORK_MIN_NS NS_PER_MS
/* The longest sleep. It bounds how long a pause keeps a job from noticing that
 * it was canceled. */
#define SLEEP_MAX_NS (100 * NS_PER_MS)
/* About a third of a normal thread's CPU weight. */
#define BACKGROUND_NICE 5

/* These need not be consistent with each other: an inexact pause is harmless. */
static atomic_bool is_enabled;
static _Atomic uint64_t recent_ns;
static _Atomic uint64_t baseline_ns;
static _Atomic uint64_t synced_at_ns;
static _Atomic uint64_t worked_at_ns;
static _Atomic uint64_t throttled_ns;

static double read_throttled_seconds(void *arg)
{
    (void)arg;
    return (double)throttled_ns / (double)NS_PER_S;
}

void pacing_open(bool enabled)
{
    is_enabled = enabled;
    metric_read(METRIC_COUNTER, "chorad_pacing_throttled_seconds_total",
                "Total time that background jobs paused to protect WAL syncs.",
                NULL, 0, (struct metric_source){read_throttled_seconds, NULL});
}

static bool is_idle_since(uint64_t at_ns, uint64_t now_ns)
{
    return at_ns == 0 || at_ns + IDLE_NS < now_ns;
}

static uint64_t move_average(uint64_t average, uint64_t value, unsigned n)
{
    return average == 0 ? value : (average * (n - 1) + value) / n;
}

void pacing_record_sync(uint64_t took_ns, uint64_t now_ns)
{
    synced_at_ns = now_ns;
    recent_ns = move_average(recent_ns, took_ns, RECENT_SYNCS);
    if (baseline_ns == 0 || is_idle_since(worked_at_ns, now_ns))
        baseline_ns = move_average(baseline_ns, took_ns, BASELINE_SYNCS);
}

bool pacing_wal_is_busy(uint64_t now_ns)
{
    return !is_idle_since(synced_at_ns, now_ns);
}

void pacing_mark_background(void)
{
    struct sched_param param = {0};
    id_t thread = (id_t)gettid();

    if (!is_enabled)
        return;
    /* A SCHED_BATCH thread does not preempt others when it wakes up. Both calls
     * are best effort, so their errors are ignored. */
    (void)pthread_setschedparam(pthread_self(), SCHED_BATCH, &param);
    (void)setpriority(PRIO_PROCESS, thread,
                      getpriority(PRIO_PROCESS, thread) + BACKGROUND_NICE);
}

static uint64_t pause_after(uint64_t worked_ns, uint64_t now_ns)
{
    uint64_t recent = recent_ns;
    uint64_t baseline = baseline_ns;
    double factor;

    worked_at_ns = now_ns;
    if (!is_enabled || !pacing_wal_is_busy(now_ns))
        return 0;
    if (recent <= baseline || baseline == 0)
        return worked_ns;
    factor = (double)recent / (double)baseline;
    if (factor > PACING_FACTOR_MAX)
        factor = PACING_FACTOR_MAX;
    return (uint64_t)((double)worked_ns * factor);
}

uint64_t pacing_delay_ns(uint64_t worked_ns, uint64_t now_ns)
{
    uint64_t delay_ns = pause_after(worked_ns, now_ns);

    throttled_ns += delay_ns;
    return delay_ns;
}

void pacing_pause(uint64_t *since_ns)
{
    uint64_t now_ns = clock_mono_ns();
    uint64_t sleep_ns;

    if (*since_ns == 0)
        *since_ns = now_ns;
    if (now_ns - *since_ns < WORK_MIN_NS)
        return;
    sleep_ns = pause_after(now_ns - *since_ns, now_ns);
    if (sleep_ns > SLEEP_MAX_NS)
        sleep_ns = SLEEP_MAX_NS;
    if (sleep_ns > 0)
        (void)nanosleep(&(struct timespec){.tv_nsec = (long)sleep_ns}, NULL);
    throttled_ns += sleep_ns;
    *since_ns = clock_mono_ns();
}
