/* Renews, queries and expires leases on the leader, on behalf of every
 * member. */
#ifndef CHORAD_NODE_LEASES_H
#define CHORAD_NODE_LEASES_H

#include "node/audit.h"
#include "node/leases/horizon.h"
#include "node/members.h"

struct leases {
    struct engine *engine;
    struct domain *domain;
    struct members *members;
    struct auditor *auditor;

    /* Renewals for the leader: those in the message in flight, and those queued
     * for the next message. */
    struct list asked;
    struct list waiting;
    bool asking;
    /* The term whose leader accepts only one lease per message. */
    uint64_t one_by_one;

    /* Renewals that wait for their barrier or clearing, oldest first. */
    struct list confirming;
    struct list clearings;
    struct horizon horizon;
    bool was_held; /* the horizon was held at the last tick */
    /* The entry that was half applied at the latest tick, or 0, and since when. */
    uint64_t applying_index;
    uint64_t applying_ns;
    /* The revocations of expired leases that are in flight, and their term. */
    size_t revoking;
    uint64_t revoking_term;
    int revoke_err;       /* of any of them */
    uint64_t revoking_ns; /* when they were proposed */
    uint64_t batch_ns;    /* how long the previous batch took */

    uint64_t term;              /* of the latest promotion */
    uint64_t countdowns_due_ns; /* 0: no lease is idle */
    uint64_t last_checkpoint_ns;
    struct metric *expired;
};

/* The size limit of a batched renewal and of its response. Each lease takes 8
 * bytes: its id in the request, and its TTL in the response. */
#define LEASES_MESSAGE_MAX ((size_t)64 << 10)

/* ---- renew.c ---- */

void leases_renew(struct leases *leases, struct node_renewal *renewal);
/* Cancels a renewal. If it returns true, `done` is never called. If it returns
 * false, `done` is called later with ERR_CANCELED. */
bool leases_renew_cancel(struct leases *leases, struct node_renewal *renewal);

/* ---- query.c ---- */

void leases_query(struct leases *leases, struct node_lease_query *query);
/* Queries the local lessor after a read barrier, without forwarding.
 * ERR_LEADER_CHANGED if this member is not the leader; ERR_TIMEOUT_APPLIED. */
void leases_query_here(struct leases *leases, struct node_lease_query *query);

/* ---- countdowns.c ---- */

/* Starts the clocks of all leases, once this leader has applied an entry of its term. */
void leases_promote(struct leases *leases, uint64_t now_ns);
/* Stops the clocks of all leases, and passes waiting renewals on to the next leader. */
void leases_demote(struct leases *leases);

/* ---- expiry.c ---- */

void leases_open(struct leases *leases);
/* Proposes to revoke expired leases and to checkpoint the remaining TTLs of
 * others. Call it only on the leader. */
void leases_check_expiry(struct leases *leases, uint64_t now_ns);

#endif
