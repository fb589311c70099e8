/* Encodes the records of a range into the response as they are read, in key
 * order. range_sorted.c handles ranges that need sorting or filtering. The kvs
 * that do not fit into the buffer form the remainder, which range_slices.c
 * encodes later. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "encode.h"
#include <stdlib.h>

/* How long a read is retried if compactions keep overtaking it. */
#define RANGE_RETRY_NS (5 * NS_PER_S)

/* etcdserverpb.RangeResponse and mvccpb.KeyValue (proto/). */
enum { RESPONSE_HEADER = 1, RANGE_MORE = 3, RANGE_COUNT = 4 };
enum { KV_KEY = 1, KV_CREATE = 2, KV_MOD = 3, KV_VERSION = 4, KV_LEASE = 6 };
enum { HEADER_CLUSTER = 1, HEADER_MEMBER = 2, HEADER_REV = 3, HEADER_TERM = 4 };

void apply_put_header(struct buf *out, const struct apply_header *header)
{
    uint8_t *start = buf_reserve(out, 64);
    uint8_t *body = start + 2;
    uint8_t *p = body;

    p = pb_put_u64(p, HEADER_CLUSTER, header->cluster_id);
    p = pb_put_u64(p, HEADER_MEMBER, header->member_id);
    p = pb_put_u64(p, HEADER_REV, (uint64_t)header->revision);
    p = pb_put_u64(p, HEADER_TERM, header->raft_term);
    /* The body has at most 4 * 11 bytes, so its length takes one byte. */
    pb_put_len(start, RESPONSE_HEADER, (size_t)(p - body));
    out->len += (size_t)(p - start);
}

static size_t index_kv_size(const struct mvcc_kv *kv)
{
    return pb_bytes_size(KV_KEY, kv->key) +
           pb_u64_size(KV_CREATE, (uint64_t)kv->create_rev) +
           pb_u64_size(KV_MOD, (uint64_t)kv->mod_rev) +
           pb_u64_size(KV_VERSION, (uint64_t)kv->version) +
           pb_u64_size(KV_LEASE, (uint64_t)kv->lease);
}

void range_put_bare(struct buf *out, const struct mvcc_kv *kv)
{
    uint64_t create = (uint64_t)kv->create_rev;
    uint64_t mod = (uint64_t)kv->mod_rev;
    uint64_t version = (uint64_t)kv->version;
    size_t size = index_kv_size(kv);
    uint8_t *at = buf_reserve(out, size + 16);

    at = pb_put_len(at, RANGE_KVS, size);
    at = pb_put_bytes(at, KV_KEY, kv->key);
    at = pb_put_u64(at, KV_CREATE, create);
    at = pb_put_u64(at, KV_MOD, mod);
    at = pb_put_u64(at, KV_VERSION, version);
    at = pb_put_u64(at, KV_LEASE, (uint64_t)kv->lease);
    out->len = (size_t)(at - out->data);
}

void range_put_kv(struct buf *out, const struct mvcc_kv *kv)
{
    if (kv->record.len > 0)
        encode_bytes(out, RANGE_KVS, kv->record);
    else
        range_put_bare(out, kv);
}

size_t range_kv_size(const struct mvcc_kv *kv)
{
    size_t len = kv->record.len > 0 ? kv->record.len : index_kv_size(kv);

    return len + pb_len_size(RANGE_KVS, len);
}

void range_put_tail(struct buf *out, bool more, int64_t count)
{
    encode_u64(out, RANGE_MORE, more);
    encode_u64(out, RANGE_COUNT, (uint64_t)count);
}

/* Records what is needed to read the remainder later. Its revision is fixed, so
 * that later writes do not change the response. */
static void fix_remainder(struct query_remainder *rest,
                          const struct mvcc_range *range,
                          const struct mvcc_range_result *result,
                          uint32_t field)
{
    rest->rev = range->rev > 0 ? range->rev : result->rev;
    rest->want = range->want;
    rest->field = field;
    buf_append(&rest->end, range->end.data, range->end.len);
}

void range_end_response(const struct mvcc_range *range,
                        const struct mvcc_range_result *result, bool more,
                        struct buf *out, struct query_remainder *rest)
{
    /* All kvs are already in `out`. */
    if (rest == NULL || rest->keys == 0) {
        range_put_tail(out, more, result->count);
        return;
    }
    range_put_tail(&rest->tail, more, result->count);
    rest->len += rest->tail.len;
    fix_remainder(rest, range, result, RANGE_KVS);
}

/* ---- in key order ---- */

struct emit {
    struct buf *out;
    struct apply_header header;
    struct mvcc_range_result result;
    bool started;
    uint32_t field; /* the field number, only for range_put_records */
    struct query_remainder
        *rest; /* takes the kvs that do not fit; NULL: no limit */
};

/* Returns true if the kv is left to the remainder. Once one kv is, all later
 * ones are too, because the response must stay in key order. */
static bool leave_to_rest(struct emit *emit, const struct mvcc_kv *kv)
{
    struct query_remainder *rest = emit->rest;
    size_t size = range_kv_size(kv);

    if (rest == NULL || (rest->keys == 0 && emit->out->len + size <= rest->max))
        return false;
    if (rest->keys == 0)
        buf_append(&rest->from, kv->key.data, kv->key.len);
    rest->keys++;
    rest->len += size;
    return true;
}

/* Appends the header. Its revision is not known until the scan has begun. */
static void begin_kvs(struct emit *emit)
{
    emit->header.revision = emit->result.rev;
    apply_put_header(emit->out, &emit->header);
    emit->started = true;
}

static int visit_emit(void *arg, const struct mvcc_kv *kv)
{
    struct emit *emit = arg;

    if (!emit->started)
        begin_kvs(emit);
    if (!leave_to_rest(emit, kv))
        range_put_kv(emit->out, kv);
    return 0;
}

/* Reads the records that fit, and only measures the others. */
static int emit_range(const struct view *view, struct mvcc_range range,
                      mvcc_visit_cb visit, struct emit *emit)
{
    const struct query_remainder *rest = emit->rest;

    if (rest != NULL && range.want == MVCC_RECORDS) {
        range.want = MVCC_MEASURE;
        range.bytes =
            rest->max > emit->out->len ? rest->max - emit->out->len : 0;
    }
    return view->range(view->source, &range, visit, emit, &emit->result);
}

/* Field numbers below 16 have tags of equal size, so range_kv_size applies. */
static int visit_record(void *arg, const struct mvcc_kv *kv)
{
    struct emit *emit = arg;

    if (!leave_to_rest(emit, kv))
        encode_bytes(emit->out, emit->field, kv->record);
    return 0;
}

int range_put_records(const struct view *view, struct mvcc_range range,
                      uint32_t field, struct buf *out,
                      struct query_remainder *rest)
{
    struct emit emit = {.out = out, .field = field, .rest = rest};
    int err;

    range.want = MVCC_RECORDS;
    err = emit_range(view, range, visit_record, &emit);
    if (err == 0 && rest != NULL && rest->keys > 0)
        fix_remainder(rest, &range, &emit.result, field);
    return err;
}

static int respond_in_order(const struct view *view,
                            const Etcdserverpb__RangeRequest *req,
                            const struct mvcc_range *range, struct emit *emit)
{
    int err = emit_range(view, *range, visit_emit, emit);
    bool more;

    if (err < 0)
        return err;
    /* An empty range still needs a header. */
    if (!emit->started)
        begin_kvs(emit);
    more =
        !req->count_only && req->limit > 0 && emit->result.count > req->limit;
    range_end_response(range, &emit->result, more, emit->out, emit->rest);
    return 0;
}

/* ---- interpreting the request ---- */

bool range_has_filters(const Etcdserverpb__RangeRequest *req)
{
    return req->min_mod_revision != 0 || req->max_mod_revision != 0 ||
           req->min_create_revision != 0 || req->max_create_revision != 0;
}

bool range_in_key_order(const Etcdserverpb__RangeRequest *req)
{
    bool by_key =
        req->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY;

    /* The limit applies after the filters, so the whole range must be scanned
     * first. */
    if (range_has_filters(req))
        return false;
    /* A sort target other than the key always needs sorting. Without a sort
     * order, the kvs are sorted in ascending order. */
    return by_key &&
           req->sort_order != ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
}

static enum mvcc_want what_to_read(const Etcdserverpb__RangeRequest *req)
{
    bool by_value =
        req->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;

    if (req->count_only)
        return MVCC_COUNT;
    return req->keys_only && !by_value ? MVCC_LEASES : MVCC_RECORDS;
}

struct mvcc_range range_of(const Etcdserverpb__RangeRequest *req)
{
    return (struct mvcc_range){
        .key = codec_bytes(req->key),
        .end = codec_bytes(req->range_end),
        .rev = req->revision,
        .limit = req->limit,
        .want = what_to_read(req),
    };
}

int range_respond(const struct view *view,
                  const Etcdserverpb__RangeRequest *req,
                  struct apply_header header, struct buf *out,
                  struct query_remainder *rest)
{
    struct mvcc_range range = range_of(req);
    struct emit emit = {.out = out, .header = header, .rest = rest};
    struct arena arena = {0}; /* holds copies of the kvs for sorting */
    struct sorted_kvs kvs;
    int err;

    if (req->count_only || range_in_key_order(req))
        return respond_in_order(view, req, &range, &emit);
    kvs = (struct sorted_kvs){.arena = &arena, .req = req, .rest = rest};
    err = range_respond_sorted(view, range, &kvs, header, out);
    free(kvs.items);
    arena_close(&arena);
    return err;
}

bool range_may_retry(uint64_t *until_ns)
{
    uint64_t now_ns = clock_mono_ns();

    if (*until_ns == 0)
        *until_ns = now_ns + RANGE_RETRY_NS;
    return now_ns < *until_ns;
}

int query_range(struct mvcc_reader *reader,
                const Etcdserverpb__RangeRequest *req,
                struct apply_header header, struct buf *out)
{
    return query_range_begin(reader, req, header, out, NULL);
}

int query_range_begin(struct mvcc_reader *reader,
                      const Etcdserverpb__RangeRequest *req,
                      struct apply_header header, struct buf *out,
                      struct query_remainder *rest)
{
    struct view view = view_of_reader(reader);
    size_t before = out->len;
    uint64_t until_ns = 0;
    int err;

    for (;;) {
        err = range_respond(&view, req, header, out, rest);
        if (err == 0)
            err = query_remainder_pin(mvcc_of_reader(reader), rest);
        /* If the client asked for the current revision and a compaction
         * overtook it during the read, retry at the newer revision. */
        if (err != ERR_COMPACTED || req->revision > 0 ||
            !range_may_retry(&until_ns))
            return err;
        out->len = before;
        if (rest != NULL)
            query_remainder_reset(rest);
    }
}
