/* Declares a view, which a request reads from: either a reader at one revision
 * or the transaction being applied. Also declares the parts of requests that
 * work on both. */
#ifndef CHORAD_QUERY_VIEW_H
#define CHORAD_QUERY_VIEW_H

#include "chorad/query.h"

struct view {
    int (*range)(void *source, const struct mvcc_range *range,
                 mvcc_visit_cb visit, void *arg,
                 struct mvcc_range_result *result);
    void *source;
};

/* Returns a view in which each range sees the reader's newest revision. */
struct view view_of_reader(struct mvcc_reader *reader);

/* Returns a view of the open write transaction. */
struct view view_of_txn(struct mvcc *mvcc);

/* A reader that is fixed at one revision. */
struct view_fixed {
    struct mvcc_reader *reader;
    int64_t rev;
};
struct view view_of_fixed(struct view_fixed *fixed);

/* Appends a RangeResponse's content. `rest` is NULL, or as for query_range_begin. */
int range_respond(const struct view *view,
                  const Etcdserverpb__RangeRequest *req,
                  struct apply_header header, struct buf *out,
                  struct query_remainder *rest);

/* Appends the records of a range as elements of `field`. `rest` is as above. */
int range_put_records(const struct view *view, struct mvcc_range range,
                      uint32_t field, struct buf *out,
                      struct query_remainder *rest);

/* Pins the oldest revision of a complete chain. Does nothing if `rest` is NULL or empty.
 * ERR_COMPACTED: it is pruned already. */
int query_remainder_pin(struct mvcc *mvcc, struct query_remainder *rest);

/* Returns whether to retry a read of the current revision that a compaction has
 * overtaken. Retries end after 5 s. *until_ns must be 0 on the first call. */
bool range_may_retry(uint64_t *until_ns);

/* Returns -1, 0 or 1 if `a` is below, equal to or above `b`. */
static inline int order_i64(int64_t a, int64_t b)
{
    return a < b ? -1 : a > b;
}

/* Copies the key's record at `rev` (0: the current revision) to the arena.
 * ERR_NOTFOUND. */
int view_get(const struct view *view, struct bytes key, int64_t rev,
             struct arena *arena, struct bytes *record);

#endif
