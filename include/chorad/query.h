/* Builds the responses to range requests. Stored records are encoded KeyValue messages,
 * so they are copied into a response without being decoded. */
#ifndef CHORAD_QUERY_H
#define CHORAD_QUERY_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include "chorad/mvcc.h"
#include "chorad/request.h"
#include "rpc.pb-c.h"
#include <stdbool.h>
#include <stdint.h>

/* What goes into a ResponseHeader; zero fields are left out, as proto3 has
 * it. */
struct apply_header {
    uint64_t cluster_id;
    uint64_t member_id;
    int64_t revision;
    uint64_t raft_term;
};

/* Appends the header as field 1 of a response. */
void apply_put_header(struct buf *out, const struct apply_header *header);

/* ---- reading: any thread, with its own reader ---- */

/* Appends an encoded RangeResponse. header.revision is filled in. */
int query_range(struct mvcc_reader *reader,
                const Etcdserverpb__RangeRequest *req,
                struct apply_header header, struct buf *out);

/* The part of a long response that is not encoded yet: kvs at one revision, and the
 * bytes that follow them. A transaction has one for each long range, in a chain. Zeroed
 * except for `max` at first; query_remainder_close frees it. */
struct query_remainder {
    size_t max; /* bytes that are made at first: the caller's choice */
    size_t len; /* bytes that are left, those of the chain included */
    struct query_remainder *next;
    struct buf
        order; /* if not in key order: each key after its uint32_t length */
    size_t order_at;
    struct buf from; /* where the next kv is looked for */
    struct buf end;  /* of the range */
    struct buf tail; /* the fields behind the kvs, encoded */
    int64_t rev;
    int64_t keys; /* kvs left, the one under way included */
    size_t skip;  /* bytes of that one that have been made */
    enum mvcc_want want;
};

/* As query_range; but the kvs that don't fit into
 * rest->max bytes are measured only, and left to the rest. When sorted by value,
 * everything is made, and rest->len stays 0. */
int query_range_begin(struct mvcc_reader *reader,
                      const Etcdserverpb__RangeRequest *req,
                      struct apply_header header, struct buf *out,
                      struct query_remainder *rest);
/* Appends the next bytes, about `max` of them or fewer; rest->len falls by as
 * many. ERR_COMPACTED: its revision is gone; ERR_CORRUPT. */
int query_range_continue(struct mvcc_reader *reader,
                         struct query_remainder *rest, size_t max,
                         struct buf *out);
/* The range is sorted or filtered in a way that collects all its keys in memory. */
bool query_range_collects(const Etcdserverpb__RangeRequest *req);
/* The memory that the rest holds. */
size_t query_remainder_bytes(const struct query_remainder *rest);
void query_remainder_close(struct query_remainder *rest);

/* The keys from `req` on, at most `limit`, as the kvs of a RangeResponse
 * without header: a piece of a stream. *rev: in the revision to read at (0: the
 * current one), out the one read at; *sent: how many keys; *count: how many the
 * range has at that revision, or, where others follow, any number above `sent`.
 * *last_key: behind which the next piece begins, in
 * the arena. With is_last none will be asked for. Where the request says what
 * to sort by, the piece is sorted. */
struct query_chunk {
    int64_t rev;
    int64_t current_rev;
    int64_t limit;
    bool is_last;
    int64_t sent;
    int64_t count;
    struct bytes last_key;
};
int query_range_chunk(struct mvcc_reader *reader,
                      const Etcdserverpb__RangeRequest *req, struct bytes from,
                      struct arena *arena, struct query_chunk *chunk,
                      struct buf *out);

#endif
