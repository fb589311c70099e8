/* Applies committed Raft entries to the replicated state, and builds their responses.
 * Also serves read-only transactions, which share the transaction code.
 *
 * Terms
 *
 *   entry        A committed normal Raft entry. It holds one request (request.h), or
 *                is empty. Configuration changes are applied through cluster.h.
 *   wanted       A caller on this member waits for the entry's response.
 *   rejection    An error that is the request's result, in apply_result.err, such as
 *                a missing lease. The entry still counts as applied.
 *   fatal error  An error that apply_entry itself returns. The member must stop.
 *   mark         Ends an entry's operations in the store's queue; see store.h.
 *   slice        The part of a long entry that one call of apply_entry applies.
 *
 * Algorithm
 *
 *   apply_entry decodes the request, checks it against the alarms and the user's
 *   permissions, executes it, and marks the store. Empty entries and unknown request
 *   types are only marked.
 *
 *   A request that writes keys runs in one mvcc transaction. A Txn first selects all
 *   its branches, then checks their operations, and only then writes. `changed`
 *   reports each new revision after mvcc has published it.
 *
 *   Range deletes, transactions, lease revocations and, with auth enabled, puts may
 *   touch many keys. They run in a fiber that is suspended after each slice, so that
 *   the loop can serve heartbeats in between.
 *
 *   Stored records are encoded KeyValue messages, and are copied into responses as
 *   they are. Records that only the response needs are read only if it is wanted.
 *   Those that do not fit are only measured, and left in a remainder (query.h).
 *
 * Invariants
 *
 *   1. Entries are applied one at a time, on the loop thread. The caller supplies
 *      them in log order.
 *   2. Members that apply the same entries have the same keys, revisions, leases,
 *      alarms and permissions. The quota and `wanted` affect only the result: a write is
 *      executed even if it is over the quota, which acts through the NOSPACE alarm.
 *   3. An entry creates at most one revision. Readers of mvcc see none of its
 *      changes before its last slice.
 *   4. Each applied entry gets one mark, after all its operations, even if it was
 *      rejected. A crash therefore leaves all of an entry in the store or nothing.
 *   5. An entry with a fatal error gets no mark, so a restart applies it again. It
 *      publishes no revision, and the caller must apply no further entry. */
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

/* Executes a transaction that has only ranges, all at one revision, and appends the
 * encoded TxnResponse. The header's revision is ignored. */
int apply_txn_read(struct mvcc *mvcc, struct mvcc_reader *reader,
                   const Etcdserverpb__TxnRequest *req,
                   struct apply_header header, struct arena *arena,
                   struct buf *out);
/* The state that a read-only transaction reads, and its scratch memory. */
struct apply_txn_reader {
    struct mvcc *mvcc;
    struct mvcc_reader *reader;
    struct arena *arena;
};
/* As apply_txn_read, but leaves long ranges in `rest`, as query_range_begin does. */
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
    /* Store lease checkpoints even if the cluster version is below 3.6. */
    bool checkpoint_persist;
    uint64_t slow_ns; /* an entry that takes longer is logged; 0: 100 ms */
    /* Called for each new revision. The changes are valid only during the call, and are
     * NULL if there are more than MVCC_LISTED_MAX. */
    void (*changed)(void *arg, int64_t rev, const struct mvcc_change *changes,
                    size_t n);
    void *arg;
};

struct apply *apply_new(const struct apply_config *config);
void apply_free(struct apply *apply);

/* Sets the Raft term for the headers of later responses. */
void apply_set_term(struct apply *apply, uint64_t term);

/* Returns whether this kind of request always needs the root role. Pure. */
bool apply_needs_root(uint32_t kind);
/* Appends the response to an AuthStatus, UserGet, UserList, RoleGet or RoleList request, without
 * its header, if the caller may see it. `name` is the request's user or role. `who` is not read
 * while auth is disabled. Loop thread only. */
int apply_auth_query(struct auth *auth, const struct auth_who *who,
                     uint32_t kind, struct bytes name, struct buf *out);
/* Returns the error with which an active alarm refuses a result of request_unpack, or 0. */
int apply_check_alarms(const struct alarms *alarms, uint32_t kind,
                       const void *req);

/* An entry to apply, with its options. */
struct apply_job {
    const struct raft_entry *entry;
    uint64_t now_ns; /* clock_mono_ns */
    bool wanted;     /* build a response */
    /* If not NULL, called on the flush thread once a physical compaction has deleted
     * its records. */
    void (*compacted)(void *arg, int err);
    void *arg;
    size_t slice; /* approximate number of keys per call; 0: no limit */
    /* Leave the records beyond whole_bytes of the response to the result's `rest`. */
    bool streamed;
    size_t whole_bytes;
    /* A write that costs less gets no ERR_NO_SPACE if only this store is full. */
    uint64_t quorum_room_bytes;
    uint64_t wall_ns; /* clock_wall_ns; only the age of a login depends on it */
    /* With `wanted`: the request as it was submitted. The response to a hashed login
     * takes the token's prefix from it. */
    struct bytes own_payload;
};

/* The outcome of one entry. The caller zeroes it. */
struct apply_result {
    int err;
    int64_t revision; /* that the entry has created, or 0 */
    /* The encoded response, valid only if wanted. The caller must close it. */
    struct buf body;
    /* Follows the body. The caller must close it. */
    struct query_remainder rest;
    /* The store is over its quota, which did not prevent the write. The caller
     * decides whether to raise NOSPACE. */
    bool over_quota;
    uint64_t cost; /* of the write, if over_quota is set */
    /* A physical compaction: hold the response until `compacted` is called. */
    bool deferred;
    /* The entry may have set the cluster version or a member's attributes. */
    bool membership;
};

/* Applies the entry and marks the store. Returns 0 even if the request was rejected;
 * see result->err. Fatal errors: ERR_CORRUPT, ERR_MALFORMED or ERR_IO if the entry or
 * the store cannot be read; ERR_NOMEM, ERR_BUSY or ERR_NOSPC if this member lacks
 * resources; ERR_NAME_TOO_LONG (auth.h); ERR_NOT_CAPABLE if the cluster version is too new.
 *
 * ERR_AGAIN: the slice is used up. Call again with the same entry, whose data must stay
 * valid; only the job's slice may change. Until the last call, readers of mvcc see
 * nothing of the entry, the lessor's keys are partly updated, and the caller must
 * neither write to the store nor mark it. */
int apply_entry(struct apply *apply, const struct apply_job *job,
                struct apply_result *result);
/* At shutdown: completes a half-applied entry, if any, and discards its result. */
void apply_finish(struct apply *apply);

#endif
