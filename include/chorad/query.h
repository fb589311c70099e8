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

/* The fields of a ResponseHeader. Zero fields are omitted, as in proto3. */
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

/* The remainder of a long response, which is not encoded yet: kvs at one revision, and
 * the bytes that follow them. A transaction has a chain of these, one per long range.
 * Initialize it to zero except for `max`; query_remainder_close frees it. */
struct query_remainder {
    size_t max; /* bytes to encode immediately; set by the caller */
    size_t len; /* bytes left, including those of the chain */
    struct query_remainder *next;
    struct buf
        order; /* if not in key order: each key after its uint32_t length */
    size_t order_at;
    struct buf from; /* the key at which reading resumes */
    struct buf end;  /* of the range */
    struct buf tail; /* the encoded fields that follow the kvs */
    int64_t rev;
    uint32_t changes; /* as in struct mvcc_range */
    uint32_t field;   /* the kvs' field number */
    int64_t keys;     /* kvs left, including a partly encoded one */
    size_t skip;      /* bytes of that kv that are already encoded */
    enum mvcc_want want;
    struct mvcc_pin *pin; /* for the whole chain; only in its first remainder */
};

/* As query_range, but only measures the kvs that do not fit into rest->max bytes, and
 * leaves them in `rest`, which pins its revision. A keys_only range that is sorted by
 * value is always encoded completely. */
int query_range_begin(struct mvcc_reader *reader,
                      const Etcdserverpb__RangeRequest *req,
                      struct apply_header header, struct buf *out,
                      struct query_remainder *rest);
/* Appends up to about `max` bytes of the remainder, and subtracts them from rest->len.
 * ERR_COMPACTED: a compaction has overtaken its pin; ERR_CORRUPT. */
int query_range_continue(struct mvcc_reader *reader,
                         struct query_remainder *rest, size_t max,
                         struct buf *out);
/* Returns whether sorting or filtering the range may collect all its keys in
 * memory. */
bool query_range_collects(const Etcdserverpb__RangeRequest *req);
/* Returns the bytes of memory that the remainder holds. */
size_t query_remainder_bytes(const struct query_remainder *rest);
void query_remainder_close(struct query_remainder *rest);
/* Restores the remainder's initial state, keeping `max`. */
void query_remainder_reset(struct query_remainder *rest);

/* The arguments and results of query_range_chunk.
 *
 *   rev          in: the revision to read, 0 for the current one; out: the one read
 *   limit        in: the maximum number of keys
 *   is_last      in: no further chunk will be requested
 *   current_rev  out: the current revision
 *   sent         out: the number of keys appended
 *   count        out: the keys in the range from `from` on; unless `is_last` is set,
 *                any number above `sent` if more keys follow
 *   last_key     out: the next chunk begins after this key; in the arena */
struct query_chunk {
    int64_t rev;
    int64_t current_rev;
    int64_t limit;
    bool is_last;
    int64_t sent;
    int64_t count;
    struct bytes last_key;
};
/* Appends one chunk of a streamed range: the keys from `from` on, as the kvs of a
 * RangeResponse without a header. A requested sort order applies within the chunk. */
int query_range_chunk(struct mvcc_reader *reader,
                      const Etcdserverpb__RangeRequest *req, struct bytes from,
                      struct arena *arena, struct query_chunk *chunk,
                      struct buf *out);

#endif
