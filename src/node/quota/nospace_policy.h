/* Decides what a member does when a write does not fit into its own store. Pure. */
#ifndef CHORAD_NODE_NOSPACE_POLICY_H
#define CHORAD_NODE_NOSPACE_POLICY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The size of a voter that does not report one. It counts as full. */
#define QUOTA_SIZE_UNKNOWN UINT64_MAX

struct quota_facts {
    uint64_t quota_bytes; /* this member's */
    uint64_t cost;        /* of the write */
    size_t voters;
    bool is_voter;
    bool beside_etcd; /* a voter runs etcd */
    /* The database sizes of the other voters that have responded. */
    const uint64_t *sizes;
    size_t n_sizes;
    bool
        is_stuck; /* the store has reached the quota, and its compaction has failed */
    uint64_t earlier_room_bytes; /* the previous verdict's */
};

enum quota_action {
    QUOTA_ALARM,    /* raise NOSPACE */
    QUOTA_UNKNOWN,  /* too few voters have responded */
    QUOTA_CONTINUE, /* only this member is full */
    QUOTA_EXIT,     /* the same, but its store would grow without bound */
};

struct quota_verdict {
    enum quota_action action;
    uint64_t room_bytes; /* the quorum's free space; 0 unless QUOTA_CONTINUE */
};

struct quota_verdict quota_decide(const struct quota_facts *facts);

#endif
