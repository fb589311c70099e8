/* Opens and closes the store, queues writes, and reports its size. */
#include "internal.h"

#include "chorad/base/be.h"
#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/defaults.h"
#include "chorad/base/file.h"
#include "chorad/base/file_lock.h"
#include "chorad/base/units.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* LMDB lets a second process open the file, but its writes would invalidate the
 * state that this process keeps in memory. The kernel releases the lock however
 * the process exits. */
int store_lock(const char *dir, int *fd, struct errmsg *msg)
{
    char *path = mem_printf("%s/lock", dir);
    int err = file_lock(path, O_CREAT, fd, msg);

    if (err == ERR_BUSY)
        (void)err_set(msg, err,
                      "%s: locked by another process; stop that process or "
                      "use another data directory",
                      path);
    free(path);
    return err;
}

/* Removes the temporary files of an interrupted defragmentation or file
 * creation. */
static int remove_leftovers(const struct store *store, struct errmsg *msg)
{
    static const char *const names[] = {
        STORE_FILE_TMP,
        STORE_FILE_TMP STORE_LOCK_SUFFIX,
    };
    int err = 0;

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]) && err == 0; i++) {
        char *path = mem_printf("%s/%s", store->dir, names[i]);

        err = file_remove_tree(path, msg);
        free(path);
    }
    return err;
}

/* Returns MDB_CORRUPTED if any record of the meta bucket is damaged. */
static int check_meta_records(const struct store_env *env, MDB_txn *txn)
{
    MDB_cursor *cursor;
    MDB_val k;
    MDB_val v;
    struct bytes value;
    int err = mdb_cursor_open(txn, env->dbi[STORE_META], &cursor);

    if (err != 0)
        return err;
    while (err == 0 && (err = mdb_cursor_get(cursor, &k, &v, MDB_NEXT)) == 0)
        if (!store_record_check(STORE_META, bytes_of(k.mv_data, k.mv_size),
                                bytes_of(v.mv_data, v.mv_size), &value))
            err = MDB_CORRUPTED;
    mdb_cursor_close(cursor);
    return err == MDB_NOTFOUND ? 0 : err;
}

static int get_u64(const struct store_env *env, MDB_txn *txn, const char *name,
                   uint64_t *n)
{
    MDB_val k = {strlen(name), (void *)name};
    MDB_val v;
    struct bytes value;
    int err = mdb_get(txn, env->dbi[STORE_META], &k, &v);

    *n = 0;
    /* A new store has no such record. A record whose key is damaged is not
     * found either, so check the whole bucket. */
    if (err == MDB_NOTFOUND)
        return check_meta_records(env, txn);
    if (err != 0)
        return err;
    if (!store_record_check(STORE_META, bytes_of(name, strlen(name)),
                            bytes_of(v.mv_data, v.mv_size), &value) ||
        value.len != 8)
        return MDB_CORRUPTED;
    *n = be_get_u64(value.data);
    return 0;
}

static int read_state(struct store *store, struct errmsg *msg)
{
    struct store_env *env = store->env;
    MDB_txn *txn;
    int err = mdb_txn_begin(env->mdb, NULL, 0, &txn);

    if (err != 0)
        return store_err(msg, err, store->dir);
    err = get_u64(env, txn, "consistent_index", &store->open_index);
    if (err == 0)
        err = get_u64(env, txn, "term", &store->open_term);
    if (err == 0)
        err = store_env_occupied(env, txn, &store->occupied);
    if (err == 0)
        err = store_env_get_high_water(env, txn, &store->high_water);
    if (err == 0)
        err = store_env_get_stamps(env, txn, store->stamps);
    /* A new file has no high-water mark yet. */
    if (err == 0 && store->high_water < store->occupied) {
        store->high_water = store->occupied;
        err = store_env_put_high_water(env, txn, store->high_water);
    }
    if (err != 0)
        mdb_txn_abort(txn);
    else
        err = mdb_txn_commit(txn);
    store->file = store_env_file_size(env);
    if (err == 0)
        store->slack = store_measure_slack(env);
    /* A defragmentation keeps the page size, because a different one can need
     * twice the space. */
    store->env_config.page_bytes = env->page_size;
    atomic_init(&store->disk_free_bytes, UINT64_MAX);
    atomic_init(&store->flushed_index, store->open_index);
    return store_err(msg, err, store->dir);
}

static int rename_in_store(const struct store *store, const char *from,
                           const char *to, struct errmsg *msg)
{
    char *from_path = mem_printf("%s/%s", store->dir, from);
    char *to_path = mem_printf("%s/%s", store->dir, to);
    int err = rename(from_path, to_path) == 0
                  ? 0
                  : err_errno(msg, errno, "rename %s", from_path);

    free(from_path);
    free(to_path);
    return err;
}

int store_rename_tmp(const struct store *store, struct errmsg *msg)
{
    int err = rename_in_store(store, STORE_FILE_TMP, STORE_FILE, msg);

    /* Rename LMDB's lock file too, for other processes that open the store's
     * file with LMDB. A failure is ignored, because this process already has it
     * open. */
    if (err == 0)
        (void)rename_in_store(store, STORE_FILE_TMP STORE_LOCK_SUFFIX,
                              STORE_FILE STORE_LOCK_SUFFIX, NULL);
    return err;
}

/* A new file is first synced by its first commit, so it gets its final name
 * only after that. A power failure could otherwise leave a store that counts as
 * damaged. */
static int create_store_file(struct store *store, struct errmsg *msg)
{
    char *path = mem_printf("%s/" STORE_FILE_TMP, store->dir);
    int err = store_env_open(path, &store->env_config, &store->env, msg);

    free(path);
    if (err < 0)
        return err;
    err = store_rename_tmp(store, msg);
    if (err == 0 && !store->config.no_sync)
        err = file_sync_dir(store->dir, msg);
    if (err == 0)
        err = store_check_lmdb_output(store->dir, msg);
    if (err < 0)
        store_env_unref(store->env);
    return err;
}

/* Evicts the meta pages from the page cache, so that they are read from the
 * disk. After a failed sync, Linux keeps the unwritten pages in its cache and
 * marks them clean. A transaction that builds on such a meta page would leave
 * the file inconsistent. Other pages are synced before a meta page refers to
 * them. */
static void evict_meta_pages(const char *path)
{
    /* The kernel evicts only whole folios, which can be this large. */
    const off_t folio_bytes = 2 << 20;
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return;
    (void)posix_fadvise(fd, 0, folio_bytes, POSIX_FADV_DONTNEED);
    (void)close(fd);
}

/* Verifies the file's pages before LMDB opens it, because a damaged one could
 * crash LMDB. With check_later, the key bucket's leaves are left to check.c.
 * The CRCs of records are checked as they are read. */
static int open_existing_file(struct store *store, const char *path,
                              struct errmsg *msg)
{
    struct store_verify pages = {.later = store->config.check_later > 0};
    int err;

    evict_meta_pages(path);
    err = store_verify(store->dir, &pages, msg);
    return err != 0
               ? err
               : store_env_open(path, &store->env_config, &store->env, msg);
}

static int open_store_file(struct store *store, struct errmsg *msg)
{
    char *path = mem_printf("%s/" STORE_FILE, store->dir);
    struct stat file = {0};
    /* Only ENOENT means that there is no file. After any other error, creating
     * one could replace an existing store. */
    int err = stat(path, &file) == 0 || errno == ENOENT
                  ? 0
                  : err_errno(msg, errno, "stat %s", path);

    if ((uint64_t)file.st_size < store->config.check_later)
        store->config.check_later = 0;
    if (err == 0)
        err = file.st_size == 0 ? create_store_file(store, msg)
                                : open_existing_file(store, path, msg);
    free(path);
    if (err < 0)
        return err;
    err = read_state(store, msg);
    if (err < 0)
        store_env_unref(store->env);
    return err;
}

static void init_store_locks(struct store *store)
{
    pthread_condattr_t attr;

    CHECK(pthread_mutex_init(&store->lock, NULL) == 0);
    CHECK(pthread_mutex_init(&store->size_lock, NULL) == 0);
    CHECK(pthread_mutex_init(&store->readers_lock, NULL) == 0);
    /* Timed waits use the clock of clock_mono_ns, so that setting the system
     * time does not affect when a flush runs. */
    CHECK(pthread_condattr_init(&attr) == 0);
    CHECK(pthread_condattr_setclock(&attr, CLOCK_MONOTONIC) == 0);
    CHECK(pthread_cond_init(&store->wake, &attr) == 0);
    CHECK(pthread_cond_init(&store->parked, &attr) == 0);
    CHECK(pthread_cond_init(&store->unblocked, &attr) == 0);
    pthread_condattr_destroy(&attr);
}

static struct store *new_store(const struct store_config *config)
{
    struct store *store = mem_zalloc(sizeof(*store));

    store->config = *config;
    store->dir = mem_strdup(config->dir);
    store->config.dir = store->dir;
    if (config->flush_ops == 0)
        store->config.flush_ops = DEFAULT_FLUSH_OPS;
    store->env_config.map_bytes = config->map_bytes;
    store->env_config.no_sync = config->no_sync;
    store->jobs_tail = &store->jobs;
    store->state = FLUSH_RUNS;
    init_store_locks(store);
    store_ops_init(&store->ops);
    store->published_place = store->ops.tail;
    return store;
}

static void free_store(struct store *store)
{
    store_ops_close(&store->ops);
    pthread_cond_destroy(&store->unblocked);
    pthread_cond_destroy(&store->parked);
    pthread_cond_destroy(&store->wake);
    pthread_mutex_destroy(&store->readers_lock);
    pthread_mutex_destroy(&store->size_lock);
    pthread_mutex_destroy(&store->lock);
    free(store->dir);
    free(store);
}

int store_open(const struct store_config *config, struct store **out,
               struct errmsg *msg)
{
    struct store *store = new_store(config);
    int err = file_make_dirs(store->dir, msg);

    if (err < 0)
        goto err_after_new;
    err = store_lock(store->dir, &store->lock_fd, msg);
    if (err < 0)
        goto err_after_new;
    /* This needs the lock: the files could otherwise belong to another
     * process's running defragmentation. */
    err = remove_leftovers(store, msg);
    if (err < 0)
        goto err_after_lock;
    err = open_store_file(store, msg);
    if (err < 0)
        goto err_after_lock;
    store_metrics_open(store);
    store_hold_open(store);
    store_choose_prefetch(store->env, store_size(store).file,
                          store->config.cache_bytes);
    err = pthread_create(&store->thread, NULL, store_flush_main, store);
    if (err != 0) {
        err = err_errno(msg, err, "start the flush thread");
        goto err_after_env;
    }
    if (store->config.check_later > 0) {
        err = store_start_check(store, msg);
        if (err < 0) {
            store_close(store);
            return err;
        }
    }
    *out = store;
    return 0;

err_after_env:
    store_hold_close(store);
    store_metrics_close(store);
    store_env_unref(store->env);
err_after_lock:
    close(store->lock_fd);
err_after_new:
    free_store(store);
    return err;
}

void store_stop(struct store *store)
{
    if (store->stopped)
        return;
    /* Set `stopping` before the page check is stopped, so that the jobs and
     * defragmentations that wait for the check do not start on unverified
     * pages. */
    store_flush_stop(store);
    store_stop_check(store);
    CHECK(pthread_join(store->thread, NULL) == 0);
    store->stopped = true;
}

void store_close(struct store *store)
{
    store_stop(store);
    CHECK(store->readers == NULL);
    store_retired_join(store, true);
    store_hold_close(store);
    store_metrics_close(store);
    store_env_unref(store->env);
    /* Release the lock last, because another process may then open the file. */
    close(store->lock_fd);
    free_store(store);
}

/* ---- queueing ----------------------------------------------------------- */

static struct op *append_op(struct store *store, enum op_kind kind,
                            enum store_bucket bucket, struct bytes key,
                            size_t value_len)
{
    struct ops *ops = &store->ops;
    uint64_t pages = kind == OP_PUT
                         ? store_env_estimate(store->env_config.page_bytes,
                                              key.len, value_len)
                         : 0;
    /* A delete has no estimate: the space that it frees is known only after the
     * flush. */
    struct op *op =
        store_ops_append(ops, kind, bucket, key.len, value_len, pages);

    memcpy(op->data, key.data, key.len);
    store_publish_counts(store);
    return op;
}

const uint8_t *store_put(struct store *store, enum store_bucket bucket,
                         struct bytes key, struct bytes value)
{
    return store_putv(store, bucket, key, &value, 1);
}

const uint8_t *store_putv(struct store *store, enum store_bucket bucket,
                          struct bytes key, const struct bytes *pieces,
                          size_t n)
{
    size_t len = 0;
    struct op *op;
    uint8_t *at;

    for (size_t i = 0; i < n; i++)
        len += pieces[i].len;
    op = append_op(store, OP_PUT, bucket, key, len);
    at = op->data + key.len;
    for (size_t i = 0; i < n; i++) {
        if (pieces[i].len > 0)
            memcpy(at, pieces[i].data, pieces[i].len);
        at += pieces[i].len;
    }
    return op->data + key.len;
}

void store_delete(struct store *store, enum store_bucket bucket,
                  struct bytes key)
{
    (void)append_op(store, OP_DELETE, bucket, key, 0);
}

uint64_t store_seq(const struct store *store)
{
    return store->ops.count.seq;
}

uint64_t store_mark_count(const struct store *store)
{
    return store->ops.count.entries - store->ops.count.seq;
}

/* ---- numbers ---- */

void store_consistent_index(const struct store *store, uint64_t *index,
                            uint64_t *term)
{
    *index = store->open_index;
    *term = store->open_term;
}

uint64_t store_flushed_index(const struct store *store)
{
    return atomic_load(&store->flushed_index);
}

uint64_t store_pending_bytes(const struct store *store)
{
    /* Load flushed_bytes first, so that the difference cannot be negative. */
    uint64_t flushed = atomic_load(&store->flushed_bytes);

    return atomic_load(&store->queued_bytes) - flushed;
}

/* Queued operations count with their estimated size, so that a burst of writes
 * cannot bypass the quota before it is flushed. */
struct store_size store_size(const struct store *store)
{
    pthread_mutex_t *lock = (pthread_mutex_t *)&store->size_lock;
    struct store_size size;
    uint64_t high_water;
    uint64_t slack;

    pthread_mutex_lock(lock);
    size.occupied = store->occupied - store->flushed_pages;
    size.file = store->file;
    high_water = store->high_water;
    slack = store->slack;
    pthread_mutex_unlock(lock);
    size.occupied +=
        atomic_load_explicit(&store->queued_pages, memory_order_relaxed);
    size.in_use = size.occupied > slack ? size.occupied - slack : 0;
    size.total = size.occupied > high_water ? size.occupied : high_water;
    return size;
}
