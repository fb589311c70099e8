/* Computes the expiry horizon: the time up to which the leader may expire leases. Pure.
 *
 * A lease must not expire because the leader is late with a renewal. The horizon therefore
 * never passes the arrival of a pending renewal. After a stall, further renewals wait in
 * sockets and on followers, so the horizon stays at the stall's start for HORIZON_TICKS
 * more ticks. A stall delays expiry but extends no lease: even if stalls never end, the
 * horizon follows the clock at a bounded distance. */
#ifndef CHORAD_NODE_LEASES_HORIZON_H
#define CHORAD_NODE_LEASES_HORIZON_H

#include <stdint.h>

#define HORIZON_TICKS 10

/* Zeroed memory is the initial state. */
struct horizon {
    uint64_t tick_ns; /* the latest tick */
    uint64_t stall_ns
        [HORIZON_TICKS]; /* a ring: each tick's stall began then, or 0 */
    unsigned next;
};

/* Records a tick, and returns the horizon. A renewal may have been waiting since
 * `pending_ns`, which is at most `now_ns`. A stall is a tick or a renewal that is over `late_ns` old. */
uint64_t horizon_tick(struct horizon *horizon, uint64_t now_ns,
                      uint64_t pending_ns, uint64_t late_ns);

#endif
