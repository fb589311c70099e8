/* Declares the limits that can delay or refuse a write, in the order in which a write
 * meets them, and the function that applies them. chorad/write_rate.h has the rate. */
#ifndef CHORAD_WRITE_LIMITS_H
#define CHORAD_WRITE_LIMITS_H

#include <stdbool.h>
#include <stdint.h>

struct write_limits {
    /* A shard's proposals in Raft. Further ones wait in its proposal queue. */
    uint64_t window_bytes;
    /* With fewer clients than this, no proposal waits for a batch (chorad/batching.h). */
    uint64_t batching_clients;
    /* Committed but unapplied entries above which new requests are refused. The second
     * limit is for lease revocations, with `priority_requests`. */
    uint64_t unapplied_entries;
    uint64_t unapplied_priority_entries;
    /* Other members' proposals that are held until they can be accepted. */
    uint64_t deferred_bytes;
    /* Sent to one follower and not yet in its WAL. This bounds the leader's queue for
     * that peer and the follower's queue for its WAL. A member also applies entries before
     * its own sync only while less than this is unsynced. */
    uint64_t inflight_bytes;
    /* Unapplied entries above which a follower drops appends. */
    uint64_t unapplied_bytes;

    /* Applied writes wait in memory until they are flushed. Each byte is held three
     * times: in the tail, in Raft's log and in LMDB's dirty pages. As this backlog
     * grows, writes slow down, then a member holds proposals, and finally a follower
     * drops appends. */
    uint64_t full_rate_bytes;
    uint64_t halving_bytes; /* each further step of this size halves the rate */
    uint64_t hold_proposals_bytes;
    uint64_t drop_appends_bytes;
    /* Replaces hold_proposals_bytes while a defragmentation suspends flushes. The other
     * limits on the backlog rise by the same amount. */
    uint64_t defrag_hold_bytes;
};

/* Returns the limits, which never change. Any thread. */
const struct write_limits *write_limits(void);

/* Asserts the order that the limits rely on. */
void write_limits_check(const struct write_limits *limits);

enum write_stage {
    WRITE_QUEUED,   /* a client's write in its shard's proposal queue */
    WRITE_PROPOSAL, /* this member's request, before Raft */
    WRITE_PRIORITY_PROPOSAL, /* the same for a lease revocation */
    WRITE_FORWARDED,         /* another member's proposal, at the leader */
    WRITE_APPEND             /* the leader's entries, at a follower */
};

/* The amounts that the limits of the same names bound. An amount that the caller leaves
 * at zero reaches no limit. */
struct write_load {
    uint64_t window_bytes;
    uint64_t unapplied_entries;
    uint64_t deferred_bytes;
    uint64_t unflushed_bytes;
    /* Raft can compare its log with a size, but cannot measure a part of it cheaply. */
    bool exceeds_unapplied_bytes;
};

/* A refused message from a peer is dropped, as if the network had lost it. */
enum write_action { WRITE_PROCEED, WRITE_WAIT, WRITE_REFUSE };

/* A pure function of its arguments and the limits. */
enum write_action write_decide(enum write_stage stage, struct write_load load);

#endif
