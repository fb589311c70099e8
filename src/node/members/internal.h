/* Declares the functions that the files of src/node/members share. */
#ifndef CHORAD_NODE_MEMBERS_INTERNAL_H
#define CHORAD_NODE_MEMBERS_INTERNAL_H

#include "node/members.h"

/* ---- promote.c ---- */

void members_promote(struct members *members, struct node_change *change);

/* ---- peers.c ---- */

void members_forget_peer(struct members *members, uint64_t id);

/* ---- metrics.c ---- */

/* Updates the metric series that are labeled with member ids and versions. */
void members_metrics_update(struct members *members);
void members_metrics_close(struct members *members);

#endif
