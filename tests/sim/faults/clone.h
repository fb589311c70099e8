/* Runs a copy of a member's volumes on another machine, for a few seconds.
 *
 * A clone must never displace an original whose data is sound. While the original runs at
 * its registered URL and is reachable, the clone also excuses no loss. Otherwise the peers
 * cannot tell the clone from a member that has moved. If they accept one of its messages
 * then, it stands in: the original lacks what the clone has promised until it catches up. */
#ifndef SIM_CLONE_H
#define SIM_CLONE_H

#include "system/member.h"

struct raft_message;

/* The original must be running. The host loses its own data. Does nothing while another
 * clone exists. */
void clone_start(struct member *original, struct member *host);
/* Ends the clone early, if there is one, and empties its host. */
void clone_stop(void);

bool clone_is(const struct life *life);
bool clone_stands_in(void);
/* Returns whether the member is the original or the host of a clone that exists. */
bool clone_involves(const struct member *m);
/* Call it for each message that a life accepts, before Raft sees it. */
void clone_check_message(unsigned from_slot, const struct life *to,
                         const struct raft_message *m);

#endif
