/* Applies puts, deletes, transactions and compactions. */
#include "internal.h"

#include "chorad/base/check.h"
#include "state/query/encode.h"
#include "txn.h"

#include <string.h>

/* etcdserverpb.PutResponse and DeleteRangeResponse (proto/rpc_kv.proto). */
enum { PUT_PREV_KV = 2, DELETE_DELETED = 2, DELETE_PREV_KVS = 3 };

int put_check(const struct lessor *lessor, const struct view *view,
              const Etcdserverpb__PutRequest *req, struct arena *arena,
              struct bytes *prev)
{
    int err;

    if (req->lease != 0 && lessor != NULL && !lessor_has(lessor, req->lease))
        return ERR_LEASE_NOT_FOUND;
    if (!req->ignore_value && !req->ignore_lease)
        return 0;
    err = view_get(view, codec_bytes(req->key), 0, arena, prev);
    return err == ERR_NOTFOUND ? ERR_KEY_NOT_FOUND : err;
}

int64_t apply_txn_revision(const struct apply *apply)
{
    size_t changes;

    mvcc_txn_changes(apply->config.mvcc, &changes);
    return mvcc_revision(apply->config.mvcc) + (changes > 0);
}

/* The response of a put or a delete. The previous records are read before the
 * write, but the fields that precede them are known only after it. */
struct write_response {
    struct buf *out;
    size_t start;
    size_t changes; /* the transaction's change count before the write */
    struct query_remainder rest;
};

static int read_previous(struct txn_run *run, struct mvcc_range range,
                         uint32_t field, struct write_response *response)
{
    int err;

    if (!run->wanted)
        return 0;
    response->changes = txn_changes(run);
    response->rest.max = run->rests.max;
    err = range_put_records(run->view, range, field, response->out,
                            run->streamed ? &response->rest : NULL);
    if (err < 0)
        query_remainder_close(&response->rest);
    return err;
}

static void end_write_response(struct txn_run *run, struct apply_header header,
                               int64_t deleted, struct write_response *response)
{
    struct buf *out = response->out;
    struct buf head = {0};
    /* The header and the deleted count must precede the previous key-values. If
     * `out` already has some, the two fields are encoded in `head` and inserted
     * before them. */
    struct buf *fields = out->len > response->start ? &head : out;

    header.revision = apply_txn_revision(run->apply);
    apply_put_header(fields, &header);
    encode_u64(fields, DELETE_DELETED, (uint64_t)deleted);
    if (fields == &head)
        memcpy(encode_insert(out, response->start, head.len), head.data,
               head.len);
    buf_close(&head);
    if (response->rest.len > 0)
        txn_keep_remainder(run, &response->rest, response->changes, out);
}

/* A key belongs to the lease of its newest put, or to none. */
static int put_key(struct txn_run *run, const Etcdserverpb__PutRequest *req)
{
    const struct apply_config *config = &run->apply->config;
    struct bytes key = codec_bytes(req->key);
    struct mvcc_fields fields = {0};
    struct bytes prev = {0};
    int64_t lease;
    int err = put_check(NULL, run->view, req, run->arena, &prev);

    if (err == 0 && prev.data != NULL)
        err = mvcc_decode(prev, &fields);
    if (err < 0)
        return err;
    lease = req->ignore_lease ? fields.lease : req->lease;
    mvcc_txn_put(config->mvcc, key,
                 req->ignore_value ? fields.value : codec_bytes(req->value),
                 lease);
    lessor_attach(config->lessor, lease, key);
    return 0;
}

int put_execute(struct txn_run *run, const Etcdserverpb__PutRequest *req,
                struct apply_header header, struct buf *out)
{
    struct write_response response = {.out = out, .start = out->len};
    struct mvcc_range range = {.key = codec_bytes(req->key)};
    int err =
        req->prev_kv ? read_previous(run, range, PUT_PREV_KV, &response) : 0;

    if (err == 0)
        err = put_key(run, req);
    if (err < 0)
        query_remainder_close(&response.rest);
    else
        end_write_response(run, header, 0, &response);
    return err;
}

static void detach_key(void *lessor, struct bytes key)
{
    lessor_attach(lessor, 0, key);
}

int delete_execute(struct txn_run *run,
                   const Etcdserverpb__DeleteRangeRequest *req,
                   struct apply_header header, struct buf *out)
{
    const struct apply_config *config = &run->apply->config;
    struct write_response response = {.out = out, .start = out->len};
    struct mvcc_range range = {.key = codec_bytes(req->key),
                               .end = codec_bytes(req->range_end)};
    int err = req->prev_kv
                  ? read_previous(run, range, DELETE_PREV_KVS, &response)
                  : 0;

    if (err == 0)
        end_write_response(run, header,
                           mvcc_txn_delete_each(config->mvcc, range.key,
                                                range.end, detach_key,
                                                config->lessor),
                           &response);
    return err;
}

int64_t apply_commit(struct apply *apply)
{
    const struct apply_config *config = &apply->config;
    const struct mvcc_change *changes;
    size_t n;

    int64_t rev = mvcc_txn_end(config->mvcc);
    changes = mvcc_txn_changes(config->mvcc, &n);
    /* An empty transaction creates no revision. Watchers need not wait for the
     * store's flush, because a committed entry is final. */
    if (n > 0 && config->changed != NULL)
        config->changed(config->arg, rev, changes, n);
    return rev;
}

int apply_check_quota(struct apply_context *ctx, uint64_t cost)
{
    if (cost == 0 || apply_within_quota(ctx->apply, cost))
        return 0;
    ctx->result->over_quota = true;
    ctx->result->cost = cost;
    return cost < ctx->job->quorum_room_bytes ? 0 : ERR_NO_SPACE;
}

/* Opens the entry's transaction. */
static struct txn_run begin_write(struct apply_context *ctx,
                                  const struct view *view)
{
    struct mvcc *mvcc = ctx->apply->config.mvcc;

    mvcc_txn_begin(mvcc);
    return (struct txn_run){.view = view,
                            .wanted = ctx->job->wanted,
                            .apply = ctx->apply,
                            .rev = mvcc_revision(mvcc),
                            .compacted = mvcc_compacted(mvcc),
                            .arena = &ctx->apply->arena,
                            .streamed = ctx->job->streamed,
                            .rests.max = ctx->job->whole_bytes};
}

/* Publishes the transaction. It is empty if the request was rejected, except
 * for ERR_NO_SPACE, which does not prevent the writes. */
static int end_write(struct apply_context *ctx, struct txn_run *run, int err)
{
    struct query_remainder *rest = &ctx->result->rest;

    txn_remainders_finish(&run->rests, &ctx->result->body, rest);
    if (err < 0)
        query_remainder_close(rest);
    /* A fatal error may have interrupted the writes. The transaction stays open, so that
     * no reader sees a part of it; the member applies nothing further. */
    if (apply_is_fatal(err))
        return err;
    apply_commit(ctx->apply);
    /* Pin the revisions from which the rest of the response will be streamed.
     * This cannot fail, because only a later entry can compact them. */
    CHECK(query_remainder_pin(ctx->apply->config.mvcc, rest) == 0);
    return err;
}

int apply_put_request(struct apply_context *ctx,
                      const Etcdserverpb__PutRequest *req)
{
    struct apply *apply = ctx->apply;
    struct view view = view_of_txn(apply->config.mvcc);
    /* As in etcd, the quota is checked before the write. */
    int quota = apply_check_quota(ctx, request_put_cost(req));
    struct txn_run run = begin_write(ctx, &view);
    int err = req->lease == 0 || lessor_has(apply->config.lessor, req->lease)
                  ? put_execute(&run, req, apply->header, &ctx->result->body)
                  : ERR_LEASE_NOT_FOUND;

    return end_write(ctx, &run, err < 0 ? err : quota);
}

int apply_delete_request(struct apply_context *ctx,
                         const Etcdserverpb__DeleteRangeRequest *req)
{
    struct view view = view_of_txn(ctx->apply->config.mvcc);
    struct txn_run run = begin_write(ctx, &view);

    return end_write(
        ctx, &run,
        delete_execute(&run, req, ctx->apply->header, &ctx->result->body));
}

int apply_txn_request(struct apply_context *ctx,
                      const Etcdserverpb__TxnRequest *req)
{
    struct view view = view_of_txn(ctx->apply->config.mvcc);
    int quota = apply_check_quota(ctx, request_txn_cost(req));
    struct txn_run run = begin_write(ctx, &view);
    int err = txn_decide(&run, req);

    if (err == 0)
        err = txn_precheck(&run, req);
    if (err == 0)
        err = txn_execute(&run, req, ctx->apply->header, &ctx->result->body);
    return end_write(ctx, &run, err < 0 ? err : quota);
}

int apply_compaction(struct apply_context *ctx,
                     const Etcdserverpb__CompactionRequest *req)
{
    bool wait = req->physical && ctx->job->compacted != NULL;
    struct apply_header header;
    int err = mvcc_compact(ctx->apply->config.mvcc, req->revision,
                           wait ? ctx->job->compacted : NULL, ctx->job->arg);

    if (err < 0)
        return err;
    ctx->result->deferred = wait;
    header = apply_header_now(ctx->apply);
    apply_put_header(&ctx->result->body, &header);
    return 0;
}
