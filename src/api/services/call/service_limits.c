/* Defines the services' limits. */
#include "services/service_limits.h"

#include "chorad/mvcc.h"

static const struct service_limits defaults = {
    .wide_keys = 2000,
    .wide_visited_keys = 10000,
    .wide_bytes = 256 << 10,
    .sort_alone_keys = 25000, /* a sort of this many needs about 4 MB */
    .whole_response_bytes = 64 << 10,
    .first_chunk_keys = 10,
    .chunk_bytes = 16 << 10,
    .lease_loop_keys = 1000,
    .lock_shard_keys = 4096,
    .stream_bytes = 1 << 20,
    .stream_messages = 4096,
    .catch_up_revs = 1000, /* source: etcd's watchBatchMaxRevs */
    .catch_up_bytes = 256 << 10,
    .near_revs = 10000,
    .round_watchers = 8192,
    .fragment_extra_bytes = 512 << 10, /* source: etcd's grpcOverheadBytes */
    .large_changes = MVCC_LISTED_MAX,
    .large_chunk_bytes = 256 << 10,
    .prev_bytes = 2 << 20,
};

const struct service_limits *service_limits(void)
{
    return &defaults;
}
