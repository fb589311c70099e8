/* Measures event loop iterations and which part of the member uses the time. A
 * long iteration delays all other work on the loop, above all heartbeats.
 *
 *    poll | part | part | ... | part | poll
 *         ^ the first loop_timer_part      ^ loop_timer_end
 *
 * An iteration of 50 ms or more is logged with its slowest part, at most once
 * per second.
 *
 * The state is per thread. On a thread that has not called loop_timer_open, the
 * other functions do nothing. */
#ifndef CHORAD_BASE_LOOP_TIMER_H
#define CHORAD_BASE_LOOP_TIMER_H

#include <stdint.h>

/* X(name, label in the server log and in metrics) */
#define TURN_PARTS(X)                                                          \
    X(OTHER, "other")                                                          \
    X(PEERS_READ, "peers-read")                                                \
    X(PEERS_WRITE, "peers-write")                                              \
    X(LOG, "log")                                                              \
    X(REQUESTS, "requests")                                                    \
    X(READS, "reads")                                                          \
    X(RAFT, "raft")                                                            \
    X(APPLY, "apply")                                                          \
    X(WATCH_FEED, "watch-feed")                                                \
    X(SNAPSHOT, "snapshot")                                                    \
    X(TASKS, "tasks")                                                          \
    X(DUTIES, "duties")                                                        \
    X(LEASES, "leases")                                                        \
    X(CONNECTIONS, "connections")

enum loop_timer_part {
#define X(name, text) TURN_##name,
    TURN_PARTS(X)
#undef X
        TURN_PARTS_N
};

/* Starts measuring the calling thread's iterations, and registers
 * chorad_loop_turn_seconds, chorad_loop_longest_turn_seconds and
 * chorad_loop_long_turns_total. */
void loop_timer_open(void);
/* Charges the time from now on to `part`. Returns the previous part, which the
 * caller restores when it is done. */
enum loop_timer_part loop_timer_part(enum loop_timer_part part);
/* Records that the poll returned at `polled_ns` (clock_mono_ns). The time from
 * then until the first loop_timer_part is charged to TURN_OTHER. */
void loop_timer_polled(uint64_t polled_ns);
/* Ends the iteration. Call it just before the loop polls. */
void loop_timer_end(void);

#endif
