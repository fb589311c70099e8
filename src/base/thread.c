/* Threads that others wait for, and threads whose work can wait. */
#include "chorad/base/thread.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <pthread.h>
#include <sched.h>
#include <stdint.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#define NICE 5
/* On two processors others get 1.4 ms at a time. Still shorter slices cost
 * processor time under load, for switches, and gain nothing. */
#define PROMPT_SLICE_NS (NS_PER_MS / 2)
/* A put has seven threads wake up, one after the other. */
#define GIVE_WAY_EVERY_NS (NS_PER_MS / 10)
/* Who keeps the processor for longer has no small request to answer. */
#define BRIEF_NS NS_PER_MS
#define STAY_TIMES 8

/* The kernel's `struct sched_attr`, which not every C library has. */
struct scheduling {
    uint32_t size;
    uint32_t policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t runtime_ns;
    uint64_t deadline_ns;
    uint64_t period_ns;
};

void thread_be_prompt(void)
{
    struct scheduling s = {0};

    /* Who runs it with another policy has thought of that. */
    if (syscall(SYS_sched_getattr, 0, &s, sizeof(s), 0) != 0 ||
        s.policy != SCHED_OTHER)
        return;
    /* A thread that wakes up takes the processor from one with longer
     * slices. */
    s.runtime_ns = PROMPT_SLICE_NS;
    /* Where it isn't allowed the thread runs as it did. */
    (void)syscall(SYS_sched_setattr, 0, &s, 0);
}

void thread_stand_back(void)
{
    /* SCHED_BATCH keeps it from preempting the loop when it wakes up, the nice
     * value gives it less where both want the processor. */
    struct sched_param param = {0};

    /* Where either isn't allowed the thread runs as it did. */
    (void)pthread_setschedparam(pthread_self(), SCHED_BATCH, &param);
    (void)setpriority(PRIO_PROCESS, (id_t)gettid(), NICE);
}

void thread_give_way(void)
{
    static _Thread_local uint64_t next_ns;
    uint64_t before_ns = clock_mono_ns();
    uint64_t away_ns;

    if (before_ns < next_ns)
        return;
    (void)sched_yield();
    away_ns = clock_mono_ns() - before_ns;
    /* A busy program takes a whole slice each time: beside it this thread would
     * get a thirtieth of its share. */
    next_ns = before_ns + away_ns +
              (away_ns > BRIEF_NS ? STAY_TIMES * away_ns : GIVE_WAY_EVERY_NS);
}
