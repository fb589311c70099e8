/* Limits the rate of repeated log lines. When all requests are slow, a slow
 * log reader would delay the logging thread and make still more requests
 * slow. */
#ifndef CHORAD_BASE_LOG_RATE_H
#define CHORAD_BASE_LOG_RATE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* Lines per second. */
#define LOG_RATE_MAX 10

/* The state for one kind of line, shared by all threads. Starts zeroed. */
struct log_rate {
    _Atomic uint64_t second;
    _Atomic uint64_t reported;
    _Atomic uint64_t suppressed;
};

/* Returns whether a line may be logged now. If so, *others is the number of
 * lines suppressed since the last one that was logged. */
bool log_rate_allows(struct log_rate *rate, uint64_t now_ns, uint64_t *others);

/* For a line that reports a lasting condition from one thread: true at most once in
 * `interval_ns`. *due_ns holds the state, and starts at 0. */
bool log_rate_is_due(uint64_t *due_ns, uint64_t now_ns, uint64_t interval_ns);

#endif
