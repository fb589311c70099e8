/* Declares the queue of reads that wait for the leader to confirm its
 * leadership. */
#ifndef RAFT_READONLY_H
#define RAFT_READONLY_H

#include "chorad/raft.h"

struct read_request {
    struct raft_message message; /* its one entry carries the context */
    uint64_t index;              /* committed when the request came */
    uint64_t round;              /* of the first heartbeats sent after that */
};

/* Oldest first. Zeroed memory is empty. */
struct readonly {
    struct read_request *items;
    size_t count;
    size_t cap;
    /* Of the newest heartbeats that requests waited for; never used twice. */
    uint64_t round;
    /* Requests from before the first commit of the term. */
    struct raft_message *early;
    size_t early_count;
    size_t early_cap;
};

/* Takes over the message; one whose context is waiting already is closed. */
void readonly_add(struct readonly *ro, uint64_t index,
                  struct raft_message message);
/* Requests have come since the newest heartbeats went out. */
bool readonly_is_due(const struct readonly *ro);
/* Keeps a copy for later. */
void readonly_add_early(struct readonly *ro, const struct raft_message *m);
void readonly_clear(struct readonly *ro);
void readonly_close(struct readonly *ro);

#endif
