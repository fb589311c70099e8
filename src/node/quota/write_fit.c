/* Decides whether a write fits the quota before it is proposed. apply_within_quota
 * checks it again when it is applied. */
#include "internal.h"

bool quota_has_room(const struct domain *domain, uint64_t cost)
{
    return cost == 0 || domain->quota_bytes == 0 ||
           store_size(domain->store).total + cost < domain->quota_bytes;
}

uint64_t quota_quorum_room_bytes(const struct quota *quota)
{
    return atomic_load(&quota->quorum_room_bytes);
}

bool quota_admits_write(const struct quota *quota, uint64_t cost)
{
    return quota_has_room(quota->domain, cost) ||
           cost < quota_quorum_room_bytes(quota);
}
