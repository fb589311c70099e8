/* Computes the time up to which the leader may expire leases (horizon.h). */
#include "horizon.h"

uint64_t horizon_tick(struct horizon *horizon, uint64_t now_ns,
                      uint64_t pending_ns, uint64_t late_ns)
{
    uint64_t served_ns =
        pending_ns < horizon->tick_ns ? pending_ns : horizon->tick_ns;
    uint64_t until_ns = pending_ns;

    horizon->stall_ns[horizon->next] =
        now_ns - served_ns > late_ns ? served_ns : 0;
    horizon->next = (horizon->next + 1) % HORIZON_TICKS;
    horizon->tick_ns = now_ns;
    for (unsigned i = 0; i < HORIZON_TICKS; i++)
        if (horizon->stall_ns[i] != 0 && horizon->stall_ns[i] < until_ns)
            until_ns = horizon->stall_ns[i];
    return until_ns;
}

uint64_t horizon_hold(struct horizon *horizon, uint64_t now_ns,
                      uint64_t waited_ns)
{
    if (waited_ns == 0 || waited_ns + HORIZON_CALM_NS < now_ns) {
        horizon->held_ns = 0;
        return now_ns;
    }
    if (horizon->held_ns == 0)
        horizon->held_ns = now_ns;
    if (now_ns - horizon->held_ns > HORIZON_STORM_MAX_NS)
        return now_ns;
    return now_ns - horizon->held_ns > HORIZON_HOLD_MAX_NS
               ? now_ns - HORIZON_HOLD_MAX_NS
               : horizon->held_ns;
}
