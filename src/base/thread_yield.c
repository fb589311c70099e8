/* Long work that lets others have its processor. */
#include "chorad/base/thread.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <sched.h>

/* A put has seven threads wake up, one after the other. */
#define GIVE_WAY_EVERY_NS (NS_PER_MS / 10)
/* Who keeps the processor for longer has no small request to answer. */
#define BRIEF_NS NS_PER_MS
#define STAY_TIMES 8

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
