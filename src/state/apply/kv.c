/* Applies puts, deletes, transactions and compactions. */
#include "internal.h"

#include "state/query/encode.h"
#include "txn.h"
#include <string.h>

/* etcdserverpb.PutResponse and DeleteRangeResponse (proto/rpc_kv.proto). */
enum { PUT_PREV_KV = 2, DELETE_DELETED = 2, DELETE_PREV_KVS = 3 };

int put_check(const struct lessor *lessor, const struct view *view,
              const Etcdserverpb__PutRequest *req, struct arena *arena,
              struct bytes *prev)
{
    struct bytes record = {NULL, 0};
    bool needs_key = req->ignore_value || req->ignore_lease;
    int err;

    if (req->lease != 0 && lessor != NULL && !lessor_has(lessor, req->lease))
        return ERR_LEASE_NOT_FOUND;
    /* Most puts need no look at what was there. */
    if (needs_key || (req->prev_kv && prev != NULL)) {
        err = view_get(view, request_bytes(req->key), 0, arena, &record);
        if (err == ERR_NOTFOUND && needs_key)
            return ERR_KEY_NOT_FOUND;
        if (err < 0 && err != ERR_NOTFOUND && err != ERR_TOOBIG)
            return err;
    }
    if (prev != NULL)
        *prev = record;
    return 0;
}

int64_t apply_txn_revision(const struct apply *apply)
{
    size_t changes;

    mvcc_txn_changes(apply->config.mvcc, &changes);
    return mvcc_revision(apply->config.mvcc) + (changes > 0);
}

/* Writes and keeps the lessor in step. A key belongs to the lease of its newest
 * put; one without takes it from the lease it had. */
static void put_attached(struct apply *apply, struct bytes key,
                         struct bytes value, int64_t lease)
{
    mvcc_txn_put(apply->config.mvcc, key, value, lease);
    lessor_attach(apply->config.lessor, lease, key);
}

static int put_with_prev(struct apply *apply,
                         const Etcdserverpb__PutRequest *req, struct bytes prev,
                         const struct apply_header *header, struct buf *out)
{
    struct bytes value = request_bytes(req->value);
    struct apply_header full = *header;
    int64_t lease = req->lease;

    if (req->ignore_value || req->ignore_lease) {
        struct mvcc_fields fields;
        int err = mvcc_decode(prev, &fields);
        if (err < 0)
            return err;
        if (req->ignore_value)
            value = fields.value;
        if (req->ignore_lease)
            lease = fields.lease;
    }
    put_attached(apply, request_bytes(req->key), value, lease);
    full.revision = apply_txn_revision(apply);
    apply_put_header(out, &full);
    if (req->prev_kv && prev.data != NULL)
        encode_bytes(out, PUT_PREV_KV, prev);
    return 0;
}

/* Where a put finds the record before it: whoever waits for the answer, what is
 * put may depend on it. */
static const struct view *view_of_put(const Etcdserverpb__PutRequest *req,
                                      const struct view *view,
                                      const struct view *responses)
{
    return req->ignore_value || req->ignore_lease ? view : responses;
}

int put_execute(struct txn_run *run, const Etcdserverpb__PutRequest *req,
                struct buf *out)
{
    const struct apply_header bare = {0};
    struct bytes prev;
    /* Its lease has been looked for before the first write. */
    int err = put_check(NULL, view_of_put(req, run->view, run->responses), req,
                        run->arena, &prev);

    return err < 0 ? err : put_with_prev(run->apply, req, prev, &bare, out);
}

static int visit_prev(void *arg, const struct mvcc_kv *kv)
{
    encode_bytes(arg, DELETE_PREV_KVS, kv->record);
    return 0;
}

static void detach_key(void *lessor, struct bytes key)
{
    lessor_attach(lessor, 0, key);
}

int delete_execute(struct apply *apply, const struct view *responses,
                   const Etcdserverpb__DeleteRangeRequest *req,
                   const struct apply_header *header, struct buf *out)
{
    struct mvcc *mvcc = apply->config.mvcc;
    struct apply_header full = *header;
    struct mvcc_range range = {.key = request_bytes(req->key),
                               .end = request_bytes(req->range_end),
                               .want = MVCC_RECORDS};
    struct mvcc_range_result result;
    size_t start = out->len;

    /* Before they are gone. */
    if (req->prev_kv) {
        int err = responses->range(responses->source, &range, visit_prev, out,
                                   &result);
        if (err < 0 && err != ERR_TOOBIG)
            return err;
    }
    int64_t deleted = mvcc_txn_delete_each(mvcc, range.key, range.end,
                                           detach_key, apply->config.lessor);

    struct buf head = {0};
    full.revision = apply_txn_revision(apply);
    apply_put_header(&head, &full);
    encode_u64(&head, DELETE_DELETED, (uint64_t)deleted);
    /* The header goes in front of the previous records: how many keys were
     * deleted is known only now. */
    memcpy(encode_insert(out, start, head.len), head.data, head.len);
    buf_close(&head);
    return 0;
}

int64_t apply_commit(struct apply *apply)
{
    const struct apply_config *config = &apply->config;
    const struct mvcc_change *changes;
    size_t n;

    int64_t rev = mvcc_txn_end(config->mvcc);
    changes = mvcc_txn_changes(config->mvcc, &n);
    /* An empty transaction has no revision of its own. Watchers needn't wait
     * for the store: what is in the log is final. */
    if (n > 0 && config->changed != NULL)
        config->changed(config->arg, rev, changes, n);
    return rev;
}

/* The request that crosses the quota is carried out, but its answer says that
 * there is no space: what is in the log can't be refused any more. */
static int after_write(struct apply_context *ctx, uint64_t cost)
{
    if (cost == 0 || apply_within_quota(ctx->apply, cost))
        return 0;
    ctx->result->over_quota = true;
    return ERR_NO_SPACE;
}

/* The same where more was to be read for the answer than others can wait for. */
static int after_response(struct apply_context *ctx,
                          const struct view_response *response)
{
    if (!ctx->job->wanted || !view_response_spent(response))
        return 0;
    buf_close(&ctx->result->body);
    return ERR_RESPONSE_TOO_LONG;
}

int apply_put_request(struct apply_context *ctx,
                      const Etcdserverpb__PutRequest *req)
{
    struct apply *apply = ctx->apply;
    struct mvcc *mvcc = apply->config.mvcc;
    struct view_response unwanted = view_response_new(mvcc, false);
    struct view nothing = view_of_response(&unwanted);
    struct view view = view_of_txn(mvcc);
    /* One record isn't too much to read, whatever its length. */
    const struct view *responses = ctx->job->wanted ? &view : &nothing;
    struct bytes prev;
    int quota;
    int err;

    /* Measured before the write, as by etcd: the answer is to be the same. */
    quota = after_write(ctx, request_put_cost(req));
    mvcc_txn_begin(mvcc);
    /* The transaction ends in any case, and is an empty one after an error. */
    err = put_check(apply->config.lessor, view_of_put(req, &view, responses),
                    req, &apply->arena, &prev);
    if (err == 0)
        err =
            put_with_prev(apply, req, prev, &apply->header, &ctx->result->body);
    apply_commit(apply);
    return err < 0 ? err : quota;
}

int apply_delete_request(struct apply_context *ctx,
                         const Etcdserverpb__DeleteRangeRequest *req)
{
    struct apply *apply = ctx->apply;
    struct mvcc *mvcc = apply->config.mvcc;
    struct view_response response = view_response_new(mvcc, ctx->job->wanted);
    struct view responses = view_of_response(&response);
    int err;

    mvcc_txn_begin(mvcc);
    err = delete_execute(apply, &responses, req, &apply->header,
                         &ctx->result->body);
    apply_commit(apply);
    return err < 0 ? err : after_response(ctx, &response);
}

int apply_txn_request(struct apply_context *ctx,
                      const Etcdserverpb__TxnRequest *req)
{
    struct apply *apply = ctx->apply;
    struct mvcc *mvcc = apply->config.mvcc;
    struct view_response response = view_response_new(mvcc, ctx->job->wanted);
    struct view responses = view_of_response(&response);
    struct view view = view_of_txn(mvcc);
    struct txn_run run = {.view = &view,
                          .responses = &responses,
                          .apply = apply,
                          .rev = mvcc_revision(mvcc),
                          .compacted = mvcc_compacted(mvcc),
                          .arena = &apply->arena};
    int quota;
    int err;

    quota = after_write(ctx, request_txn_cost(req));
    mvcc_txn_begin(mvcc);
    /* Up to the execution nothing is written, so that an error leaves an empty
     * transaction behind. */
    err = txn_decide(&run, req);
    if (err == 0)
        err = txn_precheck(&run, req);
    if (err == 0)
        err = txn_execute(&run, req, apply->header, &ctx->result->body);
    /* Damage may have interrupted the writes. The transaction stays open, so that no
     * reader sees a part of it; the member applies nothing further. */
    if (err == ERR_CORRUPT)
        return err;
    apply_commit(apply);
    if (err == 0)
        err = after_response(ctx, &response);
    return err < 0 ? err : quota;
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
