/* Members that lose their disk or WAL and replace themselves (--auto-rejoin). */
#ifndef SIM_REJOIN_H
#define SIM_REJOIN_H

#include "system/member.h"

/* Called when a node has opened, before the member takes over its id. */
void sim_rejoin_booted(struct member *m, const struct node *node);
/* Called before a startup begins to move the member's data to lost/. */
void sim_rejoin_check_move(const struct life *life);
/* Every member is a voter again. */
bool sim_rejoin_settled(const struct life *leader);

#endif
