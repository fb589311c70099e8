/* Declares what the range files share. */
#ifndef CHORAD_QUERY_RANGE_H
#define CHORAD_QUERY_RANGE_H

#include "view.h"

/* ---- range.c ---- */

/* RangeResponse's field of the keys. */
#define RANGE_KVS 2

/* Append a key as one of the kvs: with its record, or with what the index knows
 * of it and the lease. */
void range_put_kv(struct buf *out, const struct mvcc_kv *kv);
void range_put_bare(struct buf *out, const struct mvcc_kv *kv, int64_t lease);
/* How much range_put_kv appends. */
size_t range_kv_size(const struct mvcc_kv *kv);

/* The fields behind the kvs. */
void range_put_tail(struct buf *out, bool more, int64_t count);
/* Appends those fields to `out`, or to the rest if that has kvs, and completes it. */
void range_end_response(const struct mvcc_range *range,
                        const struct mvcc_range_result *result, bool more,
                        struct buf *out, struct query_remainder *rest);

/* What the request wants of mvcc. */
struct mvcc_range range_of(const Etcdserverpb__RangeRequest *req);
bool range_has_filters(const Etcdserverpb__RangeRequest *req);
/* The kvs can be answered as they come. */
bool range_in_key_order(const Etcdserverpb__RangeRequest *req);

/* ---- range_slices.c ---- */

/* As it was before query_range_begin. */
void query_remainder_reset(struct query_remainder *rest);
/* Adds a kv to a rest that is not in key order. */
void query_remainder_add(struct query_remainder *rest,
                         const struct mvcc_kv *kv);

/* ---- range_sorted.c ---- */

struct sorted_kv {
    struct mvcc_kv kv;
    struct bytes value;
    int64_t lease;
    size_t position; /* in key order: decides ties */
    bool tied;       /* range_by_value.c: equal to the previous item so far */
};

/* Keys that are to be sorted as the request says. The array is the caller's to
 * free, what it points to lies in the arena. */
struct sorted_kvs {
    struct arena *arena;
    const Etcdserverpb__RangeRequest *req;
    struct sorted_kv *items;
    size_t len;
    size_t cap;
    struct query_remainder *rest; /* as for query_range_begin, or NULL */
    size_t seen; /* that no filter left out, kept here or not */
};

/* An mvcc_visit_cb on struct sorted_kvs: adds what no filter leaves out. */
int sorted_kvs_add(void *arg, const struct mvcc_kv *kv);
void sorted_kvs_sort(struct sorted_kv *items, size_t n,
                     const Etcdserverpb__RangeRequest *req);
/* Sorts them and appends the first `n`. */
void sorted_kvs_put(struct sorted_kvs *kvs, size_t n, struct buf *out);

/* As range_respond. `range` is what range_of gave. */
int range_respond_sorted(const struct view *view, struct mvcc_range range,
                         struct sorted_kvs *kvs, struct apply_header header,
                         struct buf *out);

/* ---- range_by_value.c ---- */

/* Sorts kvs that have no records by their values at `rev`, and sets their leases.
 * `value` is not valid afterwards. Errors as for the view. */
int sorted_kvs_sort_by_value(struct sorted_kvs *kvs, const struct view *view,
                             int64_t rev);

#endif
