/* Bulk-loads a new store file from sorted records. */
#include "internal.h"

#include "chorad/base/be.h"
#include "chorad/base/check.h"
#include "chorad/base/file.h"
#include "chorad/base/writeback.h"
#include <errno.h>
#include <stdlib.h>

/* Bytes of records per transaction. LMDB writes to the file only when it commits, so
 * a larger one would exceed a serial step of the writeback. None is synced, because an
 * unfinished store is discarded. */
#define TXN_BYTES WRITEBACK_BATCH_MIN

struct store_builder {
    char *dir;
    char *path;
    bool no_sync;
    struct writeback writeback;
    struct store_env *env;
    MDB_txn *txn;
    MDB_cursor *cursor; /* of `bucket`, in `txn` */
    enum store_bucket bucket;
    uint64_t txn_bytes;
    uint8_t *value; /* a value followed by its CRC */
    size_t value_cap;
    int failed;
};

static int builder_err(const struct store_builder *b, int err, const char *what,
                       struct errmsg *msg)
{
    if (err == EIO && store_env_disk_full(b->env))
        err = ENOSPC;
    err = store_err(msg, err, what);
    return err < 0 ? err_wrap(msg, err, "%s", b->path) : 0;
}

/* `first_bytes` is the size of the transaction's first record, which may exceed
 * TXN_BYTES. */
static int begin_builder_txn(struct store_builder *b, size_t first_bytes,
                             struct errmsg *msg)
{
    store_env_reserve(b->env, first_bytes);
    b->txn_bytes = 0;
    return builder_err(b, mdb_txn_begin(b->env->mdb, NULL, 0, &b->txn),
                       "begin a transaction", msg);
}

static int commit_builder_txn(struct store_builder *b, struct errmsg *msg)
{
    MDB_txn *txn = b->txn;
    int fd;
    int err;

    /* Clear these first: LMDB frees the transaction even if the commit
     * fails. */
    b->txn = NULL;
    b->cursor = NULL;
    err = builder_err(b, mdb_txn_commit(txn), "commit", msg);
    if (err < 0 || b->no_sync)
        return err;
    CHECK(mdb_env_get_fd(b->env->mdb, &fd) == 0);
    err =
        writeback_advance(&b->writeback, fd, store_env_file_size(b->env), msg);
    return err < 0 ? err_wrap(msg, err, "%s", b->path) : 0;
}

int store_builder_open_file(const char *dir, const char *name,
                            struct env_config config,
                            struct store_builder **out, struct errmsg *msg)
{
    struct store_builder *b = mem_zalloc(sizeof(*b));
    int err;

    b->dir = mem_strdup(dir);
    b->path = mem_printf("%s/%s", dir, name);
    b->no_sync = config.no_sync;
    config.no_sync = true;
    err = store_env_open(b->path, &config, &b->env, msg);
    if (err == 0)
        err = begin_builder_txn(b, 0, msg);
    if (err < 0) {
        store_builder_close(b);
        return err;
    }
    *out = b;
    return 0;
}

int store_builder_open(const char *dir, uint64_t bytes,
                       struct store_builder **out, struct errmsg *msg)
{
    struct env_config config = {.map_bytes = 2 * bytes};
    int err = file_remove_tree(dir, msg);

    if (err == 0)
        err = file_make_dirs(dir, msg);
    return err < 0 ? err
                   : store_builder_open_file(dir, STORE_FILE, config, out, msg);
}

void store_builder_close(struct store_builder *b)
{
    if (b == NULL)
        return;
    if (b->txn != NULL)
        mdb_txn_abort(b->txn);
    if (b->env != NULL)
        store_env_unref(b->env);
    free(b->value);
    free(b->path);
    free(b->dir);
    free(b);
}

/* Copies the value and its CRC into b->value. Returns false if that cannot be
 * allocated: a snapshot may have values of up to 2 GiB, which must not abort
 * the process. */
static bool with_crc(struct store_builder *b, enum store_bucket bucket,
                     struct bytes key, struct bytes value)
{
    size_t need = value.len + STORE_CRC_LEN;

    if (need > b->value_cap) {
        uint8_t *room = mem_try_alloc(need);

        if (room == NULL)
            return false;
        free(b->value);
        b->value = room;
        b->value_cap = need;
    }
    if (value.len > 0)
        memcpy(b->value, value.data, value.len);
    le_put_u32(b->value + value.len, store_record_crc(bucket, key, value));
    return true;
}

static int append_built(struct store_builder *b, enum store_bucket bucket,
                        struct bytes key, size_t value_len)
{
    MDB_val k = {key.len, (void *)key.data};
    MDB_val v = {value_len + STORE_CRC_LEN, b->value};
    int err = 0;

    if (b->cursor == NULL || b->bucket != bucket) {
        err = mdb_cursor_open(b->txn, b->env->dbi[bucket], &b->cursor);
        b->bucket = bucket;
    }
    /* MDB_APPEND needs no search, fills the pages, and rejects keys that are
     * out of order. */
    return err == 0 ? mdb_cursor_put(b->cursor, &k, &v, MDB_APPEND) : err;
}

static int build_record(struct store_builder *b, enum store_bucket bucket,
                        struct bytes key, struct bytes value,
                        struct errmsg *msg)
{
    const char *name = store_bucket_name(bucket);
    size_t bytes = key.len + value.len;
    int err;

    if (key.len == 0 || key.len > STORE_MAX_KEY)
        return err_set(msg, ERR_UNSUPPORTED,
                       "bucket %s has a key of %zu bytes, but the store "
                       "supports only 1 to %d bytes",
                       name, key.len, STORE_MAX_KEY);
    if (!with_crc(b, bucket, key, value))
        return err_set(msg, ERR_NOMEM, "bucket %s: cannot allocate %zu bytes",
                       name, value.len);
    if (b->txn_bytes + bytes > TXN_BYTES) {
        err = commit_builder_txn(b, msg);
        if (err == 0)
            err = begin_builder_txn(b, bytes, msg);
        if (err < 0)
            return err;
    }
    b->txn_bytes += bytes;
    err = append_built(b, bucket, key, value.len);
    if (err == MDB_KEYEXIST)
        return err_set(msg, ERR_INVALID, "bucket %s: records are out of order",
                       name);
    return builder_err(b, err, name, msg);
}

int store_builder_put(struct store_builder *b, enum store_bucket bucket,
                      struct bytes key, struct bytes value, struct errmsg *msg)
{
    CHECK(b->failed == 0 && bucket < STORE_BUCKETS);
    b->failed = build_record(b, bucket, key, value, msg);
    return b->failed;
}

int store_builder_stamp(struct store_builder *b,
                        const uint64_t stamps[STORE_STAMPS], struct errmsg *msg)
{
    return builder_err(b, store_env_put_stamps(b->env, b->txn, stamps),
                       "stamps", msg);
}

int store_builder_finish(struct store_builder *b, struct errmsg *msg)
{
    uint64_t occupied;
    int err;

    CHECK(b->failed == 0);
    err = store_env_occupied(b->env, b->txn, &occupied);
    if (err == 0)
        err = store_env_put_high_water(b->env, b->txn, occupied);
    err = builder_err(b, err, "finish", msg);
    if (err == 0)
        err = commit_builder_txn(b, msg);
    if (err == 0 && !b->no_sync)
        err = builder_err(b, mdb_env_sync(b->env->mdb, 1), "sync", msg);
    if (err == 0 && !b->no_sync)
        err = file_sync_dir(b->dir, msg);
    b->failed = err;
    return err;
}
