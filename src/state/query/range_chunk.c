/* Encodes the chunks of a streamed range. */
#include "internal.h"

#include <stdlib.h>

struct chunk_emit {
    struct buf *out;
    struct arena *arena;
    struct query_chunk *chunk;
};

static int visit_chunk(void *arg, const struct mvcc_kv *kv)
{
    struct chunk_emit *emit = arg;

    range_put_kv(emit->out, kv);
    emit->chunk->sent++;
    /* The next chunk begins after this key. */
    if (emit->chunk->sent == emit->chunk->limit)
        emit->chunk->last_key = bytes_of(
            arena_dup(emit->arena, kv->key.data, kv->key.len), kv->key.len);
    return 0;
}

/* Sorts each chunk separately. A range that fits into one chunk is ordered as
 * by query_range, and a longer range omits no key. */
static int put_sorted_chunk(struct mvcc_reader *reader,
                            const Etcdserverpb__RangeRequest *req,
                            struct mvcc_range range, struct chunk_emit *emit,
                            struct mvcc_range_result *result)
{
    struct sorted_kvs kvs = {.arena = emit->arena, .req = req};
    struct query_chunk *chunk = emit->chunk;
    size_t limit = (size_t)chunk->limit;
    int err;

    /* The last chunk sorts one key more than the limit; see sorted_limit in
     * range_sorted.c. */
    if (chunk->is_last && range.limit < INT64_MAX)
        range.limit++;
    err = mvcc_range(reader, &range, sorted_kvs_add, &kvs, result);
    if (err == 0) {
        /* Take the last key in key order now, before sorting moves it. */
        if (kvs.len >= limit)
            chunk->last_key = kvs.items[limit - 1].kv.key;
        else
            limit = kvs.len;
        sorted_kvs_put(&kvs, limit, emit->out);
        chunk->sent = (int64_t)limit;
    }
    free(kvs.items);
    return err;
}

int query_range_chunk(struct mvcc_reader *reader,
                      const Etcdserverpb__RangeRequest *req, struct bytes from,
                      struct arena *arena, struct query_chunk *chunk,
                      struct buf *out)
{
    struct mvcc_range range = range_of(req);
    struct chunk_emit emit = {out, arena, chunk};
    struct mvcc_range_result result;
    int err;

    range.key = from;
    range.rev = chunk->rev;
    range.limit = chunk->limit;
    /* Only the last chunk reports the count, so the others stop counting after
     * one key more than the limit. A full count can be slow: at a past
     * revision, it may have to scan every key. */
    if (!chunk->is_last && !req->count_only)
        range.enough = chunk->limit + 1;
    chunk->sent = 0;
    err = req->count_only || range_in_key_order(req)
              ? mvcc_range(reader, &range, visit_chunk, &emit, &result)
              : put_sorted_chunk(reader, req, range, &emit, &result);
    if (err < 0)
        return err;
    chunk->current_rev = result.rev;
    /* All later chunks are read at the first chunk's revision. */
    if (chunk->rev <= 0)
        chunk->rev = result.rev;
    chunk->count = result.count;
    return 0;
}
