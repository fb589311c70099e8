/* Keeps the member's recent metrics in fixed memory: one point per second
 * for 15 minutes, and one per 10 seconds for 6 hours. Thread-safe. */
#ifndef CHORAD_CONSOLE_SAMPLES_H
#define CHORAD_CONSOLE_SAMPLES_H

#include "metric_totals.h"

#include <pthread.h>
#include <stddef.h>
#include <stdint.h>

#define SAMPLES_SECONDS 900
#define SAMPLES_TENS 2160

struct samples;

/* Creates empty rings, with `totals` as the baseline at the Unix time `now_ms`. */
struct samples *samples_new(int64_t now_ms, const struct metric_total *totals);
void samples_free(struct samples *samples);

/* Records the current totals; call it about once a second. `elapsed_ms` is the time
 * since samples_new, by a monotonic clock that includes system suspend. A suspend
 * leaves a gap in the points. */
void samples_add(struct samples *samples, uint64_t elapsed_ms,
                 const struct metric_total *totals);

/* Points of one ring: `n` of them, the last at `end_ms`. */
struct samples_span {
    unsigned step_s; /* 1 or 10 */
    int64_t end_ms;
    size_t n;
};
/* Returns the span of all points after `after_ms`. */
struct samples_span samples_since(struct samples *samples, unsigned step_s,
                                  int64_t after_ms);
/* Copies one figure's points to `out`, oldest first. Unknown points are NAN. */
void samples_copy(struct samples *samples, const struct samples_span *span,
                  enum figure figure, float *out);

#endif
