/* Computes the expiry horizon: the time up to which the leader may expire leases. Pure.
 *
 * A lease must not expire because the leader is late with a renewal. The horizon therefore
 * never passes the arrival of a pending renewal. After a stall, further renewals wait in
 * sockets and on followers, so the horizon stays at the stall's start for HORIZON_TICKS
 * more ticks. A stall delays expiry but extends no lease: even if stalls never end, the
 * horizon follows the clock at a bounded distance.
 *
 * A renewal can also be late because its client waits to connect, at any member. The horizon
 * is then *held*: it stays where it was until no client has waited for HORIZON_CALM_NS, which
 * lets the last ones finish their handshakes and logins. A hold keeps the horizon at most
 * HORIZON_HOLD_MAX_NS behind the clock, so a flood of connections cannot keep a lease alive.
 * A hold has no effect after HORIZON_STORM_MAX_NS: such a wait is not temporary, and must not
 * slow down every failover of a lock. */
#ifndef CHORAD_NODE_LEASES_HORIZON_H
#define CHORAD_NODE_LEASES_HORIZON_H

#include "chorad/base/units.h"

#include <stdint.h>

#define HORIZON_TICKS 10
#define HORIZON_CALM_NS (5 * NS_PER_S)
#define HORIZON_HOLD_MAX_NS (30 * NS_PER_S)
#define HORIZON_STORM_MAX_NS (2 * NS_PER_MIN)

/* Zeroed memory is the initial state. */
struct horizon {
    uint64_t tick_ns; /* the latest tick */
    uint64_t stall_ns
        [HORIZON_TICKS]; /* a ring: each tick's stall began then, or 0 */
    unsigned next;
    uint64_t held_ns; /* the start of the current hold, or 0 */
};

/* Records a tick, and returns the horizon. A renewal may have been waiting since
 * `pending_ns`, which is at most `now_ns`. A stall is a tick or a renewal that is over `late_ns` old. */
uint64_t horizon_tick(struct horizon *horizon, uint64_t now_ns,
                      uint64_t pending_ns, uint64_t late_ns);

/* Starts, continues or ends a hold, and returns the time that the horizon must not pass.
 * Clients last waited to connect at `waited_ns`, or never if that is 0. */
uint64_t horizon_hold(struct horizon *horizon, uint64_t now_ns,
                      uint64_t waited_ns);

#endif
