/* Runs the console's periodic thread. It records the revision and the
 * metrics once a second, and flushes the change streams every 100 ms. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "live.h"
#include "samples.h"
#include "times.h"

#define TICK_NS (100 * NS_PER_MS)

static void wait_for_tick(struct console *console)
{
    struct timespec until;

    (void)clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_nsec += (long)TICK_NS;
    if (until.tv_nsec >= (long)NS_PER_S) {
        until.tv_nsec -= (long)NS_PER_S;
        until.tv_sec++;
    }
    /* A spurious wakeup is harmless. */
    (void)pthread_cond_timedwait(&console->ticker_stopping, &console->lock,
                                 &until);
}

static void note_second(struct console *console, uint64_t elapsed_ms)
{
    struct metric_total totals[FIGURES_N];

    times_add(console->times, elapsed_ms / 1000, mvcc_revision(console->mvcc));
    figures_read(totals);
    samples_add(console->samples, elapsed_ms, totals);
}

static void note_snapshot(struct console *console, uint64_t *swaps)
{
    uint64_t now = mvcc_swaps(console->mvcc);

    if (now != *swaps)
        atomic_store(&console->times->installed_rev,
                     mvcc_revision(console->mvcc));
    *swaps = now;
}

static void *run_ticker(void *arg)
{
    struct console *console = arg;
    uint64_t start_ns = clock_boot_ns();
    uint64_t seconds = 0;
    uint64_t swaps = 0;

    (void)pthread_setname_np(pthread_self(), "console-ticker");
    pthread_mutex_lock(&console->lock);
    while (!console->ticker_done) {
        uint64_t elapsed_ms = (clock_boot_ns() - start_ns) / NS_PER_MS;

        pthread_mutex_unlock(&console->lock);
        note_snapshot(console, &swaps);
        if (elapsed_ms / 1000 > seconds)
            note_second(console, elapsed_ms);
        seconds = elapsed_ms / 1000;
        live_tick(console->live);
        pthread_mutex_lock(&console->lock);
        wait_for_tick(console);
    }
    pthread_mutex_unlock(&console->lock);
    live_stop(console->live);
    return NULL;
}

void ticker_open(struct console *console)
{
    pthread_condattr_t attr;

    CHECK(pthread_condattr_init(&attr) == 0);
    CHECK(pthread_condattr_setclock(&attr, CLOCK_MONOTONIC) == 0);
    CHECK(pthread_cond_init(&console->ticker_stopping, &attr) == 0);
    (void)pthread_condattr_destroy(&attr);
    console->live = live_open(console);
    CHECK(pthread_create(&console->ticker, NULL, run_ticker, console) == 0);
}

void ticker_stop(struct console *console)
{
    pthread_mutex_lock(&console->lock);
    console->ticker_done = true;
    pthread_cond_signal(&console->ticker_stopping);
    pthread_mutex_unlock(&console->lock);
    CHECK(pthread_join(console->ticker, NULL) == 0);
    (void)pthread_cond_destroy(&console->ticker_stopping);
}
