/* Defragments the store by replacing its file with a compact copy. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/rare.h"
#include "chorad/base/units.h"
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* How long a defragmentation waits for jobs. A recent compaction usually
 * finishes within this time, and makes the copy smaller. */
#define JOBS_WAIT_NS NS_PER_S

struct defrag {
    struct store *store;
    char *path_tmp;
    char *path_tmp_lock;
    struct store_env *env; /* the copy */
    uint64_t occupied;
};

/* A replacement installs a leader's snapshot, which cannot be refused, so it
 * waits for a running defragmentation. A second defragmentation fails with
 * ERR_BUSY. Only a defragmentation waits for the page check, because a
 * replacement does not read the old pages. */
int store_claim_file(struct store *store, bool replaces, struct errmsg *msg)
{
    int err = 0;

    store_unthrottle_check(store);
    pthread_mutex_lock(&store->lock);
    while (replaces ? store->defragging : store->checking && !store->ends_jobs)
        pthread_cond_wait(&store->parked, &store->lock);
    if (store->defragging)
        err = err_set(msg, ERR_BUSY,
                      "a defragmentation is already in progress; wait "
                      "for it to finish");
    else if (store->stopping || (!replaces && store->ends_jobs))
        err = err_set(msg, ERR_STOPPED, "the member is shutting down");
    else
        store->defragging = true;
    pthread_mutex_unlock(&store->lock);
    return err;
}

bool store_is_defragmenting(const struct store *store)
{
    return atomic_load(&store->defragging);
}

void store_release_file(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    store->defragging = false;
    pthread_cond_broadcast(&store->parked);
    pthread_mutex_unlock(&store->lock);
}

static void await_jobs(struct store *store)
{
    uint64_t until = clock_mono_ns() + JOBS_WAIT_NS;
    struct timespec ts = {
        .tv_sec = (time_t)(until / NS_PER_S),
        .tv_nsec = (long)(until % NS_PER_S),
    };

    /* The flush thread also broadcasts `parked` at the end of each job. */
    pthread_mutex_lock(&store->lock);
    while (store->jobs != NULL && store->failed == 0) {
        if (pthread_cond_timedwait(&store->parked, &store->lock, &ts) != 0)
            break;
    }
    pthread_mutex_unlock(&store->lock);
}

/* Returns the occupied bytes without queued operations. They are not copied,
 * because the flush thread is parked. */
static uint64_t flushed_occupied(struct store *store)
{
    uint64_t bytes;

    pthread_mutex_lock(&store->size_lock);
    bytes = store->occupied;
    pthread_mutex_unlock(&store->size_lock);
    return bytes;
}

static int copy_store(struct defrag *d, struct errmsg *msg)
{
    int err = file_remove_tree(d->path_tmp_lock, msg);

    if (err == 0)
        err = file_remove_tree(d->path_tmp, msg);
    if (err == 0)
        err = store_copy(d->store, flushed_occupied(d->store), msg);
    return err;
}

/* Checks that each bucket of the copy has as many records as the original. */
static int compare_counts(const struct defrag *d, struct errmsg *msg)
{
    size_t before[STORE_BUCKETS];
    size_t after[STORE_BUCKETS];
    int err = store_env_count(d->store->env, before);

    if (err == 0)
        err = store_env_count(d->env, after);
    if (err != 0)
        return store_err(msg, err, d->path_tmp);
    for (int i = 0; i < STORE_BUCKETS; i++) {
        if (before[i] != after[i])
            return err_set(msg, ERR_CORRUPT,
                           "%s: bucket %s has %zu records, but %zu were "
                           "copied; the original file stays in use",
                           d->path_tmp, store_bucket_name(i), before[i],
                           after[i]);
    }
    return 0;
}

/* Reads the copy's high-water mark, which equals its size in use. The quota
 * applies to this lower mark from now on. */
static int read_high_water(struct defrag *d, struct errmsg *msg)
{
    MDB_txn *txn;
    int err = mdb_txn_begin(d->env->mdb, NULL, MDB_RDONLY, &txn);

    if (err == 0) {
        err = store_env_get_high_water(d->env, txn, &d->occupied);
        mdb_txn_abort(txn);
    }
    return store_err(msg, err, d->path_tmp);
}

/* After the rename, the new file is the store. If the directory sync fails, a
 * power failure could restore the old file, which lacks all later flushes. That
 * error therefore fails the store. */
static int swap_in_copy(struct defrag *d, struct errmsg *msg)
{
    struct store *store = d->store;
    uint64_t file = store_env_file_size(d->env);
    struct store_env *old;
    int err = store_rename_tmp(store, msg);

    if (err < 0)
        return err;
    err = file_sync_dir(store->dir, msg);
    MARK_RARE("store: defragmented copy is swapped in");
    old = store_swap_env(store, d->env);
    d->env = NULL;
    /* Truncate the old file only if the rename is durable. A power failure
     * could otherwise restore it in its truncated state. */
    if (err == 0)
        store_retire(store, old);
    else
        store_env_unref(old);
    pthread_mutex_lock(&store->size_lock);
    store->occupied = d->occupied;
    store->slack = 0;
    store->high_water = d->occupied;
    store->file = file;
    pthread_mutex_unlock(&store->size_lock);
    if (err < 0)
        store_fail(store, err, msg);
    return err;
}

/* Removes the copy gradually, because it may already be large. */
static void remove_copy(const struct defrag *d)
{
    (void)file_remove_tree(d->path_tmp_lock, NULL);
    (void)file_remove_slowly(d->path_tmp, NULL, NULL);
}

/* While the flush thread is parked, new writes stay in memory, where reads find
 * them. The copy is opened and counted before the rename, so that an unreadable
 * file never becomes the store. */
static int run_defrag(struct defrag *d, struct errmsg *msg)
{
    int err = store_park(d->store);

    if (err < 0)
        return err_set(msg, err,
                       "the store has failed; see the earlier error in "
                       "the server log");
    err = copy_store(d, msg);
    if (err == 0)
        err = store_env_open(d->path_tmp, &d->store->env_config, &d->env, msg);
    if (err == 0)
        err = compare_counts(d, msg);
    if (err == 0)
        err = read_high_water(d, msg);
    if (err == 0)
        err = swap_in_copy(d, msg);
    if (d->env != NULL)
        store_env_unref(d->env);
    if (err < 0) {
        MARK_RARE("store: defragmentation fails");
        remove_copy(d);
    }
    store_unpark(d->store);
    return err;
}

static int run_with_paths(struct store *store, struct errmsg *msg)
{
    struct defrag d = {
        .store = store,
        .path_tmp = mem_printf("%s/" STORE_FILE_TMP, store->dir),
        .path_tmp_lock =
            mem_printf("%s/" STORE_FILE_TMP STORE_LOCK_SUFFIX, store->dir),
    };
    int err = run_defrag(&d, msg);

    free(d.path_tmp);
    free(d.path_tmp_lock);
    return err;
}

static void log_end(const struct store *store, int err,
                    const struct errmsg *msg, const struct store_size *before,
                    uint64_t took_ns)
{
    struct store_size after = store_size(store);

    if (err < 0) {
        log_error("failed to defragment", LOG_STR("path", store->dir),
                  LOG_STR("error", msg->text));
        return;
    }
    log_info("finished defragmenting directory", LOG_STR("path", store->dir),
             LOG_I64("current-db-size-bytes-diff",
                     (int64_t)after.total - (int64_t)before->total),
             LOG_U64("current-db-size-bytes", after.total),
             LOG_U64("current-db-size-in-use-bytes", after.in_use),
             LOG_NS("took", took_ns));
}

int store_defrag(struct store *store, struct errmsg *msg)
{
    struct errmsg own;
    struct store_size before;
    uint64_t began;
    int err;

    if (msg == NULL)
        msg = &own;
    err = store_claim_file(store, false, msg);
    if (err < 0)
        return err;
    metric_set(store->metrics.defrag_inflight, 1);
    began = clock_mono_ns();
    /* Flush first. A job starts only after the operations queued before it are
     * on disk, so this lets a recent compaction start before await_jobs waits
     * for it. */
    err = store_flush_wait(store);
    if (err < 0)
        (void)err_set(msg, err,
                      "the store has failed; see the earlier error in "
                      "the server log");
    await_jobs(store);
    before = store_size(store);
    log_info("defragmenting", LOG_STR("path", store->dir),
             LOG_U64("current-db-size-bytes", before.total),
             LOG_U64("current-db-size-in-use-bytes", before.in_use));
    if (err == 0)
        err = run_with_paths(store, msg);
    log_end(store, err, msg, &before, clock_mono_ns() - began);
    metric_observe(store->metrics.defrag,
                   (double)(clock_mono_ns() - began) / NS_PER_S);
    metric_set(store->metrics.defrag_inflight, 0);
    store_release_file(store);
    return err;
}

void store_convert_large_pages(struct store *store, uint64_t quota_bytes)
{
    /* With smaller pages, a value just above half a page takes twice its size,
     * so the store can double. Three times its size also leaves space for new
     * writes. */
    uint64_t needed = 3 * store_size(store).occupied;

    if (store->env->page_size <= store_safe_page_bytes())
        return;
    if (quota_bytes > 0 && needed > quota_bytes) {
        log_warn(
            "LMDB before 0.9.30 can fail to split the store's large pages, and "
            "smaller ones may exceed the quota; upgrade LMDB, or raise "
            "--quota-backend-bytes on all members",
            LOG_U64("needed-quota-bytes", needed));
        return;
    }
    log_info("converting the store to 4 KiB pages, because LMDB before 0.9.30 "
             "can fail to split larger ones");
    store->env_config.page_bytes = store_safe_page_bytes();
    (void)store_defrag(store, NULL); /* logs its result */
    store->env_config.page_bytes = store->env->page_size;
}
