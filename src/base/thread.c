/* Threads that others wait for, and threads whose work can wait. */
#include "chorad/base/thread.h"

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
#define LOW_LATENCY_SLICE_NS (NS_PER_MS / 2)
/* Nobody has more than 3 ms unasked. */
#define PATIENT_SLICE_NS (10 * NS_PER_MS)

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

/* A thread that wakes up takes the processor from one with longer slices. */
static void set_slices(uint32_t policy, uint64_t ns)
{
    struct scheduling s = {0};

    /* Who runs it with another policy has thought of that. */
    if (syscall(SYS_sched_getattr, 0, &s, sizeof(s), 0) != 0 ||
        s.policy != policy)
        return;
    s.runtime_ns = ns;
    /* Where it isn't allowed the thread runs as it did. */
    (void)syscall(SYS_sched_setattr, 0, &s, 0);
}

void thread_set_low_latency(void)
{
    set_slices(SCHED_OTHER, LOW_LATENCY_SLICE_NS);
}

void thread_set_background(void)
{
    /* SCHED_BATCH keeps it from preempting the loop when it wakes up, the nice
     * value gives it less where both want the processor. */
    struct sched_param param = {0};

    /* Where either isn't allowed the thread runs as it did. */
    (void)pthread_setschedparam(pthread_self(), SCHED_BATCH, &param);
    (void)setpriority(PRIO_PROCESS, (id_t)gettid(), NICE);
    set_slices(SCHED_BATCH, PATIENT_SLICE_NS);
}

void thread_run_aside(void *(*run)(void *arg), void *arg)
{
    pthread_t thread;

    if (pthread_create(&thread, NULL, run, arg) == 0)
        (void)pthread_detach(thread);
    else
        (void)run(arg);
}
