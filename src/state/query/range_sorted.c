/* Serves ranges that are filtered, or sorted in an order other than ascending
 * by key. Except for some limits (see sorted_limit and wants_few), all their
 * keys are collected first. If the response cannot be streamed, the needed
 * records are collected too. */
#include "internal.h"

#include "chorad/base/fiber.h"
#include "encode.h"
#include <stdlib.h>
#include <string.h>

static bool is_filtered_out(const Etcdserverpb__RangeRequest *req,
                            const struct mvcc_kv *kv)
{
    return (req->max_mod_revision != 0 &&
            kv->mod_rev > req->max_mod_revision) ||
           (req->min_mod_revision != 0 &&
            kv->mod_rev < req->min_mod_revision) ||
           (req->max_create_revision != 0 &&
            kv->create_rev > req->max_create_revision) ||
           (req->min_create_revision != 0 &&
            kv->create_rev < req->min_create_revision);
}

int sorted_kvs_add(void *arg, const struct mvcc_kv *kv)
{
    struct sorted_kvs *kvs = arg;
    struct mvcc_fields fields;
    struct sorted_kv *item;

    if (is_filtered_out(kvs->req, kv))
        return 0;
    kvs->items =
        mem_grow(kvs->items, &kvs->cap, kvs->len + 1, sizeof(*kvs->items));
    /* Copy the key and the record, which are valid only during this call. */
    item = &kvs->items[kvs->len];
    *item = (struct sorted_kv){.kv = *kv, .position = kvs->seen++};
    kvs->len++;
    item->kv.key =
        bytes_of(arena_dup(kvs->arena, kv->key.data, kv->key.len), kv->key.len);
    if (kv->record.data == NULL)
        return 0;
    item->kv.record = bytes_of(
        arena_dup(kvs->arena, kv->record.data, kv->record.len), kv->record.len);
    if (mvcc_decode(item->kv.record, &fields) < 0)
        return ERR_CORRUPT;
    item->value = fields.value;
    item->kv.lease = fields.lease;
    return 0;
}

/* Ties are ordered by ascending key. etcd's sort is not stable, so it leaves
 * their order unspecified. */
static int compare_sorted(const void *pa, const void *pb, void *arg)
{
    const Etcdserverpb__RangeRequest *req = arg;
    const struct sorted_kv *a = pa;
    const struct sorted_kv *b = pb;
    int c = 0;

    switch (req->sort_target) {
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VERSION:
        c = order_i64(a->kv.version, b->kv.version);
        break;
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE:
        c = order_i64(a->kv.create_rev, b->kv.create_rev);
        break;
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__MOD:
        c = order_i64(a->kv.mod_rev, b->kv.mod_rev);
        break;
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE:
        c = bytes_cmp(a->value, b->value);
        break;
    default:
        c = order_i64((int64_t)a->position, (int64_t)b->position);
        break;
    }
    if (req->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND)
        c = -c;
    return c != 0 ? c : order_i64((int64_t)a->position, (int64_t)b->position);
}

/* Must not be called from an mvcc visitor, because a suspended fiber must not
 * keep a read transaction of the store open. */
static int compare_and_yield(const void *a, const void *b, void *arg)
{
    fiber_spend(1);
    return compare_sorted(a, b, arg);
}

void sorted_kvs_sort(struct sorted_kv *items, size_t n,
                     const Etcdserverpb__RangeRequest *req)
{
    if (n > 1)
        qsort_r(items, n, sizeof(*items), compare_and_yield, (void *)req);
}

void sorted_kvs_put(struct sorted_kvs *kvs, size_t n, struct buf *out)
{
    sorted_kvs_sort(kvs->items, kvs->len, kvs->req);
    for (size_t i = 0; i < n; i++) {
        const struct sorted_kv *item = &kvs->items[i];

        /* The record may have been read only to sort by its value. */
        if (kvs->req->keys_only)
            range_put_bare(out, &item->kv);
        else
            range_put_kv(out, &item->kv);
    }
}

/* Returns how many keys to read, in key order, before sorting; 0 means all.
 * With a sort target but no sort order or filter, etcd truncates the range to
 * limit + 1 keys before it sorts. */
static int64_t sorted_limit(const Etcdserverpb__RangeRequest *req)
{
    bool ordered =
        req->sort_order != ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__NONE;

    if (ordered || range_has_filters(req) || req->limit <= 0)
        return 0;
    return req->limit < INT64_MAX ? req->limit + 1 : req->limit;
}

/* ---- ranges with a small limit ---- */

/* The largest limit for which add_to_few is used. Each key is compared with up
 * to this many others. */
#define FEW 64

/* etcd's lock clients ask for just the first of all waiting keys. With such a
 * small limit, the keys are selected from the index, and only their records are
 * read. */
static bool wants_few(const Etcdserverpb__RangeRequest *req)
{
    return req->limit > 0 && req->limit <= FEW &&
           req->sort_target != ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
}

bool query_range_collects(const Etcdserverpb__RangeRequest *req)
{
    return !req->count_only && !range_in_key_order(req) && !wants_few(req);
}

/* As sorted_kvs_add, but keeps the items sorted, and keeps only the first
 * `limit` of them. */
static int add_to_few(void *arg, const struct mvcc_kv *kv)
{
    struct sorted_kvs *kvs = arg;
    struct sorted_kv item = {.kv = *kv, .position = kvs->seen};
    size_t at = kvs->len;

    if (is_filtered_out(kvs->req, kv))
        return 0;
    kvs->seen++;
    while (at > 0 &&
           compare_sorted(&item, &kvs->items[at - 1], (void *)kvs->req) < 0)
        at--;
    if (at == (size_t)kvs->req->limit)
        return 0;
    item.kv.key =
        bytes_of(arena_dup(kvs->arena, kv->key.data, kv->key.len), kv->key.len);
    if (kvs->len < (size_t)kvs->req->limit)
        kvs->len++;
    memmove(&kvs->items[at + 1], &kvs->items[at],
            (kvs->len - 1 - at) * sizeof(*kvs->items));
    kvs->items[at] = item;
    return 0;
}

/* ---- records that are read after sorting ---- */

static int visit_sorted_record(void *out, const struct mvcc_kv *kv)
{
    range_put_kv(out, kv);
    return 0;
}

/* Sorts the kvs, appends as many of the first `n` as fit, and leaves the others
 * to the remainder. */
static int put_measured(const struct view *view, struct sorted_kvs *kvs,
                        size_t n, struct mvcc_range one, struct buf *out)
{
    struct query_remainder *rest = kvs->rest;
    struct mvcc_range_result result;
    bool by_value = kvs->req->sort_target ==
                    ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
    int err = 0;

    if (by_value)
        err = sorted_kvs_sort_by_value(kvs, view, one.rev);
    else
        sorted_kvs_sort(kvs->items, kvs->len, kvs->req);
    for (size_t i = 0; i < n && err == 0; i++) {
        const struct mvcc_kv *kv = &kvs->items[i].kv;

        one.key = kv->key;
        /* A keys_only range that is sorted by value cannot use the remainder,
         * which would encode whole records, including their values. */
        if (by_value && kvs->req->keys_only)
            range_put_bare(out, kv);
        else if (rest != NULL &&
                 (rest->keys > 0 || out->len + range_kv_size(kv) > rest->max))
            query_remainder_add(rest, kv);
        else if (one.want == MVCC_LEASES)
            range_put_kv(out, kv);
        else
            err = view->range(view->source, &one, visit_sorted_record, out,
                              &result);
    }
    return err;
}

int range_respond_sorted(const struct view *view, struct mvcc_range range,
                         struct sorted_kvs *kvs, struct apply_header header,
                         struct buf *out)
{
    const Etcdserverpb__RangeRequest *req = kvs->req;
    bool measured = kvs->rest != NULL || wants_few(req);
    struct mvcc_range asked = range;
    struct mvcc_range_result result;
    size_t n;
    bool more;
    int err;

    asked.limit = sorted_limit(req);
    if (measured && range.want == MVCC_RECORDS)
        asked.want = MVCC_MEASURE;
    if (wants_few(req))
        kvs->items = mem_alloc(FEW * sizeof(*kvs->items));
    err =
        view->range(view->source, &asked,
                    wants_few(req) ? add_to_few : sorted_kvs_add, kvs, &result);
    if (err < 0)
        return err;
    more = req->limit > 0 && (uint64_t)req->limit < kvs->seen;
    n = more ? (size_t)req->limit : kvs->len;
    header.revision = result.rev;
    apply_put_header(out, &header);
    if (measured) {
        struct mvcc_range one = {.rev = range.rev > 0 ? range.rev : result.rev,
                                 .want = range.want};

        err = put_measured(view, kvs, n, one, out);
    } else {
        sorted_kvs_put(kvs, n, out);
    }
    range_end_response(&range, &result, more, out, kvs->rest);
    return err;
}
