/* Decides whether data fits this member's quota, and what happens if it does not.
 *
 * Terms
 *
 *   size     The high-water mark of the store's occupied pages (store_size().total).
 *            The quota applies to it, and only a defragmentation lowers it.
 *   cost     The bytes that a write is expected to add.
 *   round    One poll of the other voters' sizes, for the writes that did not fit.
 *   verdict  The result of a round: continue, refuse, exit or raise NOSPACE.
 *
 * Imports and commands apply the same rule as joins and restores, so that rule is in
 * chorad/quota_fit.h.
 *
 * Invariants
 *
 * 1. At most one round runs at a time. A write joins only a round that starts later.
 * 2. Without a quota, no voter is polled and NOSPACE is never raised.
 * 3. A write that does not fit this member's store proceeds only while the latest
 *    verdict is to continue.
 * 4. Only the loop calls these functions, unless they are marked otherwise.
 * 5. An entry waits only for compactions that are already applied, which need no
 *    further entry, and only if it could take the store beyond 75 % of the quota. */
#ifndef CHORAD_NODE_QUOTA_H
#define CHORAD_NODE_QUOTA_H

#include "node/remote.h"

struct quota_check;

struct quota {
    struct engine *engine;
    const struct domain *domain;
    struct remote *remote;

    /* Private to src/node/quota. */
    struct quota_check *check; /* allocated when the store first is full */
    _Atomic uint64_t quorum_room_bytes;
    uint64_t beside_etcd_warn_ns;
    uint64_t history_check_ns;
    uint64_t limit_bytes; /* while compactions are unfinished; otherwise 0 */
    int64_t limit_rev;    /* of the compaction at which that limit was set */
    uint64_t waited_ms;   /* since an entry was last within that limit */
};

/* ---- quota.c ---- */

/* Called on every tick. `is_published`: the member is ready for clients. */
void quota_tick(struct quota *quota, bool is_published, uint64_t now_ns);
void quota_close(struct quota *quota);

/* ---- write_fit.c: any thread ---- */

/* Returns whether a write may proceed without quota_ask_room. */
bool quota_admits_write(const struct quota *quota, uint64_t cost);
/* Returns the free space of a quorum at the latest verdict, or 0. */
uint64_t quota_quorum_room_bytes(const struct quota *quota);

/* ---- nospace.c ---- */

/* Reports an applied write that did not fit into this member's store. */
void quota_note_exceeded(struct quota *quota, uint64_t cost);
/* Completes the request after the next verdict, possibly before this returns. */
void quota_ask_room(struct quota *quota, struct node_room_request *request);

/* ---- join_fit.c ---- */

/* Call it when the member has caught up. Stops the member and returns false if it is
 * joining, the cluster's data does not fit its quota, and the quorum does not need it. */
bool quota_admit_joiner(struct quota *quota);

/* ---- restore_fit.c ---- */

/* Call it at the first startup after a restore. ERR_NO_SPACE if the store does not fit. */
int quota_admit_restored(const struct domain *domain, const char *data_dir,
                         struct errmsg *msg);

/* ---- compaction_wait.c ---- */

/* Implements the engine's `may_apply` hook. Returns false while the entry must wait for
 * compactions to free space. */
bool quota_may_apply(struct quota *quota, const struct raft_entry *entry);

#endif
