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

/* A reader as it is: each range sees the newest revision. */
struct view view_of_reader(struct mvcc_reader *reader);

/* The transaction in progress. */
struct view view_of_txn(struct mvcc *mvcc);

/* What only the answer to a write needs of the transaction in progress: a range
 * beyond the budget ends with ERR_TOOBIG, and so do all behind it. Everything
 * else waits for the loop meanwhile, on each member and again after a restart;
 * so where nobody waits for the answer nothing is read. */
struct view_response {
    struct mvcc *mvcc;
    struct mvcc_budget budget;
};
struct view_response view_response_new(struct mvcc *mvcc, bool wanted);
bool view_response_spent(const struct view_response *response);
struct view view_of_response(struct view_response *response);

/* A reader held at one revision. */
struct view_pinned {
    struct mvcc_reader *reader;
    int64_t rev;
};
struct view view_of_pinned(struct view_pinned *pinned);

/* Appends a RangeResponse's content. `rest` is NULL, or as for query_range_begin. */
int range_respond(const struct view *view,
                  const Etcdserverpb__RangeRequest *req,
                  struct apply_header header, struct buf *out,
                  struct query_remainder *rest);

/* A read of the current revision was passed by a compaction: it may begin anew, at
 * a newer one, but not for ever. *until_ns: 0 at first. */
bool range_may_begin_anew(uint64_t *until_ns);

/* Below, at or above 0, as `a` is below, equal to or above `b`. */
static inline int order_i64(int64_t a, int64_t b)
{
    return a < b ? -1 : a > b;
}

/* The one record of a key at a revision, 0 for the current one, copied to the
 * arena; ERR_NOTFOUND. */
int view_get(const struct view *view, struct bytes key, int64_t rev,
             struct arena *arena, struct bytes *record);

#endif
