/* Applies committed entries in order: checks alarms and permissions, and
 * dispatches by request type. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include <stdlib.h>

struct apply *apply_new(const struct apply_config *config)
{
    struct apply *apply = mem_zalloc(sizeof(*apply));

    apply->config = *config;
    apply->header.cluster_id = config->cluster_id;
    apply->header.member_id = config->member_id;
    apply->slow = metric_counter(
        "etcd_server_slow_apply_total",
        "The total number of slow apply requests (likely overloaded from "
        "slow disk).",
        NULL, 0);
    return apply;
}

void apply_free(struct apply *apply)
{
    if (apply == NULL)
        return;
    fiber_free(apply->sliced.fiber);
    arena_close(&apply->arena);
    free(apply);
}

void apply_set_term(struct apply *apply, uint64_t term)
{
    apply->header.raft_term = term;
}

struct apply_header apply_header_now(const struct apply *apply)
{
    struct apply_header header = apply->header;

    header.revision = mvcc_revision(apply->config.mvcc);
    return header;
}

/* The database size differs between members. The result may therefore decide
 * the response and raise an alarm, but must never decide what is applied. */
bool apply_within_quota(const struct apply *apply, uint64_t cost)
{
    return apply->config.quota_bytes == 0 ||
           store_size(apply->config.store).total + cost <
               apply->config.quota_bytes;
}

/* This function and the next reject the same writes as etcd's applierV3Capped
 * and applierV3Corrupt. Otherwise the stores would diverge in a cluster of etcd
 * and chorad members. */
static bool refused_without_space(uint32_t kind, const void *req)
{
    return kind == REQUEST_PUT || kind == REQUEST_LEASE_GRANT ||
           (kind == REQUEST_TXN && request_txn_cost(req) > 0);
}

static bool refused_when_corrupt(uint32_t kind)
{
    return kind == REQUEST_PUT || kind == REQUEST_TXN ||
           kind == REQUEST_DELETE_RANGE || kind == REQUEST_COMPACTION ||
           kind == REQUEST_LEASE_GRANT || kind == REQUEST_LEASE_REVOKE;
}

int apply_check_alarms(const struct alarms *alarms, uint32_t kind,
                       const void *req)
{
    /* Members whose data differs must not diverge further until an operator has
     * examined them. */
    if (alarms_active(alarms, ALARM_CORRUPT) && refused_when_corrupt(kind))
        return ERR_CORRUPT_CLUSTER;
    /* Deletes and compactions stay allowed, because they free space. */
    if (alarms_active(alarms, ALARM_NOSPACE) &&
        refused_without_space(kind, req))
        return ERR_NO_SPACE;
    return 0;
}

static int apply_by_kind(struct apply_context *ctx, uint32_t kind,
                         const void *req)
{
    switch (kind) {
    case REQUEST_PUT:
        return apply_put_request(ctx, req);
    case REQUEST_DELETE_RANGE:
        return apply_delete_request(ctx, req);
    case REQUEST_TXN:
        return apply_txn_request(ctx, req);
    case REQUEST_COMPACTION:
        return apply_compaction(ctx, req);
    case REQUEST_LEASE_GRANT:
        return apply_lease_grant(ctx, req);
    case REQUEST_LEASE_REVOKE:
        return apply_lease_revoke(ctx, req);
    case REQUEST_LEASE_CHECKPOINT:
        return apply_lease_checkpoint(ctx, req);
    case REQUEST_ALARM:
        return apply_alarm(ctx, req);
    case REQUEST_CLUSTER_VERSION:
        ctx->result->membership = true;
        return apply_cluster_version(ctx->apply, req);
    case REQUEST_MEMBER_ATTR:
        ctx->result->membership = true;
        apply_member_attributes(ctx->apply, req);
        return 0;
    case REQUEST_DOWNGRADE_INFO:
        apply_downgrade_info(ctx->apply, req);
        return 0;
    case REQUEST_DOWNGRADE_TEST:
        return 0;
    default:
        return apply_auth(ctx, kind, req);
    }
}

/* Alarms and permissions change only through the Raft log, so every member
 * checks an entry against the same state. */
static int apply_if_allowed(struct apply_context *ctx, uint32_t kind,
                            const void *req)
{
    const struct apply_config *config = &ctx->apply->config;
    int err = apply_check_alarms(config->alarms, kind, req);

    if (err == 0 && ctx->auth_on)
        err =
            request_permit(config->auth, config->lessor, &ctx->who, kind, req);
    return err == 0 ? apply_by_kind(ctx, kind, req) : err;
}

/* The fatal errors are damaged or unreadable data, a lack of local resources, a name
 * that other members accept but this one cannot store, and a cluster version that is
 * too new. */
bool apply_is_fatal(int err)
{
    return err == ERR_CORRUPT || err == ERR_IO || err == ERR_MALFORMED ||
           err == ERR_NOMEM || err == ERR_BUSY || err == ERR_NOSPC ||
           err == ERR_NAME_TOO_LONG || err == ERR_NOT_CAPABLE;
}

/* Applies a request of a known type. The entry's user is decoded only if auth
 * is enabled. */
static int apply_known(struct apply_context *ctx,
                       const struct request_type *type, const void *req)
{
    const struct raft_entry *entry = ctx->job->entry;
    struct apply *apply = ctx->apply;
    uint64_t start_ns;
    int err = 0;

    if (ctx->auth_on) {
        request_find_who(entry, &ctx->who);
        if (apply_needs_root(type->kind))
            err = auth_may_manage(apply->config.auth, &ctx->who);
    }
    if (err < 0)
        return err;
    start_ns = clock_mono_ns();
    err = apply_if_allowed(ctx, type->kind, req);
    apply_observe(apply, type, entry, clock_mono_ns() - start_ns, err == 0);
    return err;
}

static int apply_request(struct apply_context *ctx)
{
    const struct raft_entry *entry = ctx->job->entry;
    struct apply *apply = ctx->apply;
    const struct request_type *type;
    struct pb_field found;
    void *req;
    int err = request_find(entry, &found);

    /* request_check_entry rejects malformed entries from peers, so a malformed
     * entry here means a damaged log. */
    if (err < 0)
        return ERR_CORRUPT;
    /* v2 requests occur in logs that etcd 3.5 or earlier has written. */
    if (found.number == REQUEST_V2) {
        ctx->result->membership = true;
        ctx->result->err = err = apply_v2_request(apply, entry);
        return apply_is_fatal(err) ? err : 0;
    }
    type = request_type_of(found.number);
    /* Skip an unknown request type, which may come from a newer version. */
    if (type == NULL) {
        ctx->result->err = ERR_UNSUPPORTED;
        return 0;
    }
    /* Only the member that received a read-only request needs its response. */
    if (!ctx->job->wanted && apply_is_read_only(found.number))
        return 0;
    req = request_unpack(type, found.bytes, &apply->arena);
    if (req == NULL)
        return ERR_CORRUPT;
    ctx->result->err = err = apply_known(ctx, type, req);
    return apply_is_fatal(err) ? err : 0;
}

int apply_whole_entry(struct apply *apply, const struct apply_job *job,
                      struct apply_result *result)
{
    const struct raft_entry *entry = job->entry;
    const struct apply_config *config = &apply->config;
    int64_t revision = mvcc_revision(config->mvcc);
    uint64_t marks = store_mark_count(config->store);
    struct apply_context ctx;
    int err = 0;

    /* No entry may follow a fatal error: its store_mark would record the failed
     * entry as applied too (invariant 5 in apply.h). */
    CHECK(!apply->failed);
    /* Set the fields one by one, because `who` is large and most entries do not
     * need it. */
    ctx.apply = apply;
    ctx.job = job;
    ctx.auth_on = auth_enabled(config->auth);
    ctx.result = result;
    result->err = 0;
    result->over_quota = false;
    result->deferred = false;
    result->membership = false;
    /* A new leader's first entry is empty. */
    if (entry->len > 0)
        err = apply_request(&ctx);
    arena_reset(&apply->arena);
    CHECK(mvcc_revision(config->mvcc) <= revision + 1); /* invariant 3 */
    CHECK(store_mark_count(config->store) == marks);    /* invariant 4 */
    result->revision =
        mvcc_revision(config->mvcc) > revision ? revision + 1 : 0;
    /* The store is not marked, so the next startup applies this entry again. */
    if (err < 0) {
        log_error("failed to apply an entry", LOG_U64("index", entry->index),
                  LOG_U64("term", entry->term),
                  LOG_STR("error", err_text(err)));
        apply->failed = true;
        return err;
    }
    /* A rejected request is marked too, so that the next startup does not apply
     * it again. */
    store_mark(config->store, entry->index, entry->term);
    return 0;
}
