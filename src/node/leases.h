/* Renews, queries and expires leases on the leader, on behalf of every
 * member. */
#ifndef CHORAD_NODE_LEASES_H
#define CHORAD_NODE_LEASES_H

#include "node/members.h"

struct leases {
    struct engine *engine;
    struct domain *domain;
    struct members *members;

    /* Renewals for the leader: in the message that is under way, and those for
     * the next one. */
    struct list asked;
    struct list waiting;
    bool asking;
    uint64_t one_by_one; /* the term whose leader takes one lease a message */

    uint64_t last_expiry_ns;
    uint64_t last_commit; /* the commit index at that time */
    uint64_t last_checkpoint_ns;
    struct metric *expired;
};

/* Of the bytes of a message with many leases, and of its answer: 8 for each, its
 * id and what it is answered. */
#define LEASES_MESSAGE_MAX ((size_t)64 << 10)

/* ---- renew.c ---- */

void leases_renew(struct leases *leases, struct node_renewal *renewal);
/* True: `done` isn't called any more. False: it will be, with ERR_CANCELED. */
bool leases_renew_cancel(struct leases *leases, struct node_renewal *renewal);

/* ---- query.c ---- */

void leases_query(struct leases *leases, struct node_lease_query *query);
/* From this member's own lessor: ERR_LEADER_CHANGED if others lead,
 * ERR_TIMEOUT_APPLIED. */
void leases_query_here(struct leases *leases, struct node_lease_query *query);

/* ---- expiry.c ---- */

void leases_open(struct leases *leases);
/* Where this member leads: revokes those whose time is over, and writes down
 * what is left of others. */
void leases_check_expiry(struct leases *leases, uint64_t now_ns);

#endif
