/* Counts the leases that have no key, in bounded time. */
#include "internal.h"

/* The table's order is that of a keyed hash, so its first leases are a random sample. */
#define KEYLESS_SAMPLE_MAX 20000

struct keyless_leases lessor_count_keyless(const struct lessor *lessor)
{
    struct keyless_leases found = {0};
    uint64_t seen = 0;

    for (const struct lease *lease = lease_next(lessor, NULL);
         lease != NULL && seen < KEYLESS_SAMPLE_MAX;
         lease = lease_next(lessor, lease)) {
        seen++;
        if (lease->item_count > 0)
            continue;
        found.all++;
        found.with_long_ttl += lease->ttl_s >= LEASE_LONG_TTL_S;
    }
    if (seen == 0)
        return found;
    return (struct keyless_leases){.all = found.all * lessor->leases.n / seen,
                                   .with_long_ttl = found.with_long_ttl *
                                                    lessor->leases.n / seen};
}
