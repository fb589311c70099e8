/* Implements the policy of chorad/batching.h. */
#include "chorad/batching.h"

#include "chorad/base/units.h"
#include "chorad/write_limits.h"

#define PAUSE_NS (2 * NS_PER_MS)
#define EXTRA_MAX_NS (6 * NS_PER_MS)
#define GROWTH_DIVISOR 16
#define SHRINK_DIVISOR 512
#define TARGET_DIVISOR 6
/* The peak loses this fraction per second, so it halves in about five seconds. */
#define DECAY_DIVISOR 8

#define TRIAL_INTERVAL_NS (200 * NS_PER_MS)
/* After its minimum time, a trial continues while requests arrive faster by this factor.
 * Random arrivals rarely keep that up until the maximum. */
#define TRIAL_MIN_NS (10 * NS_PER_MS)
#define TRIAL_MAX_NS (50 * NS_PER_MS)
#define TRIAL_GAIN 1.15

/* ---- the number of clients ---- */

static void decay_peak(struct batching *b, uint64_t now_ns)
{
    uint64_t seconds = (now_ns - b->decayed_ns) / NS_PER_S;

    b->decayed_ns += seconds * NS_PER_S;
    for (; seconds > 0 && b->peak > 0; seconds--)
        b->peak -= (b->peak + DECAY_DIVISOR - 1) / DECAY_DIVISOR;
    if (b->peak == 0)
        b->extra_ns = 0;
}

static void advance_period(struct batching *b, struct batching_load load,
                           uint64_t now_ns)
{
    struct batching_period *p = &b->period;
    uint64_t took_ns = now_ns - p->since_ns;
    double per_ns;

    if (p->peak < load.outstanding)
        p->peak = load.outstanding;
    if (took_ns < (p->is_trial ? TRIAL_MIN_NS : TRIAL_INTERVAL_NS))
        return;
    per_ns = ((double)load.arrivals - (double)p->arrivals) / (double)took_ns;
    if (p->is_trial && per_ns > TRIAL_GAIN * p->earlier_per_ns) {
        if (took_ns < TRIAL_MAX_NS)
            return;
        b->peak = p->peak;
    }
    *p = (struct batching_period){.is_trial = !p->is_trial,
                                  .since_ns = now_ns,
                                  .arrivals = load.arrivals,
                                  .earlier_per_ns = per_ns};
}

void batching_observe(struct batching *b, struct batching_load load,
                      uint64_t now_ns)
{
    b->is_alone = load.is_alone;
    decay_peak(b, now_ns);
    advance_period(b, load, now_ns);
    if (b->peak < load.outstanding)
        b->peak = load.outstanding;
}

/* ---- pauses ---- */

uint64_t batching_pause_ns(const struct batching *b, uint64_t in_flight)
{
    /* A request that is alone suggests a lone client, whatever the peak was. */
    if (in_flight < 2 || b->peak < write_limits()->batching_clients)
        return 0;
    /* A trial without any pause would use up a limited disk's allowance. */
    return b->period.is_trial ? b->extra_ns * 3 / 4 : PAUSE_NS + b->extra_ns;
}

uint64_t batching_target(const struct batching *b)
{
    /* The only member saves no messages by waiting, so it waits only for a slow disk. */
    uint64_t weight_ns = b->extra_ns + (b->is_alone ? 0 : PAUSE_NS);

    if (weight_ns > 2 * PAUSE_NS)
        weight_ns = 2 * PAUSE_NS;
    return b->peak * weight_ns / PAUSE_NS / TARGET_DIVISOR + 1;
}

/* The pause settles where the disk is late for 3 % of the batches, the ratio of the two
 * divisors. The time of a typical sync would not do: a volume with a limit on operations
 * syncs fast until it has spent its allowance, and then stalls. */
void batching_resume(struct batching *b, bool disk_is_late)
{
    uint64_t pause_ns = PAUSE_NS + b->extra_ns;

    if (b->period.is_trial)
        return;
    if (disk_is_late)
        pause_ns += pause_ns / GROWTH_DIVISOR;
    else
        pause_ns -= pause_ns / SHRINK_DIVISOR;
    b->extra_ns = pause_ns > PAUSE_NS ? pause_ns - PAUSE_NS : 0;
    if (b->extra_ns > EXTRA_MAX_NS)
        b->extra_ns = EXTRA_MAX_NS;
}
