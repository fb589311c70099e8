/* Defines the size from which a store counts as full. */
#ifndef CHORAD_BASE_QUOTA_FULL_H
#define CHORAD_BASE_QUOTA_FULL_H

#include <stdint.h>

/* Returns 90 % of the quota. The rest is a reserve, because the sizes of healthy members
 * differ a little, and because writes continue while space is being freed. */
static inline uint64_t quota_full_bytes(uint64_t quota_bytes)
{
    return quota_bytes - quota_bytes / 10;
}

#endif
