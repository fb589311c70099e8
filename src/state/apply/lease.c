/* Applies lease grants, revocations, checkpoints and countdowns. */
#include "internal.h"

#include "state/query/encode.h"

/* etcdserverpb.LeaseGrantResponse (proto/rpc_lease.proto). */
enum { GRANT_ID = 2, GRANT_TTL = 3 };

static void response_header(struct apply_context *ctx)
{
    struct apply_header header = apply_header_now(ctx->apply);

    apply_put_header(&ctx->result->body, &header);
}

int apply_lease_grant(struct apply_context *ctx,
                      const Etcdserverpb__LeaseGrantRequest *req)
{
    struct apply *apply = ctx->apply;
    /* Check the quota before the grant. The entry is committed, so the lease is
     * granted even if it exceeds the quota. */
    int quota = apply_check_quota(ctx, REQUEST_LEASE_COST);
    int64_t granted;
    int err = lessor_grant(apply->config.lessor, req->id, req->ttl,
                           ctx->job->now_ns, &granted);

    if (err < 0)
        return err;
    lessor_set_grant_index(apply->config.lessor, req->id,
                           ctx->job->entry->index);
    if (quota < 0)
        return quota;
    response_header(ctx);
    encode_u64(&ctx->result->body, GRANT_ID, (uint64_t)req->id);
    encode_u64(&ctx->result->body, GRANT_TTL, (uint64_t)granted);
    return 0;
}

static void delete_leased_keys(void *mvcc, const struct bytes *keys, size_t n)
{
    mvcc_txn_delete_keys(mvcc, keys, n);
}

int apply_lease_revoke(struct apply_context *ctx,
                       const Etcdserverpb__LeaseRevokeRequest *req)
{
    struct apply *apply = ctx->apply;
    int err;

    if (!lessor_has(apply->config.lessor, req->id))
        return ERR_LEASE_NOT_FOUND;
    /* One transaction deletes all keys of the lease at the same revision. */
    mvcc_txn_begin(apply->config.mvcc);
    err = lessor_take_keys(apply->config.lessor, req->id, delete_leased_keys,
                           apply->config.mvcc);
    /* The keys and the lease are deleted by one entry, so they are flushed in
     * one batch. A crash cannot leave a key without its lease. */
    if (err == 0)
        err = lessor_revoke(apply->config.lessor, req->id);
    apply_commit(apply);
    response_header(ctx);
    return err;
}

/* By default, members before 3.6 do not store checkpoints. To keep all stores
 * equal, they are stored only from cluster version 3.6 on, unless
 * checkpoint_persist is set (source: etcd's shouldPersistCheckpoints). */
static bool persists_checkpoints(const struct apply *apply)
{
    const char *version = cluster_version(apply->config.cluster);
    struct cluster_semver v;

    return apply->config.checkpoint_persist ||
           (version != NULL && cluster_semver_read(version, &v) == 0 &&
            (v.major > 3 || (v.major == 3 && v.minor >= 6)));
}

int apply_lease_checkpoint(struct apply_context *ctx,
                           const Etcdserverpb__LeaseCheckpointRequest *req)
{
    bool persist = persists_checkpoints(ctx->apply);
    struct countdown_entry entry = {.term = ctx->job->entry->term,
                                    .applied = req->countdown_applied,
                                    .final_term = req->countdown_final_term};

    for (size_t i = 0; i < req->n_checkpoints; i++)
        lessor_checkpoint(ctx->apply->config.lessor, req->checkpoints[i]->id,
                          req->checkpoints[i]->remaining_ttl, persist,
                          ctx->job->now_ns);
    for (size_t i = 0; i < req->n_countdown_ids; i++) {
        struct lease_countdown countdown = {
            req->countdown_ids[i],
            i < req->n_countdown_ms ? req->countdown_ms[i] : 0,
            i < req->n_countdown_idle_ms ? req->countdown_idle_ms[i] : 0};

        lessor_apply_countdown(ctx->apply->config.lessor, countdown, &entry,
                               ctx->job->now_ns);
    }
    response_header(ctx);
    return 0;
}
