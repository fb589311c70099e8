/* Decides when --auto-defrag defragments a store. Pure. */
#ifndef CHORAD_NODE_MAINTENANCE_DEFRAG_POLICY_H
#define CHORAD_NODE_MAINTENANCE_DEFRAG_POLICY_H

#include "chorad/store.h"

struct defrag_policy {
    uint64_t threshold_mib;
    uint64_t quota_bytes; /* 0: none */

    uint64_t pause_until_ns;
    uint64_t suspended_at_bytes; /* the store's size then; 0: not suspended */
};

/* Whether the size is at most 90% of the quota. A quota of 0 is none. */
bool defrag_has_room(uint64_t size_bytes, uint64_t quota_bytes);

/* Returns whether the store should be defragmented now. */
bool defrag_policy_wants(struct defrag_policy *policy, struct store_size size,
                         uint64_t now_ns);

/* Records an attempt, and the store's size after it. After a failure, no further attempt
 * is wanted until something else has made the store smaller. */
void defrag_policy_done(struct defrag_policy *policy, bool succeeded,
                        uint64_t size_bytes, uint64_t now_ns);

#endif
