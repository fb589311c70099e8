/* Long work that lets others have its processor. */
#include "chorad/base/thread.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <sched.h>

/* A put has seven threads wake up, one after the other. */
#define YIELD_EVERY_NS (NS_PER_MS / 10)
/* Who keeps the processor for longer has no small request to answer. */
#define BRIEF_NS NS_PER_MS
/* A busy program takes a whole slice each time: beside it this thread would get a
 * thirtieth of its share. So it stays for a multiple of what it has lost. */
#define STAY_TIMES 8
/* But not for a first few slices: on any machine the kernel, or its host, takes
 * one now and then. */
#define FORGIVEN_NS (STAY_TIMES * 25 * NS_PER_MS)

void thread_yield(void)
{
    static _Thread_local uint64_t next_ns;
    static _Thread_local uint64_t
        even_ns; /* when all that was lost is made up for */
    uint64_t before_ns = clock_mono_ns();
    uint64_t now_ns;

    if (before_ns < next_ns || before_ns + FORGIVEN_NS < even_ns)
        return;
    (void)sched_yield();
    now_ns = clock_mono_ns();
    next_ns = now_ns + YIELD_EVERY_NS;
    if (even_ns < before_ns)
        even_ns = before_ns;
    if (now_ns - before_ns > BRIEF_NS)
        even_ns += (1 + STAY_TIMES) * (now_ns - before_ns);
}
