/* Computes the next configuration: simple changes, and entering and leaving a
 * joint configuration (dissertation, 4.3). */
#ifndef RAFT_CONFCHANGE_H
#define RAFT_CONFCHANGE_H

#include "tracker.h"

/* Single changes, applied in order. */
struct conf_steps {
    const struct raft_conf_single *list;
    size_t count;
};

/* The tracker's next configuration and progress. Members that remain share their
 * inflights ring with the tracker. */
struct conf_next {
    struct raft_conf_state conf;
    struct progress *progress;
    size_t count;
};

/* Each of these computes `next` without modifying the tracker. New members are first
 * probed at `last_index`. On ERR_INVALID, `why` has the reason and `next` needs no
 * cleanup. */
int confchange_simple(const struct tracker *trk, uint64_t last_index,
                      struct conf_steps steps, struct conf_next *next,
                      struct errmsg *why);
/* With `auto_leave`, the leader proposes leaving the joint configuration
 * automatically. */
int confchange_enter_joint(const struct tracker *trk, uint64_t last_index,
                           struct conf_steps steps, bool auto_leave,
                           struct conf_next *next, struct errmsg *why);
int confchange_leave_joint(const struct tracker *trk, struct conf_next *next,
                           struct errmsg *why);
/* Calls the one of the three functions above that `cc` requires. */
int confchange_apply(const struct tracker *trk, uint64_t last_index,
                     const struct raft_conf_change *cc, struct conf_next *next,
                     struct errmsg *why);

/* Makes `next` the active configuration. The tracker takes over its memory. */
void confchange_switch(struct tracker *trk, struct conf_next *next);

/* Loads a stored configuration into an empty tracker. ERR_INVALID if no sequence of
 * valid changes produces it. */
int confchange_restore(struct tracker *trk, uint64_t last_index,
                       const struct raft_conf_state *cs, struct errmsg *why);

#endif
