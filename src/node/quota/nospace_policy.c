/* Decides whether the cluster is full, or only this member. */
#include "nospace_policy.h"

#include "chorad/base/quota_full.h"

/* Returns the largest size that `count` of the responding voters have reached. */
static uint64_t size_reached_by(const struct quota_facts *facts, size_t count)
{
    uint64_t largest = 0;

    for (size_t i = 0; i < facts->n_sizes; i++) {
        size_t reached = 0;

        for (size_t k = 0; k < facts->n_sizes; k++)
            reached += facts->sizes[k] >= facts->sizes[i];
        if (reached >= count && facts->sizes[i] > largest)
            largest = facts->sizes[i];
    }
    return largest;
}

/* Returns the free space of another voter whose database has `size` bytes. It
 * is measured against this member's quota, so the smallest quota limits the
 * cluster, as in etcd.
 *
 * While a voter runs etcd, all sizes count as half. etcd enforces its own
 * quota, and the same data can take more space in chorad. Halving keeps a
 * migration from stopping writes, and still bounds the stores. */
static uint64_t room_of(const struct quota_facts *facts, uint64_t size)
{
    uint64_t usable = quota_full_bytes(facts->quota_bytes);

    if (facts->beside_etcd)
        size /= 2;
    return size < usable ? usable - size : 0;
}

/* A full voter does not count, because it may be about to exit too. */
static bool others_have_quorum(const struct quota_facts *facts)
{
    size_t with_room = 0;

    for (size_t i = 0; i < facts->n_sizes; i++)
        with_room += room_of(facts, facts->sizes[i]) > 0;
    return with_room > facts->voters / 2;
}

struct quota_verdict quota_decide(const struct quota_facts *facts)
{
    size_t others = facts->voters / 2 + 1 - facts->is_voter;
    uint64_t room = facts->earlier_room_bytes;

    if (others == 0)
        return (struct quota_verdict){.action = QUOTA_ALARM};
    /* If too few voters have responded, the previous verdict's free space
     * applies, so that a network fault does not raise the alarm. */
    if (facts->n_sizes >= others)
        room = room_of(facts, size_reached_by(facts, others));
    else if (facts->cost >= room || facts->is_stuck)
        return (struct quota_verdict){.action = QUOTA_UNKNOWN};
    if (facts->cost >= room)
        return (struct quota_verdict){.action = QUOTA_ALARM};
    if (!facts->is_stuck)
        return (struct quota_verdict){QUOTA_CONTINUE, room};
    /* The store would grow without bound. If the quorum needs this member, it
     * raises the alarm instead of exiting, which stops writes but keeps reads
     * available. */
    return (struct quota_verdict){
        .action = others_have_quorum(facts) ? QUOTA_EXIT : QUOTA_ALARM};
}
