/* Decides how long a leader lets new proposals wait for each other, so that they share a
 * WAL sync on every member, and the messages and wakeups that go with it. Does no I/O.
 *
 * Waiting is cheap if requests are independent, and costly if each client sends its next
 * request only after a response. Such clients never have more requests outstanding than
 * there are clients, while independent requests pile up during every short stall. The
 * recent peak of outstanding requests therefore estimates the number of clients. A batch
 * waits for a sixth of that number, or a third on a slow disk. After a small peak,
 * nothing waits.
 *
 * The clients that caused the peak may have left. Five times a second, a trial therefore
 * shortens the pauses. If requests then arrive faster, their senders were waiting for
 * responses, and the peak is replaced by that of the trial. */
#ifndef CHORAD_BATCHING_H
#define CHORAD_BATCHING_H

#include <stdbool.h>
#include <stdint.h>

/* All zeros is the initial state. */
struct batching {
    bool is_alone; /* the cluster has one member */
    uint64_t peak;
    uint64_t decayed_ns;
    uint64_t extra_ns; /* of each pause, because of a slow disk */

    /* The current trial, or the time between two trials. */
    struct batching_period {
        bool is_trial;
        uint64_t since_ns;
        uint64_t arrivals; /* at `since_ns` */
        uint64_t peak;
        double earlier_per_ns; /* the arrival rate of the previous period */
    } period;
};

struct batching_load {
    uint64_t outstanding; /* requests that have arrived and have no result */
    uint64_t arrivals;    /* since any fixed time */
    bool is_alone;
};

/* Call it whenever the load may have changed, and before results are delivered. */
void batching_observe(struct batching *b, struct batching_load load,
                      uint64_t now_ns);

/* Returns the longest time for which the next batch waits, or 0. `in_flight` counts the
 * outstanding requests that are in the log, including the latest batch. */
uint64_t batching_pause_ns(const struct batching *b, uint64_t in_flight);

/* Returns the number of waiting requests that ends a pause early. */
uint64_t batching_target(const struct batching *b);

/* Records the end of a pause. `disk_is_late`: the pause has lasted its full time, and the
 * previous batch is not yet in the WAL. */
void batching_resume(struct batching *b, bool disk_is_late);

#endif
