/* Defines a transaction as a tree of requests, each with the branch that its compares
 * select.
 *
 *   txn_decide -> txn_precheck -> txn_execute
 *
 * All branches are selected and all operations are checked before the first write, so
 * that a transaction is executed completely or not at all. */
#ifndef CHORAD_APPLY_TXN_H
#define CHORAD_APPLY_TXN_H

#include "state/query/txn_remainders.h"
#include "state/query/view.h"

/* The state of one transaction. The caller sets the fields up to `rests` and zeroes the
 * others. Each step traverses the tree in the same order, and so can index `taken`. */
struct txn_run {
    const struct view *view;
    bool wanted; /* otherwise nothing is read that only the response needs */
    struct apply *apply; /* NULL for a read-only transaction */
    int64_t rev;         /* the current revision at the start */
    int64_t compacted;
    struct arena *arena;
    bool streamed; /* what does not fit is left to `rests` */
    struct txn_remainders rests;

    bool *taken; /* per (nested) transaction: true if its compares succeeded */
    size_t len;
    size_t cap;
    size_t at;

    /* During txn_precheck: earlier operations delete all keys from this one on. NULL
     * data: no such delete so far. */
    struct bytes gone_from;
};

/* Ends the response so far with a hole for `rest`, unless that is empty, and consumes it.
 * `changes` is the number of changes that the transaction had made when it was read. */
void txn_keep_remainder(struct txn_run *run, struct query_remainder *rest,
                        size_t changes, const struct buf *out);
/* Returns the number of changes that the transaction has made. */
size_t txn_changes(const struct txn_run *run);

/* Evaluates the compares and selects the branches. ERR_CORRUPT, ERR_COMPACTED. */
int txn_decide(struct txn_run *run, const Etcdserverpb__TxnRequest *req);

/* Checks that the selected operations can succeed: their revisions are readable, and
 * the leases and keys that they need exist. */
int txn_precheck(struct txn_run *run, const Etcdserverpb__TxnRequest *req);

/* Executes the selected operations and appends the fields of the TxnResponse. Fills in
 * the header's revision. */
int txn_execute(struct txn_run *run, const Etcdserverpb__TxnRequest *req,
                struct apply_header header, struct buf *out);

#endif
