/* Writes a batch of queued operations in one LMDB transaction. */
#include "internal.h"

#include "chorad/base/be.h"
#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/units.h"
#include <errno.h>

/* A transaction ends at the first mark that reaches one of these limits. They
 * bound memory: LMDB keeps the page buffers of its largest transaction until
 * the file is closed. */
#define BATCH_OPS 10000
#define BATCH_BYTES (16 << 20)

struct batch {
    const struct store_env *env;
    MDB_txn *txn;
    MDB_cursor *cursors[STORE_BUCKETS]; /* closed by the transaction's end */
};

/* Each bucket's cursor is opened once and reused for the whole batch. */
static int batch_cursor(struct batch *b, enum store_bucket bucket,
                        MDB_cursor **out)
{
    int err = 0;

    if (b->cursors[bucket] == NULL)
        err = mdb_cursor_open(b->txn, b->env->dbi[bucket], &b->cursors[bucket]);
    *out = b->cursors[bucket];
    return err;
}

/* While the background page check (check.c) runs, verifies the leaf of a key
 * that cannot be appended. Startup has verified only the last leaf. */
static int inspect_leaf(const struct batch *b, struct bytes key)
{
    struct store_direct *direct;
    struct bytes data;
    int err;

    if (!atomic_load(&b->env->unchecked))
        return 0;
    err = store_direct_open(b->env, b->txn, &direct);
    if (err == 0) {
        err = store_early_get(direct, key, &data);
        store_direct_close(direct);
    }
    return err == ERR_CORRUPT ? MDB_CORRUPTED : 0;
}

static int batch_put(struct batch *b, enum store_bucket bucket,
                     struct bytes key, uint8_t *value, size_t value_len)
{
    MDB_val k = {key.len, (void *)key.data};
    MDB_val v = {value_len + STORE_CRC_LEN, value};
    MDB_cursor *cursor;
    int err = batch_cursor(b, bucket, &cursor);

    if (err != 0)
        return err;
    le_put_u32(value + value_len,
               store_record_crc(bucket, key, bytes_of(value, value_len)));
    /* Revisions arrive in order. MDB_APPEND needs no search and fills the
     * pages. */
    if (bucket == STORE_KEY) {
        err = mdb_cursor_put(cursor, &k, &v, MDB_APPEND);
        if (err != MDB_KEYEXIST)
            return err;
        err = inspect_leaf(b, key);
        if (err != 0)
            return err;
    }
    return mdb_cursor_put(cursor, &k, &v, 0);
}

static int batch_delete(struct batch *b, enum store_bucket bucket,
                        struct bytes key)
{
    MDB_val k = {key.len, (void *)key.data};
    MDB_cursor *cursor;
    int err = batch_cursor(b, bucket, &cursor);

    if (err == 0)
        err = mdb_cursor_get(cursor, &k, NULL, MDB_SET);
    if (err == MDB_NOTFOUND)
        return 0;
    if (err == 0)
        err = mdb_cursor_del(cursor, 0);
    return err;
}

static int apply_op(struct batch *b, struct op *op)
{
    struct bytes key = bytes_of(op->data, op->key_len);

    if (op->kind == OP_DELETE)
        return batch_delete(b, op->bucket, key);
    return batch_put(b, op->bucket, key, op->data + op->key_len, op->value_len);
}

static int put_batch_number(struct batch *b, const char *name, uint64_t n)
{
    uint8_t value[8 + STORE_CRC_LEN];

    be_put_u64(value, n);
    return batch_put(b, STORE_META, bytes_of(name, strlen(name)), value, 8);
}

static int run_operations(struct batch *b, const struct ops_count *from,
                          const struct batch_end *end, struct ops_place *place,
                          struct op_mark *mark)
{
    int err = 0;

    while (place->block != end->place.block || place->at != end->place.at) {
        struct op *op = store_ops_next(place);

        if (op->kind != OP_MARK) {
            err = apply_op(b, op);
            if (err != 0)
                return err;
            continue;
        }
        /* A transaction ends only at a mark, so the file never holds a part of
         * a Raft entry's changes. */
        *mark = *(struct op_mark *)(void *)op;
        if (mark->count.seq - from->seq >= BATCH_OPS ||
            mark->count.bytes - from->bytes >= BATCH_BYTES ||
            mark->count.bytes >= end->bytes)
            break;
    }
    /* The consistent index is committed with the changes that it covers, so
     * that a restart neither repeats nor skips an entry. */
    err = put_batch_number(b, "consistent_index", mark->index);
    if (err == 0)
        err = put_batch_number(b, "term", mark->term);
    return err;
}

int store_batch_run(struct store *store, const struct batch_end *end,
                    struct ops_place *place, struct op_mark *mark,
                    struct errmsg *msg)
{
    struct batch b = {.env = store->env};
    int err = mdb_txn_begin(b.env->mdb, NULL, 0, &b.txn);

    if (err != 0)
        return store_err(msg, err, "begin a transaction");
    err = run_operations(&b, &store->flushed, end, place, mark);
    if (err != 0) {
        mdb_txn_abort(b.txn);
        return store_err(msg, err, "write to the store");
    }
    return store_commit(store, b.txn, mark->count.pages, msg);
}

int store_commit(struct store *store, MDB_txn *txn, uint64_t flushed_pages,
                 struct errmsg *msg)
{
    uint64_t occupied;
    uint64_t file;
    uint64_t start;
    double took;
    bool higher;
    int err = store_env_occupied(store->env, txn, &occupied);

    /* No other thread changes high_water during a write transaction, so reading
     * it needs no lock. The new value is stored in the transaction that raises
     * it, so that the quota applies to the same size after a restart. */
    higher = err == 0 && occupied > store->high_water;
    if (higher)
        err = store_env_put_high_water(store->env, txn, occupied);
    if (err != 0) {
        mdb_txn_abort(txn);
        return store_err(msg, err, "write to the store");
    }
    /* Time only the commit, which writes and syncs the pages. */
    start = clock_mono_ns();
    err = mdb_txn_commit(txn);
    if (err == EIO && store_env_disk_full(store->env))
        err = ENOSPC;
    if (err != 0)
        return store_err(msg, err, "commit to the store");
    took = (double)(clock_mono_ns() - start) / NS_PER_S;
    metric_observe(store->metrics.commit, took);
    metric_observe(store->metrics.commit_write, took);
    file = store_env_file_size(store->env);
    atomic_store(&store->disk_free_bytes, file_free_bytes(store->lock_fd));
    /* Replace the batch's estimated size with the measured one in a single
     * step. store_size would otherwise count the batch twice or not at all. */
    pthread_mutex_lock(&store->size_lock);
    store->occupied = occupied;
    if (higher)
        store->high_water = occupied;
    store->file = file;
    store->flushed_pages = flushed_pages;
    pthread_mutex_unlock(&store->size_lock);
    return 0;
}
