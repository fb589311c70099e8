/* Declares the limits that divide the services' reads and responses into steps. */
#ifndef CHORAD_SERVICES_SERVICE_LIMITS_H
#define CHORAD_SERVICES_SERVICE_LIMITS_H

#include <stddef.h>
#include <stdint.h>

struct service_limits {
    /* A range that returns more keys, visits more keys or reads more bytes would delay
     * the shard's other calls by over half a millisecond, so a worker reads it. */
    int64_t wide_keys;
    int64_t wide_visited_keys;
    int64_t wide_bytes;
    /* Only one call at a time sorts more keys. */
    int64_t sort_alone_keys;
    /* Encoded at once. The other records of a KV response are read as the client takes it. */
    size_t whole_response_bytes;
    /* The first chunk of a RangeStream is small, so that it arrives soon. Later ones grow
     * to about chunk_bytes: the shard's other calls wait while one is read. */
    int64_t first_chunk_keys;
    size_t chunk_bytes;
    /* A worker checks, sorts and encodes the keys of a lease that has more. */
    size_t lease_loop_keys;
    /* A worker reads a lock's queue if it has more keys. */
    size_t lock_shard_keys;

    /* A Watch or Observe stream with more unsent data gets no new events, and reads the
     * store later. At least RPC_DRAIN_BYTES and RPC_DRAIN_MESSAGES. */
    size_t stream_bytes;
    size_t stream_messages;
    /* Limit one scan for watchers that catch up, which blocks the shard's other calls.
     * The scan's last revision may exceed the bytes. */
    int64_t catch_up_revs;
    size_t catch_up_bytes;
    /* Every other scan serves only watchers that lag by at most this many revisions, if
     * it finds any. A client that reads and then watches, or reconnects quickly, thus
     * does not wait for watchers that replay the whole history. */
    int64_t near_revs;
    /* Watchers that are sent events in one shard task. The others fall behind, and catch
     * up in later tasks. */
    size_t round_watchers;
    /* A fragment of a watch response may exceed max_request_bytes by this much. */
    size_t fragment_extra_bytes;
    /* A revision with more changes is streamed (watch/large.h), in chunks of this size. */
    uint32_t large_changes;
    size_t large_chunk_bytes;
    /* Previous values that are read for one batch or scan. A revision that needs more
     * by itself is streamed too. */
    size_t prev_bytes;
};

/* Returns the limits, which never change. Any thread. */
const struct service_limits *service_limits(void);

#endif
