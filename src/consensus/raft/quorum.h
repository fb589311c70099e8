/* Computes the committed index and vote result of simple and joint
 * majorities. */
#ifndef RAFT_QUORUM_H
#define RAFT_QUORUM_H

#include "chorad/raft.h"

/* Returns the index that a voter has acknowledged, or 0 if it is unknown. */
typedef uint64_t (*quorum_acked_cb)(const void *arg, uint64_t id);

/* Returns the highest index that a majority has acknowledged. Returns UINT64_MAX for
 * the empty set, so that an empty half does not constrain a joint quorum. */
uint64_t quorum_committed(const struct raft_ids *voters, quorum_acked_cb acked,
                          const void *arg);
uint64_t quorum_joint_committed(const struct raft_ids *incoming,
                                const struct raft_ids *outgoing,
                                quorum_acked_cb acked, const void *arg);

struct vote {
    uint64_t id;
    bool granted;
};

/* Votes in order of arrival, at most one per member. Zeroed memory is empty. */
struct votes {
    struct vote *items;
    size_t count;
    size_t cap;
};

/* Only a member's first vote counts. */
void votes_record(struct votes *votes, uint64_t id, bool granted);
/* Returns 1 if the member granted its vote, 0 if it rejected, or -1 if it has not
 * voted. */
int votes_of(const struct votes *votes, uint64_t id);
void votes_clear(struct votes *votes);
void votes_close(struct votes *votes);

enum vote_result { VOTE_PENDING, VOTE_LOST, VOTE_WON };

/* Returns the result of a majority vote; VOTE_WON for the empty set. */
enum vote_result quorum_vote(const struct raft_ids *voters,
                             const struct votes *votes);
enum vote_result quorum_joint_vote(const struct raft_ids *incoming,
                                   const struct raft_ids *outgoing,
                                   const struct votes *votes);

#endif
