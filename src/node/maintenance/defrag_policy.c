/* Decides when --auto-defrag defragments a store. */
#include "defrag_policy.h"

#include "chorad/base/quota_full.h"
#include "chorad/base/units.h"

/* The pause after a defragmentation, for free pages. New writes reuse those, so a workload
 * that refills them after each compaction would have the store rewritten every time. */
#define PAUSE_NS (600 * NS_PER_S)

bool defrag_has_room(uint64_t size_bytes, uint64_t quota_bytes)
{
    return quota_bytes == 0 || size_bytes <= quota_full_bytes(quota_bytes);
}

bool defrag_policy_wants(struct defrag_policy *policy, struct store_size size,
                         uint64_t now_ns)
{
    uint64_t unused = size.total - size.in_use;
    uint64_t slack = size.occupied - size.in_use;

    /* A failure suspends further attempts until the store has shrunk by 5%. The size
     * includes an estimate for queued writes, so a smaller decrease means nothing. */
    if (size.total < policy->suspended_at_bytes / 20 * 19)
        policy->suspended_at_bytes = 0;
    if (policy->suspended_at_bytes != 0)
        return false;
    if (!defrag_has_room(size.total, policy->quota_bytes) &&
        unused >= policy->quota_bytes / 10)
        return true;
    /* No write reuses partly empty pages, so they need no pause. Only deletions create
     * them, which bounds the copying at five times the bytes that compactions delete. */
    if (slack >> 20 >= policy->threshold_mib && slack > size.in_use / 5)
        return true;
    return now_ns >= policy->pause_until_ns &&
           unused >> 20 >= policy->threshold_mib && unused > size.total / 4;
}

void defrag_policy_done(struct defrag_policy *policy, bool succeeded,
                        uint64_t size_bytes, uint64_t now_ns)
{
    policy->pause_until_ns = now_ns + PAUSE_NS;
    if (!succeeded)
        policy->suspended_at_bytes = size_bytes;
}
