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
    int64_t revision; /* before the entry */
    int err;
};

struct apply {
    struct apply_config config;
    struct apply_header header; /* revision 0 */
    struct arena arena;         /* of the entry being applied */
    struct sliced_entry sliced;
    bool failed; /* an entry has had a fatal error */
    struct metric *slow;
    struct metric_histogram *took[REQUEST_TYPES][2]; /* failed, succeeded */
};

/* The context in which one request is applied. */
struct apply_context {
    struct apply *apply;
    const struct apply_job *job;
    bool auth_on;        /* auth was enabled before this entry */
    struct auth_who who; /* valid only if `auth_on` */
    struct apply_result *result;
};

/* ---- apply.c ---- */

/* As apply_entry, but returns only when the whole entry is applied. */
int apply_whole_entry(struct apply *apply, const struct apply_job *job,
                      struct apply_result *result);

/* Returns whether the error stops the member instead of becoming the response, because
 * other members may apply the same entry without it. */
bool apply_is_fatal(int err);

/* ---- observe.c ---- */

/* Records a request's apply latency, and logs it if it was slow. */
void apply_observe(struct apply *apply, const struct request_type *type,
                   const struct raft_entry *entry, uint64_t took_ns,
                   bool success);

/* ---- kv.c ---- */

/* Checks that the put's lease exists, unless `lessor` is NULL. With ignore_value or
 * ignore_lease, the key must exist too, and `prev` gets a copy of its record in the arena. */
int put_check(const struct lessor *lessor, const struct view *view,
              const Etcdserverpb__PutRequest *req, struct arena *arena,
              struct bytes *prev);

/* Execute one operation in the open transaction, and append its response's fields. */
struct txn_run;
int put_execute(struct txn_run *run, const Etcdserverpb__PutRequest *req,
                struct apply_header header, struct buf *out);
int delete_execute(struct txn_run *run,
                   const Etcdserverpb__DeleteRangeRequest *req,
                   struct apply_header header, struct buf *out);

/* Returns the revision that will be current when the open transaction ends. */
int64_t apply_txn_revision(const struct apply *apply);

/* Ends the transaction, reports its changes to `changed`, and returns the revision. */
int64_t apply_commit(struct apply *apply);

/* Checks the quota before a write. A committed request that exceeds the
 * quota is still executed, and its result is marked `over_quota`. Its response
 * is the returned ERR_NO_SPACE, unless `cost` is below the job's
 * quorum_room_bytes. */
int apply_check_quota(struct apply_context *ctx, uint64_t cost);

/* Each applies one request and fills ctx->result. */
int apply_put_request(struct apply_context *ctx,
                      const Etcdserverpb__PutRequest *req);
int apply_delete_request(struct apply_context *ctx,
                         const Etcdserverpb__DeleteRangeRequest *req);
int apply_txn_request(struct apply_context *ctx,
                      const Etcdserverpb__TxnRequest *req);
int apply_compaction(struct apply_context *ctx,
                     const Etcdserverpb__CompactionRequest *req);

/* ---- auth.c ---- */

/* Returns whether this kind is skipped unless wanted: UserGet, RoleGet and
 * AuthStatus, which change nothing. */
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
/* Sets the cluster version. ERR_NOT_CAPABLE: it is too new, and the member must
 * stop. */
int apply_cluster_version(struct apply *apply,
                          const Membershippb__ClusterVersionSetRequest *req);
void apply_member_attributes(
    struct apply *apply, const Membershippb__ClusterMemberAttrSetRequest *req);
/* Applies a v2 API request from a log that etcd before 3.6 wrote. */
int apply_v2_request(struct apply *apply, const struct raft_entry *entry);
void apply_downgrade_info(struct apply *apply,
                          const Membershippb__DowngradeInfoSetRequest *req);

/* Returns a response header with the current revision. */
struct apply_header apply_header_now(const struct apply *apply);

/* Returns whether `cost` more bytes fit within the quota. */
bool apply_within_quota(const struct apply *apply, uint64_t cost);

#endif
