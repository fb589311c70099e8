/* Runs one step of a background job in one write transaction. */
#include "window.h"

#include "chorad/base/be.h"
#include "chorad/base/check.h"
#include <stdlib.h>

/* A disk error fails the store. A damaged record ends only the job, because it
 * has already been reported through store_report_corrupt. */
static bool is_disk_error(int err)
{
    return err == ERR_NOSPC || err == ERR_IO;
}

static void set_slack(struct store *store, uint64_t slack)
{
    pthread_mutex_lock(&store->size_lock);
    store->slack = slack;
    pthread_mutex_unlock(&store->size_lock);
}

/* Only jobs leave pages of the key bucket partly empty, so the slack is measured when one
 * ends. Until then, the pages that a step frees count as the ones that held the slack. The
 * size in use is thus too high rather than too low. Only this thread changes the sizes and
 * store->flushed, so reading them needs no lock. */
static int commit_step(struct store_txn *txn, bool is_last)
{
    struct store *store = txn->store;
    uint64_t in_use = store->occupied - store->slack;
    uint64_t occupied;
    int err;

    if (store_env_occupied(store->env, txn->mdb, &occupied) == 0 &&
        occupied < store->occupied)
        set_slack(store, occupied > in_use ? occupied - in_use : 0);
    err = store_commit(store, txn->mdb, store->flushed.pages, txn->msg);
    if (err == 0 && is_last) {
        set_slack(store, store_measure_slack(store->env));
        store_hold_skip_reads(store);
    }
    return err;
}

int store_job_step(struct store *store, struct store_job *job,
                   int64_t *pause_ns, bool *disk_failed, struct errmsg *msg)
{
    struct store_txn txn = {.store = store, .job = job, .msg = msg};
    int err = store_err(msg, mdb_txn_begin(store->env->mdb, NULL, 0, &txn.mdb),
                        "begin a transaction");

    if (err == 0) {
        *pause_ns = job->step(job->arg, &txn);
        err = txn.err;
        if (txn.direct != NULL)
            store_direct_close(txn.direct);
        if (err < 0)
            mdb_txn_abort(txn.mdb);
        else
            err = commit_step(&txn, *pause_ns < 0);
    }
    *disk_failed = is_disk_error(err);
    return err;
}

/* Records the step's first error, which prevents the commit. */
static int txn_fail(struct store_txn *txn, int err)
{
    if (txn->err == 0)
        txn->err = err;
    return err;
}

/* Call this before deleting a record. LMDB trusts the record's size and page number, so
 * deleting a damaged one can destroy its neighbors. */
static int check_record(struct store_txn *txn, enum store_bucket bucket,
                        struct bytes key, struct bytes data,
                        struct bytes *value)
{
    if (store_record_check(bucket, key, data, value))
        return 0;
    store_report_corrupt(txn->store, bucket, key);
    return err_set(
        txn->msg, ERR_CORRUPT,
        "a record of bucket %s is missing or has a checksum mismatch",
        store_bucket_name(bucket));
}

/* The state of store_txn_scan. `key` and `data` are the current record. */
struct txn_scan {
    struct store_txn *txn;
    enum store_bucket bucket;
    MDB_cursor *cursor;
    struct store_window *window;
    MDB_val key;
    MDB_val data;
    bool stop;
};

static int judge_record(struct txn_scan *scan, store_judge_cb judge, void *arg)
{
    struct store_txn *txn = scan->txn;
    struct bytes key = bytes_of(scan->key.mv_data, scan->key.mv_size);
    struct bytes data = bytes_of(scan->data.mv_data, scan->data.mv_size);
    struct bytes value;
    int err;

    store_window_visit(scan->window, key);
    err = check_record(txn, scan->bucket, key, data, &value);
    if (err < 0)
        return err;
    switch (judge(arg, key, value)) {
    case STORE_KEEP:
        break;
    case STORE_DROP:
        return store_err(txn->msg, mdb_cursor_del(scan->cursor, 0),
                         "delete from the store");
    case STORE_STOP:
        scan->stop = true;
        break;
    }
    return 0;
}

/* Moves the cursor. Sets scan->stop at the end of the bucket. */
static int move_scan(struct txn_scan *scan, MDB_cursor_op op)
{
    int err = mdb_cursor_get(scan->cursor, &scan->key, &scan->data, op);

    scan->stop = err == MDB_NOTFOUND;
    return scan->stop ? 0 : store_err(scan->txn->msg, err, "read the store");
}

int store_txn_scan(struct store_txn *txn, enum store_bucket bucket,
                   struct bytes from, store_judge_cb judge, void *arg)
{
    struct txn_scan scan = {
        .txn = txn, .bucket = bucket, .key = {from.len, (void *)from.data}};
    int err = store_err(
        txn->msg,
        mdb_cursor_open(txn->mdb, txn->store->env->dbi[bucket], &scan.cursor),
        "read the store");

    if (err < 0)
        return txn_fail(txn, err);
    scan.window = store_window_open(txn->store->env, txn->mdb, bucket, from);
    err = move_scan(&scan, from.len == 0 ? MDB_FIRST : MDB_SET_RANGE);
    while (err == 0 && !scan.stop) {
        err = judge_record(&scan, judge, arg);
        /* After a deletion, MDB_NEXT returns the record that followed the
         * deleted one. */
        if (err == 0 && !scan.stop)
            err = move_scan(&scan, MDB_NEXT);
    }
    store_window_close(scan.window);
    mdb_cursor_close(scan.cursor);
    return err < 0 ? txn_fail(txn, err) : 0;
}

int store_txn_put(struct store_txn *txn, enum store_bucket bucket,
                  struct bytes key, struct bytes value)
{
    MDB_val k = {key.len, (void *)key.data};
    MDB_val v = {value.len + STORE_CRC_LEN, NULL};
    int err =
        mdb_put(txn->mdb, txn->store->env->dbi[bucket], &k, &v, MDB_RESERVE);

    if (err != 0)
        return txn_fail(txn, store_err(txn->msg, err, "write to the store"));
    if (value.len > 0)
        memcpy(v.mv_data, value.data, value.len);
    le_put_u32((uint8_t *)v.mv_data + value.len,
               store_record_crc(bucket, key, value));
    return 0;
}

void store_txn_prefetch(struct store_txn *txn, struct bytes key)
{
    const struct store_env *env = txn->store->env;

    if (atomic_load(&env->prefetches) &&
        (txn->direct != NULL ||
         store_direct_open(env, txn->mdb, &txn->direct) == 0))
        store_prefetch_leaf(txn->direct, key);
}

int store_txn_delete(struct store_txn *txn, enum store_bucket bucket,
                     struct bytes key)
{
    const struct store_env *env = txn->store->env;
    MDB_val k = {key.len, (void *)key.data};
    MDB_val v = {0};
    struct bytes data;
    struct bytes value;
    int err = mdb_get(txn->mdb, env->dbi[bucket], &k, &v);

    if (err != 0 && err != MDB_NOTFOUND)
        return txn_fail(txn, store_err(txn->msg, err, "read the store"));
    /* A missing record has empty data, so check_record reports it as
     * damaged. */
    data = bytes_of(v.mv_data, v.mv_size);
    store_prefetch_overflow(env, key, data);
    err = check_record(txn, bucket, key, data, &value);
    if (err == 0)
        err = store_err(txn->msg, mdb_del(txn->mdb, env->dbi[bucket], &k, NULL),
                        "delete from the store");
    return err < 0 ? txn_fail(txn, err) : 0;
}

void store_txn_skip_pacing(struct store_txn *txn)
{
    txn->job->skips_pacing = true;
}
