/* Defines when a store counts as full, when its history needs a compaction, and which limits
 * its quota can honour. */
#ifndef CHORAD_BASE_QUOTA_FULL_H
#define CHORAD_BASE_QUOTA_FULL_H

#include "chorad/base/defaults.h"

#include <stdbool.h>
#include <stdint.h>

/* Returns 90 % of the quota. The rest is a reserve, because the sizes of healthy members
 * differ a little, and because writes continue while space is being freed. */
static inline uint64_t quota_full_bytes(uint64_t quota_bytes)
{
    return quota_bytes - quota_bytes / 10;
}

/* Returns whether the history takes over a quarter of the space that the live keys leave.
 * Each is charged its share of the size in use, which includes the store's overhead.
 * Without a quota, the default one is used. */
static inline bool quota_needs_compaction(double quota_bytes,
                                          double in_use_bytes,
                                          double live_bytes,
                                          double history_bytes)
{
    double history = history_bytes > 0 ? in_use_bytes * history_bytes /
                                             (live_bytes + history_bytes)
                                       : 0;
    double quota = quota_bytes > 0 ? quota_bytes : (double)DEFAULT_QUOTA_BYTES;

    /* A compaction that frees under a twentieth of the database is no remedy. */
    return history > in_use_bytes / 20 &&
           history > (quota - (in_use_bytes - history)) / 4;
}

/* Returns whether a prefix reaches its limit before it fills the quota, of which 0 is none. A
 * limit counts keys and values, and the store often needs twice their size. */
static inline bool quota_can_honour(double quota_bytes, double limit_bytes)
{
    return quota_bytes <= 0 || limit_bytes <= quota_bytes / 2;
}

#endif
