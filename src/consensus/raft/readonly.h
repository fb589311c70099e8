/* Declares the queue of reads that wait for the leader to confirm its
 * leadership. */
#ifndef RAFT_READONLY_H
#define RAFT_READONLY_H

#include "chorad/raft.h"

struct read_request {
    struct raft_message message; /* its one entry carries the context */
    uint64_t index;              /* the commit index on arrival */
    uint64_t round;              /* the first heartbeat round after that */
};

/* Oldest first. Zeroed memory is empty. */
struct readonly {
    struct read_request *items;
    size_t count;
    size_t cap;
    /* The newest heartbeat round that was sent for reads. Numbers are never
     * reused. */
    uint64_t round;
    /* Requests from before the first commit of the term. */
    struct raft_message *early;
    size_t early_count;
    size_t early_cap;
};

/* Queues a request and takes over the message. Drops it if its context is queued. */
void readonly_add(struct readonly *ro, uint64_t index,
                  struct raft_message message);
/* Returns true if requests have arrived since the newest heartbeat round was sent. */
bool readonly_is_due(const struct readonly *ro);
/* Queues a copy of the request until the first commit of the term. */
void readonly_add_early(struct readonly *ro, const struct raft_message *m);
void readonly_clear(struct readonly *ro);
void readonly_close(struct readonly *ro);

#endif
