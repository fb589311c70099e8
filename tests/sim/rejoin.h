/* Members that lose their disk or WAL and replace themselves (--auto-rejoin). */
#ifndef SIM_REJOIN_H
#define SIM_REJOIN_H

#include "member.h"

/* Called when a node has opened, before the member takes over its id. */
void sim_rejoin_booted(struct member *m, const struct node *node);
/* The current id of the member that once had `id`. Requests go to a URL, so they
 * reach that member. */
uint64_t sim_rejoin_successor(uint64_t id);
/* Every member is a voter again. */
bool sim_rejoin_settled(const struct life *leader);

#endif
