/* Threads whose work is urgent, and threads whose work isn't. */
#ifndef CHORAD_BASE_THREAD_H
#define CHORAD_BASE_THREAD_H

#include <stddef.h>

/* The calling thread, and those it starts from now on, get the processor sooner
 * when they wake up on a busy machine, and for shorter at a time: no more of it
 * than before. For one that sleeps often, and that all others wait for. Linux has
 * this since 6.12. */
void thread_set_low_latency(void);

/* Puts the calling thread, and those it starts from now on, behind the others
 * on the processor. There is no way back for most users. Not for a thread that
 * another may have to wait for. */
void thread_set_background(void);

/* Runs it on a thread of its own, which nobody waits for; here and now if none can
 * be had. For what is rare, takes milliseconds, and may be cut off by the end of the
 * process. */
void thread_run_aside(void *(*run)(void *arg), void *arg);

/* For long work, to be called often and with no lock held that others want: lets
 * threads go first that wait for this processor. The kernel would leave them
 * waiting until its next tick, 1 to 4 ms, even while another processor is idle.
 * Beside programs that never sleep the caller loses a ninth of its time at most. */
void thread_yield(void);

/* The same in the i-th round of a loop whose rounds take a microsecond or so, or
 * ten with a page fault. Short loops never give way. */
static inline void thread_yield_at(size_t i)
{
    if (i >= 64 && i % 8 == 0)
        thread_yield();
}

#endif
