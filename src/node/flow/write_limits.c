/* Defines the write limits, and asserts their order. */
#include "chorad/write_limits.h"

#include "chorad/base/check.h"

static const struct write_limits defaults = {
    /* The window is large enough to keep the disk and the network busy during a
     * sync. */
    .window_bytes = 4 << 20,
    .batching_clients = 24,
    .unapplied_entries = 5000,
    .unapplied_priority_entries = 10000,
    /* This limit covers the windows of four chorad members with eight shards
     * each. etcd members have no such window. */
    .deferred_bytes = 128 << 20,
    .inflight_bytes = 32 << 20,
    .unapplied_bytes = 128 << 20,
    .full_rate_bytes = 24 << 20,
    .halving_bytes = 6 << 20,
    .hold_proposals_bytes = 80 << 20,
    .drop_appends_bytes = 96 << 20,
    .defrag_hold_bytes = 256 << 20,
};

const struct write_limits *write_limits(void)
{
    return &defaults;
}

void write_limits_check(const struct write_limits *limits)
{
    /* One shard's window must fit within the later limits on proposals. */
    CHECK(limits->window_bytes > 0);
    CHECK(limits->window_bytes <= limits->inflight_bytes);
    CHECK(limits->window_bytes <= limits->deferred_bytes);
    CHECK(limits->inflight_bytes <= limits->unapplied_bytes);
    CHECK(limits->unapplied_entries <= limits->unapplied_priority_entries);

    /* Writes slow down before proposals are held, and proposals are held before
     * a follower drops appends. */
    CHECK(limits->halving_bytes > 0);
    CHECK(limits->full_rate_bytes + limits->halving_bytes <
          limits->hold_proposals_bytes);
    CHECK(limits->hold_proposals_bytes < limits->drop_appends_bytes);
    CHECK(limits->hold_proposals_bytes <= limits->defrag_hold_bytes);
}
