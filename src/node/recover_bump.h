/* Declares the step of a recovery that increases the revision. */
#ifndef CHORAD_NODE_RECOVER_BUMP_H
#define CHORAD_NODE_RECOVER_BUMP_H

#include "internal.h"

/* All of `log` must be committed, and Raft not open. Durable on return. The member must
 * restart afterwards, because its index and `log` are out of date. */
int node_bump_revision(struct node *node, const struct wal_contents *log,
                       uint64_t applied, int64_t revision, struct errmsg *msg);

#endif
