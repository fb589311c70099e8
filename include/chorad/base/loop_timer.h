/* Measures event loop iterations and which part of the member uses the time. A
 * long iteration delays all other work on the loop, above all heartbeats.
 *
 *    poll | part | part | ... | part | poll
 *         ^ the first loop_timer_part      ^ loop_timer_end
 *
 * A turn of 50 ms is one too many: the log says so, once a second at most, and
 * names the part that took most of it.
 *
 * All of it is of the calling thread; on one that loop_timer_open wasn't called on
 * the rest does nothing. */
#ifndef CHORAD_BASE_LOOP_TIMER_H
#define CHORAD_BASE_LOOP_TIMER_H

#include <stdint.h>

/* name, text in the log and on the metrics page */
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

/* The calling thread's turns are measured from now on, on the metrics page:
 * chorad_loop_turn_seconds, chorad_loop_longest_turn_seconds and
 * chorad_loop_long_turns_total. */
void loop_timer_open(void);
/* This part has its turn; returns the one that had it, to be given back to. */
enum loop_timer_part loop_timer_part(enum loop_timer_part part);
/* The loop has polled, and did something since that time at the latest: for
 * what no part was named. In ns, as clock_mono_ns. */
void loop_timer_polled(uint64_t polled_ns);
/* The loop is about to poll. */
void loop_timer_end(void);

#endif
