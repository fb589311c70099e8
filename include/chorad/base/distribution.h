/* Counts durations in log-linear buckets, from which percentiles are estimated.
 *
 * Each power of two from 2^-20 s (1 us) to 2^6 s has four buckets of equal
 * width, so an estimate is within 25 % of the true value. Shorter and longer
 * durations count in the first and the last bucket. */
#ifndef CHORAD_BASE_DISTRIBUTION_H
#define CHORAD_BASE_DISTRIBUTION_H

#include <stddef.h>
#include <stdint.h>

#define DISTRIBUTION_BUCKETS 104

/* The counts wrap around; only their differences are used. */
struct distribution {
    uint32_t counts[DISTRIBUTION_BUCKETS];
};

size_t distribution_bucket(double seconds);

/* The quantile (above 0, at most 1) of the durations that were counted between
 * two readings, in seconds. NAN if there were none. */
double distribution_quantile(const struct distribution *before,
                             const struct distribution *now, double quantile);

#endif
