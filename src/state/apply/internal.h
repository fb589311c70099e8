/* Declares what the operations of the apply module share. */
#ifndef CHORAD_APPLY_INTERNAL_H
#define CHORAD_APPLY_INTERNAL_H

#include "chorad/apply.h"
#include "chorad/base/fiber.h"
#include "chorad/base/metrics.h"
#include "chorad/base/pb.h"
#include "raft_internal.pb-c.h"
#include "state/query/view.h"

/* An entry that is applied in slices: copies of the first call's arguments. */
struct sliced_entry {
    struct fiber *fiber;
    struct raft_entry entry;
    struct apply_job job;
    struct apply_result result;
    int err;
};

struct apply {
    struct apply_config config;
    struct apply_header header; /* revision 0 */
    struct arena arena;         /* of the entry being applied */
    struct sliced_entry sliced;
    struct metric *slow;
    struct metric_histogram *took[REQUEST_TYPES][2]; /* failed, succeeded */
};

/* What applying one request needs besides the request. */
struct apply_context {
    struct apply *apply;
    const struct apply_job *job;
    bool auth_on;        /* as the entry found it */
    struct auth_who who; /* read only then */
    struct apply_result *result;
};

/* ---- apply.c ---- */

/* As apply_entry, but to the end. */
int apply_whole_entry(struct apply *apply, const struct apply_job *job,
                      struct apply_result *result);

/* ---- observe.c ---- */

void apply_observe(struct apply *apply, const struct request_type *type,
                   uint64_t index, uint64_t took_ns, bool success);

/* ---- kv.c ---- */

/* The lease is there, and the key where ignore_value or ignore_lease need one.
 * `prev`, if not NULL, gets the previous record (empty if none is needed or
 * there, or its view is spent), in the arena. lessor NULL: nothing is ever
 * put. */
int put_check(const struct lessor *lessor, const struct view *view,
              const Etcdserverpb__PutRequest *req, struct arena *arena,
              struct bytes *prev);

/* Inside a transaction; append the content of their responses. */
struct txn_run;
int put_execute(struct txn_run *run, const Etcdserverpb__PutRequest *req,
                struct buf *out);
int delete_execute(struct apply *apply, const struct view *responses,
                   const Etcdserverpb__DeleteRangeRequest *req,
                   const struct apply_header *header, struct buf *out);

/* The revision that is current once the transaction in progress has ended. */
int64_t apply_txn_revision(const struct apply *apply);

/* Ends the transaction and tells the watchers; returns the revision. */
int64_t apply_commit(struct apply *apply);

/* One operation each: fill context->result. */
int apply_put_request(struct apply_context *ctx,
                      const Etcdserverpb__PutRequest *req);
int apply_delete_request(struct apply_context *ctx,
                         const Etcdserverpb__DeleteRangeRequest *req);
int apply_txn_request(struct apply_context *ctx,
                      const Etcdserverpb__TxnRequest *req);
int apply_compaction(struct apply_context *ctx,
                     const Etcdserverpb__CompactionRequest *req);

/* ---- auth.c ---- */

/* Only root may, whatever else is the case. */
bool apply_needs_root(uint32_t kind);
/* Nothing is changed: done only for who waits. */
bool apply_is_read_only(uint32_t kind);
int apply_auth(struct apply_context *ctx, uint32_t kind,
               const struct request_auth *req);

/* ---- lease.c, alarm.c, membership.c ---- */

int apply_lease_grant(struct apply_context *ctx,
                      const Etcdserverpb__LeaseGrantRequest *req);
int apply_lease_revoke(struct apply_context *ctx,
                       const Etcdserverpb__LeaseRevokeRequest *req);
int apply_lease_checkpoint(struct apply_context *ctx,
                           const Etcdserverpb__LeaseCheckpointRequest *req);
int apply_alarm(struct apply_context *ctx,
                const Etcdserverpb__AlarmRequest *req);
/* ERR_NOT_CAPABLE: the cluster is newer than this server, which can't go on. */
int apply_cluster_version(struct apply *apply,
                          const Membershippb__ClusterVersionSetRequest *req);
void apply_member_attributes(
    struct apply *apply, const Membershippb__ClusterMemberAttrSetRequest *req);
/* A request of the old API, from a log that etcd before 3.6 wrote. */
int apply_v2_request(struct apply *apply, const struct raft_entry *entry);
void apply_downgrade_info(struct apply *apply,
                          const Membershippb__DowngradeInfoSetRequest *req);

/* The header with the current revision. */
struct apply_header apply_header_now(const struct apply *apply);

/* Room for that many more bytes under the quota. */
bool apply_within_quota(const struct apply *apply, uint64_t cost);

#endif
