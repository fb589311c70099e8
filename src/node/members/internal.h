/* Declares what the files of src/node/members share. */
#ifndef CHORAD_NODE_MEMBERS_INTERNAL_H
#define CHORAD_NODE_MEMBERS_INTERNAL_H

#include "node/members.h"

/* ---- membership.c ---- */

/* Proposes the change; takes the context (malloc'ed, or NULL). */
void members_propose_change(struct members *members, struct node_change *change,
                            enum cluster_change_type type, char *context);

/* ---- promote.c ---- */

void members_promote(struct members *members, struct node_change *change);

/* ---- peers.c ---- */

void members_know_peer(struct members *members,
                       const struct cluster_member *member);
void members_forget_peer(struct members *members, uint64_t id);

/* ---- metrics.c ---- */

/* The series that name members and versions. */
void members_metrics_update(struct members *members);

#endif
