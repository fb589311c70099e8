/* Declares the functions that the files of src/node/members share. */
#ifndef CHORAD_NODE_MEMBERS_INTERNAL_H
#define CHORAD_NODE_MEMBERS_INTERNAL_H

#include "node/members.h"

/* ---- strict.c ---- */

/* Returns false unless this member is the leader. */
bool members_awaits_snapshot(const struct members *members, uint64_t id);
int members_may_add(struct members *members, bool is_learner);
int members_may_remove(const struct members *members, uint64_t id);

/* ---- promote.c ---- */

void members_promote(struct members *members, struct node_change *change);

/* ---- etcd34.c, older_etcd.c ---- */

/* Reads the user and the auth revision from the entry of a request that is not proposed yet. */
void members_read_proposer(const struct node_request *request,
                           struct auth_who *who);
/* Returns the error with which a request must be refused instead of proposed, or 0. */
int members_check_for_older_etcd(const struct members *members,
                                 const struct node_request *request);

/* ---- peers.c ---- */

void members_forget_peer(struct members *members, uint64_t id);
/* Returns a peer whose last reported minor version is from `from` to before `to`, or 0. The
 * version of a peer that has not been in contact is 0. */
uint64_t members_peer_with_minor(const struct members *members, unsigned from,
                                 unsigned to);

/* ---- tls_url.c ---- */

/* Returns whether this member has yet to register the https form of an http URL. */
bool members_tls_url_is_pending(const struct members *members);

/* ---- metrics.c ---- */

/* Updates the metric series that are labeled with member ids and versions. */
void members_metrics_update(struct members *members);
void members_metrics_close(struct members *members);

#endif
