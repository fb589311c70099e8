/* Changes the membership beside --auto-rejoin, as `chorad cluster` and the Helm chart do: a
 * new member starts as a learner, and is promoted. The operator names members by their
 * URLs, because a rejoin changes their ids. It repeats each step until the leader lists the
 * result, so at most one member's standing is unknown (member.is_changing). */
#ifndef SIM_RESIZE_H
#define SIM_RESIZE_H

#include "system/member.h"

/* Begins to add or remove a member, unless a change is under way. */
void resize_begin(void);
/* Returns whether the change that is under way removes this member. */
bool resize_is_removing(const struct member *m);

#endif
