/* Declares what the range files share. */
#ifndef CHORAD_QUERY_INTERNAL_H
#define CHORAD_QUERY_INTERNAL_H

#include "view.h"

/* ---- range.c ---- */

/* The field number of RangeResponse.kvs. */
#define RANGE_KVS 2

/* Append one element of kvs. range_put_kv uses the record if there is one;
 * range_put_bare uses the other fields, without a value. */
void range_put_kv(struct buf *out, const struct mvcc_kv *kv);
void range_put_bare(struct buf *out, const struct mvcc_kv *kv);
/* Returns the number of bytes that range_put_kv appends. */
size_t range_kv_size(const struct mvcc_kv *kv);

/* Appends the fields that follow the kvs. */
void range_put_tail(struct buf *out, bool more, int64_t count);
/* Appends those fields to `out`. If `rest` has kvs, appends them there instead and
 * completes the remainder. */
void range_end_response(const struct mvcc_range *range,
                        const struct mvcc_range_result *result, bool more,
                        struct buf *out, struct query_remainder *rest);

/* Translates the request into an mvcc range. */
struct mvcc_range range_of(const Etcdserverpb__RangeRequest *req);
bool range_has_filters(const Etcdserverpb__RangeRequest *req);
/* Returns whether the kvs can be encoded as they are read, without sorting or
 * filters. */
bool range_in_key_order(const Etcdserverpb__RangeRequest *req);

/* ---- range_slices.c ---- */

/* Adds a kv to a remainder that is not in key order. */
void query_remainder_add(struct query_remainder *rest,
                         const struct mvcc_kv *kv);

/* ---- range_sorted.c ---- */

struct sorted_kv {
    struct mvcc_kv kv;
    struct bytes value;
    size_t position; /* in key order: decides ties */
    bool tied;       /* range_by_value.c: equal to the previous item so far */
};

/* Keys to sort as the request specifies. The caller frees `items`; their bytes are in
 * the arena. */
struct sorted_kvs {
    struct arena *arena;
    const Etcdserverpb__RangeRequest *req;
    struct sorted_kv *items;
    size_t len;
    size_t cap;
    struct query_remainder *rest; /* as for query_range_begin, or NULL */
    size_t seen; /* keys that passed the filters, whether kept or not */
};

/* An mvcc_visit_cb for struct sorted_kvs: adds the kv if it passes the filters. */
int sorted_kvs_add(void *arg, const struct mvcc_kv *kv);
void sorted_kvs_sort(struct sorted_kv *items, size_t n,
                     const Etcdserverpb__RangeRequest *req);
/* Sorts the kvs and appends the first `n`. */
void sorted_kvs_put(struct sorted_kvs *kvs, size_t n, struct buf *out);

/* As range_respond, for a sorted or filtered range. `range` comes from range_of. */
int range_respond_sorted(const struct view *view, struct mvcc_range range,
                         struct sorted_kvs *kvs, struct apply_header header,
                         struct buf *out);

/* ---- range_by_value.c ---- */

/* Sorts kvs that have no records by their values at `rev`, and sets their leases.
 * `value` is not valid afterwards. Errors as for the view. */
int sorted_kvs_sort_by_value(struct sorted_kvs *kvs, const struct view *view,
                             int64_t rev);

#endif
