/* Holds the active configuration, and the progress and votes of its members. */
#ifndef RAFT_TRACKER_H
#define RAFT_TRACKER_H

#include "progress.h"
#include "quorum.h"

struct tracker {
    struct raft_conf_state conf;
    /* One per voter (incoming or outgoing) and learner, sorted by id. */
    struct progress *progress;
    size_t count;
    struct votes votes;
    size_t max_inflight;
    uint64_t max_inflight_bytes;
};

void tracker_init(struct tracker *trk, size_t max_inflight,
                  uint64_t max_inflight_bytes);
void tracker_close(struct tracker *trk);

/* NULL if the id isn't a member. */
struct progress *tracker_find(const struct tracker *trk, uint64_t id);
/* Returns true for an incoming or outgoing voter. */
bool tracker_is_voter(const struct tracker *trk, uint64_t id);
static inline bool tracker_is_joint(const struct tracker *trk)
{
    return trk->conf.voters_outgoing.count > 0;
}
/* Returns the highest index that a quorum has acknowledged. */
uint64_t tracker_committed(const struct tracker *trk);
/* Returns true if a quorum has been active since the last quorum check. */
bool tracker_quorum_active(const struct tracker *trk);
/* The result for a set of votes in this configuration. */
enum vote_result tracker_vote_result(const struct tracker *trk,
                                     const struct votes *votes);
/* Returns the result for trk->votes, and the vote counts for logging. */
enum vote_result tracker_tally(const struct tracker *trk, unsigned *granted,
                               unsigned *rejected);

/* Appends e.g. "voters=(1 2 3)&&(1) learners=(4) autoleave" to `out`, and returns the
 * NUL-terminated text. The caller closes `out`. */
const char *conf_text(const struct raft_conf_state *conf, struct buf *out);

#endif
