/* Reports how many bytes the records of a range of keys take, from the index alone. */
#include "internal.h"

/* The limits of one chunk, during which the event loop may wait for the lock. */
#define USAGE_CHUNK_KEYS 256
#define USAGE_CHUNK_BYTES 1048576

/* Keys that are copied for use after the lock is released. */
struct usage_chunk {
    struct buf keys;
    size_t ends[USAGE_CHUNK_KEYS];
    struct mvcc_usage usages[USAGE_CHUNK_KEYS];
    size_t n;
};

static struct bytes index_end(struct bytes end)
{
    struct bytes bound;

    return range_bounds(end, &bound) ? bound : bytes_of(NULL, 0);
}

struct mvcc_usage mvcc_usage_if_large(struct mvcc *mvcc, struct bytes key,
                                      struct bytes end, uint64_t min_bytes)
{
    struct mvcc_usage usage;

    pthread_rwlock_rdlock(&mvcc->lock);
    usage = index_usage(&mvcc->index, key, index_end(end), min_bytes);
    pthread_rwlock_unlock(&mvcc->lock);
    return usage;
}

struct mvcc_usage mvcc_usage(struct mvcc *mvcc, struct bytes key,
                             struct bytes end)
{
    return mvcc_usage_if_large(mvcc, key, end, 0);
}

bool mvcc_key_at_bytes(struct mvcc *mvcc, struct bytes from, uint64_t bytes,
                       struct buf *key)
{
    bool found;

    pthread_rwlock_rdlock(&mvcc->lock);
    found = index_key_at_bytes(&mvcc->index, from, bytes, key);
    pthread_rwlock_unlock(&mvcc->lock);
    return found;
}

uint64_t mvcc_added_bytes(const struct mvcc *mvcc)
{
    return atomic_load(&mvcc->counters.added_bytes);
}

static struct mvcc_usage usage_at(const struct item *item, size_t key_len,
                                  int64_t rev)
{
    struct mvcc_usage now = item_usage(item, key_len);
    struct item_rev then;

    if (rev <= 0)
        return now;
    if (!item_live_at(item, rev, &then))
        return (struct mvcc_usage){.history_bytes = mvcc_usage_bytes(now)};
    return (struct mvcc_usage){1, then.bytes,
                               mvcc_usage_bytes(now) - then.bytes};
}

static void copy_usage_chunk(struct index_cursor *cursor, int64_t rev,
                             struct usage_chunk *chunk)
{
    const struct item *item;

    chunk->keys.len = 0;
    chunk->n = 0;
    while (chunk->n < USAGE_CHUNK_KEYS && chunk->keys.len < USAGE_CHUNK_BYTES &&
           (item = index_next(cursor)) != NULL) {
        size_t start = chunk->keys.len;

        index_key(cursor, &chunk->keys);
        chunk->usages[chunk->n] = usage_at(item, chunk->keys.len - start, rev);
        chunk->ends[chunk->n++] = chunk->keys.len;
    }
}

int mvcc_visit_usage(struct mvcc_reader *reader, const struct mvcc_range *range,
                     mvcc_usage_cb visit, void *arg)
{
    struct mvcc *mvcc = reader->mvcc;
    struct usage_chunk chunk = {0};
    struct bytes key = range->key;
    bool after = false;
    int err = 0;

    /* A restored snapshot may have the empty key, which needs a pointer too. */
    buf_reserve(&chunk.keys, 1);
    do {
        struct index_cursor cursor;
        size_t start = 0;

        /* `key` points into the chunk, which the seek does not change yet. */
        pthread_rwlock_rdlock(&mvcc->lock);
        index_seek(&mvcc->index, key, after, index_end(range->end), &cursor);
        copy_usage_chunk(&cursor, range->rev, &chunk);
        pthread_rwlock_unlock(&mvcc->lock);
        for (size_t i = 0; i < chunk.n && err == 0; i++) {
            key = bytes_of(chunk.keys.data + start, chunk.ends[i] - start);
            start = chunk.ends[i];
            err = visit(arg, key, chunk.usages[i]);
        }
        after = true;
    } while (err == 0 && chunk.n > 0);
    buf_close(&chunk.keys);
    return err;
}
