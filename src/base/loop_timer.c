/* Measures event loop iterations and logs slow ones. */
#include "chorad/base/loop_timer.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/metrics.h"
#include "chorad/base/units.h"

#include <stdbool.h>
#include <string.h>
#include <sys/resource.h>

#define LONG_NS (50 * NS_PER_MS)
#define LOG_EVERY_NS NS_PER_S
/* begin_turn reuses a getrusage result that is younger than this. The usage
 * logged for an iteration may thus include up to this much time before it. */
#define USAGE_EVERY_NS (5 * NS_PER_MS)

/* The thread's resource usage up to `at_ns`. */
struct usage {
    uint64_t at_ns;
    uint64_t cpu_ns;
    uint64_t preempted; /* involuntary context switches */
    uint64_t blocked;   /* voluntary context switches */
};

/* The state is per thread, so that calls from threads other than the measured
 * loop need no lock and have no effect. */
static _Thread_local struct {
    bool open;
    enum loop_timer_part part;
    uint64_t began_ns; /* 0: no work since the last poll */
    uint64_t marked_ns;
    uint64_t spent_ns[TURN_PARTS_N];
    struct usage usage; /* set by begin_turn; see USAGE_EVERY_NS */
    double longest_s;
    uint64_t logged_at_ns;
    uint64_t suppressed;
    struct metric_histogram *seconds;
    struct metric *longest;
    struct metric *longs[TURN_PARTS_N];
} turn;

static const char *const texts[] = {
#define X(name, text) text,
    TURN_PARTS(X)
#undef X
};

static uint64_t ns_of(struct timeval t)
{
    return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_usec * NS_PER_US;
}

static struct usage usage_at(uint64_t now_ns)
{
    struct rusage r;

    CHECK(getrusage(RUSAGE_THREAD, &r) == 0);
    return (struct usage){.at_ns = now_ns,
                          .cpu_ns = ns_of(r.ru_utime) + ns_of(r.ru_stime),
                          .preempted = (uint64_t)r.ru_nivcsw,
                          .blocked = (uint64_t)r.ru_nvcsw};
}

void loop_timer_open(void)
{
    memset(&turn, 0, sizeof(turn));
    turn.seconds = metric_histogram_exp(
        "chorad_loop_turn_seconds",
        "Duration of iterations of the main event loop, in seconds.",
        (struct metric_steps){0.0001, 2, 14}, NULL, 0);
    turn.longest = metric_gauge(
        "chorad_loop_longest_turn_seconds",
        "Longest iteration of the main event loop since startup, in seconds.",
        NULL, 0);
    for (int i = 0; i < TURN_PARTS_N; i++) {
        struct metric_label label[] = {{"part", texts[i]}};
        turn.longs[i] =
            metric_counter("chorad_loop_long_turns_total",
                           "Number of main event loop iterations that took 50 "
                           "ms or more, by the slowest part.",
                           label, 1);
    }
    turn.open = true;
}

static void begin_turn(uint64_t now_ns)
{
    turn.began_ns = now_ns;
    turn.marked_ns = now_ns;
    turn.part = TURN_OTHER;
    memset(turn.spent_ns, 0, sizeof(turn.spent_ns));
    /* getrusage is a system call, and most iterations take only
     * microseconds. */
    if (now_ns - turn.usage.at_ns >= USAGE_EVERY_NS)
        turn.usage = usage_at(now_ns);
}

enum loop_timer_part loop_timer_part(enum loop_timer_part part)
{
    enum loop_timer_part before = turn.part;
    uint64_t now_ns;

    /* Parts nest and recurse, so read the clock only when the part changes. */
    if (!turn.open || part == before)
        return before;
    now_ns = clock_mono_ns();
    if (turn.began_ns == 0) {
        begin_turn(now_ns);
        before = TURN_OTHER;
    }
    turn.spent_ns[before] += now_ns - turn.marked_ns;
    turn.marked_ns = now_ns;
    turn.part = part;
    return before;
}

void loop_timer_polled(uint64_t polled_ns)
{
    if (!turn.open)
        return;
    if (turn.began_ns == 0)
        begin_turn(clock_mono_ns());
    /* `polled_ns` is rounded up to a millisecond, so it may be later than the
     * iteration's first part. */
    if (polled_ns >= turn.began_ns)
        return;
    /* After the poll, libuv may run I/O callbacks before the first part begins.
     * That time also belongs to this iteration. */
    turn.spent_ns[TURN_OTHER] += turn.began_ns - polled_ns;
    turn.began_ns = polled_ns;
}

/* ---- slow iterations ---- */

/* Returns the part that took the most time. The time of a nested part does not
 * count for the enclosing one. */
static enum loop_timer_part longest_part(void)
{
    enum loop_timer_part longest = TURN_OTHER;

    for (int i = 0; i < TURN_PARTS_N; i++)
        if (turn.spent_ns[i] > turn.spent_ns[longest])
            longest = (enum loop_timer_part)i;
    return longest;
}

/* The usage fields show the cause. CPU time close to the duration means too
 * much work, preemptions mean a shared CPU, and blocking means waiting for a
 * lock or the disk. The fields may omit the time between the poll and the
 * iteration's first part. */
static void log_long_turn(uint64_t now_ns, uint64_t took_ns,
                          enum loop_timer_part part)
{
    struct usage usage;

    if (turn.logged_at_ns != 0 && now_ns - turn.logged_at_ns < LOG_EVERY_NS) {
        turn.suppressed++;
        return;
    }
    usage = usage_at(now_ns);
    log_warn("slow event loop iteration", LOG_NS("took", took_ns),
             LOG_STR("part", texts[part]),
             LOG_NS("part-took", turn.spent_ns[part]),
             LOG_NS("processor-time", usage.cpu_ns - turn.usage.cpu_ns),
             LOG_U64("preempted", usage.preempted - turn.usage.preempted),
             LOG_U64("blocked", usage.blocked - turn.usage.blocked),
             LOG_U64("others-since-last-told", turn.suppressed));
    turn.logged_at_ns = now_ns;
    turn.suppressed = 0;
}

void loop_timer_end(void)
{
    uint64_t now_ns;
    uint64_t took_ns;
    double took_s;

    if (!turn.open || turn.began_ns == 0)
        return;
    now_ns = clock_mono_ns();
    turn.spent_ns[turn.part] += now_ns - turn.marked_ns;
    took_ns = now_ns - turn.began_ns;
    took_s = (double)took_ns / NS_PER_S;
    metric_observe(turn.seconds, took_s);
    if (took_s > turn.longest_s) {
        turn.longest_s = took_s;
        metric_set(turn.longest, took_s);
    }
    if (took_ns >= LONG_NS) {
        enum loop_timer_part part = longest_part();
        metric_inc(turn.longs[part]);
        log_long_turn(now_ns, took_ns, part);
    }
    turn.began_ns = 0;
    turn.part = TURN_OTHER;
}
