/* Defines a transaction as a tree of requests, each with the branch that its
 * compares select.
 *
 *   txn_decide -> txn_precheck -> txn_execute
 *
 * All branches are chosen before anything is written, and all that can fail is
 * found out before, so that a transaction is done as a whole or not at all. */
#ifndef CHORAD_APPLY_TXN_H
#define CHORAD_APPLY_TXN_H

#include "state/query/txn_remainders.h"
#include "state/query/view.h"

/* Zeroed but for the first members. The steps find the branches again by going
 * through the tree in the same order. */
struct txn_run {
    const struct view *view;
    const struct view *responses; /* the same, for what is only answered */
    struct apply *apply;          /* what writes; NULL: there are only ranges */
    int64_t rev;                  /* the current revision as it began */
    int64_t compacted;
    struct arena *arena;
    bool streamed; /* long ranges are left to `rests` */
    struct txn_remainders rests;

    bool *taken; /* by transaction: true for the branch of success */
    size_t len;
    size_t cap;
    size_t at;

    /* While checking: all keys from here on will have been deleted. NULL: none
     * by now. */
    struct bytes gone_from;
};

/* What reading may come to: ERR_CORRUPT, ERR_COMPACTED. */
int txn_decide(struct txn_run *run, const Etcdserverpb__TxnRequest *req);

/* Revisions that can be read, leases and keys that are there. */
int txn_precheck(struct txn_run *run, const Etcdserverpb__TxnRequest *req);

/* Appends the content of a TxnResponse with that header, whose revision is
 * filled in. */
int txn_execute(struct txn_run *run, const Etcdserverpb__TxnRequest *req,
                struct apply_header header, struct buf *out);

#endif
