/* Applies committed Raft entries, and builds the responses to requests and
 * reads. Deterministic: the same entries give the same bytes on every member.
 *
 * Answers are built as encoded response messages straight from stored records,
 * which are encoded already; nothing is decoded to be encoded again. */
#ifndef CHORAD_APPLY_H
#define CHORAD_APPLY_H

#include "chorad/alarm.h"
#include "chorad/auth.h"
#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include "chorad/cluster.h"
#include "chorad/lease.h"
#include "chorad/mvcc.h"
#include "chorad/query.h"
#include "chorad/raft.h"
#include "chorad/request.h"
#include "rpc.pb-c.h"
#include <stdbool.h>
#include <stdint.h>

/* ---- read-only transactions: any thread, with its own reader ---- */

/* A transaction of ranges only, all at one revision; appends an encoded
 * TxnResponse. */
int apply_txn_read(struct mvcc *mvcc, struct mvcc_reader *reader,
                   const Etcdserverpb__TxnRequest *req,
                   struct apply_header header, struct arena *arena,
                   struct buf *out);
/* The same with a rest, as query_range_begin. The header's revision is ignored. */
struct apply_txn_reader {
    struct mvcc *mvcc;
    struct mvcc_reader *reader;
    struct arena *arena;
};
int apply_txn_begin(const struct apply_txn_reader *from,
                    const Etcdserverpb__TxnRequest *req,
                    struct apply_header header, struct buf *out,
                    struct query_remainder *rest);

/* ---- applying: the loop thread ---- */

struct apply;

struct apply_config {
    struct store *store;
    struct mvcc *mvcc;
    struct lessor *lessor;
    struct cluster *cluster;
    struct alarms *alarms;
    struct auth *auth;
    uint64_t cluster_id;
    uint64_t member_id;
    uint64_t quota_bytes; /* 0: none */
    /* What is left of leases is kept even in a cluster before 3.6. */
    bool checkpoint_persist;
    /* A revision was made; the changes are valid during the call. They are NULL if
     * there are more than MVCC_LISTED_MAX. */
    void (*changed)(void *arg, int64_t rev, const struct mvcc_change *changes,
                    size_t n);
    void *arg;
};

struct apply *apply_new(const struct apply_config *config);
void apply_free(struct apply *apply);

/* The term that answers carry from now on. */
void apply_set_term(struct apply *apply, uint64_t term);

/* A committed normal entry, and what is wanted of it. */
struct apply_job {
    const struct raft_entry *entry;
    uint64_t now_ns; /* clock_mono_ns */
    bool wanted;     /* an answer is built */
    /* If not NULL: called on another thread once the records of a physical
     * compaction are gone. */
    void (*compacted)(void *arg, int err);
    void *arg;
    size_t slice; /* about how many keys one call may touch; 0: no limit */
};

/* What one entry came to. */
struct apply_result {
    int err;
    /* The encoded response; the caller's to close. Empty unless wanted. */
    struct buf body;
    /* Applied, but the store is over its quota: raise NOSPACE. */
    bool over_quota;
    /* A physical compaction: the answer waits for `compacted`. */
    bool deferred;
    /* The cluster's version, or what the members say of themselves. */
    bool membership;
};

/* Applies the entry and marks the store. A damaged one is fatal to the member:
 * ERR_CORRUPT.
 *
 * ERR_AGAIN: the slice is used up. Call again with the same entry, whose data must stay
 * valid; only the job's slice may change. Until the last call, readers of mvcc see
 * nothing of the entry, the keys of leases are in flux, and the caller must neither
 * write to the store nor mark it. */
int apply_entry(struct apply *apply, const struct apply_job *job,
                struct apply_result *result);
/* At shutdown: completes a half-applied entry, if any, and discards its result. */
void apply_finish(struct apply *apply);

#endif
