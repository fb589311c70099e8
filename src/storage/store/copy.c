/* Copies the store record by record into a new file, paced as background work.
 * LMDB's own compacting copy cannot be paced, and does not merge the pages that
 * a compaction has left partly empty.
 *
 * The new pages stay in the page cache, because all readers switch to the new
 * file at once and would otherwise each wait for the disk. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/pacing.h"
#include "chorad/base/progress_meter.h"
#include "chorad/base/size.h"
#include "chorad/base/units.h"
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* Bytes of records that are copied between two calls of pacing_pause. */
#define PIECE_BYTES ((size_t)64 << 10)
/* Writes queue up during the copy. Beyond this backlog, finish at full speed. */
#define UNPACED_BACKLOG_BYTES ((uint64_t)64 << 20)
#define LOG_EVERY_NS (5 * NS_PER_S)
/* The WAL is assumed to grow at most this many times as fast as the copy. */
#define LOG_PACE 4

struct copy {
    struct store *store;
    char *path;
    int out;
    uint64_t expected; /* bytes */
    struct store_builder *builder;
    enum store_bucket bucket; /* the bucket being copied */
    size_t piece_bytes;
    uint64_t copied; /* records */
    uint64_t all;
    uint64_t logged_at_ns;
    uint64_t since_ns; /* see pacing_pause */
    int err;
    struct errmsg *msg;
};

/* ---- disk space ---- */

static int refuse_disk(struct copy *c, uint64_t room)
{
    char *copy = size_text(c->expected);
    char *log = size_text(room);
    int err = err_set(c->msg, ERR_NOSPC,
                      "%s: not enough disk space to defragment: the "
                      "copy needs %s and the WAL %s; free some space, "
                      "or stop the member and run chorad defrag",
                      c->path, copy, log);

    free(copy);
    free(log);
    return err;
}

/* Checks that the copy leaves disk space for the WAL. The WAL grows during the
 * copy, and no segment is deleted until the store is flushed again, so a full
 * disk would stop the member. A small copy needs a smaller reserve, because it
 * may be the way to free space on a small disk. */
static int leave_room(struct copy *c)
{
    uint64_t room = c->store->config.keep_free;

    if (room > c->expected * LOG_PACE)
        room = c->expected * LOG_PACE;
    if (room == 0 || file_free_bytes(c->out) >= c->expected + room)
        return 0;
    return refuse_disk(c, room);
}

/* Allocates all blocks in advance, so that a lack of space is detected before
 * the copy starts. The file's length stays 0, so that it is opened as a new
 * store. */
static int allocate(struct copy *c)
{
    int err = leave_room(c);

    if (err < 0)
        return err;
    if (c->expected == 0 ||
        fallocate(c->out, FALLOC_FL_KEEP_SIZE, 0, (off_t)c->expected) == 0 ||
        errno == EOPNOTSUPP || errno == ENOSYS)
        return 0;
    return err_errno(c->msg, errno, "%s: allocate %llu bytes", c->path,
                     (unsigned long long)c->expected);
}

/* Frees the allocated blocks beyond the end of the file; the allocation was an
 * estimate. */
static int free_unused(struct copy *c)
{
    struct stat st;

    if (fstat(c->out, &st) != 0 || ftruncate(c->out, st.st_size) != 0)
        return err_errno(c->msg, errno, "truncate %s", c->path);
    return 0;
}

/* ---- the records ---- */

static void log_progress(struct copy *c, uint64_t now_ns)
{
    if (now_ns - c->logged_at_ns < LOG_EVERY_NS)
        return;
    c->logged_at_ns = now_ns;
    log_info("defragmenting", LOG_STR("path", c->store->dir),
             LOG_U64("copied-records", c->copied),
             LOG_U64("of-records", c->all),
             LOG_U64("percent", progress_meter_percent(c->copied, c->all)));
}

static int end_piece(struct copy *c)
{
    c->piece_bytes = 0;
    if (store_ends_jobs(c->store))
        return err_set(c->msg, ERR_STOPPED, "the member is shutting down");
    if (store_pending_bytes(c->store) < UNPACED_BACKLOG_BYTES)
        pacing_pause(&c->since_ns);
    log_progress(c, clock_mono_ns());
    return 0;
}

static int copy_record(void *arg, struct bytes key, struct bytes value)
{
    struct copy *c = arg;

    c->err = store_builder_put(c->builder, c->bucket, key, value, c->msg);
    c->copied++;
    c->piece_bytes += key.len + value.len;
    if (c->err == 0 && c->piece_bytes >= PIECE_BYTES)
        c->err = end_piece(c);
    return c->err;
}

/* A damaged record aborts the copy, which would otherwise give it a valid
 * CRC. */
static int copy_buckets(struct copy *c)
{
    for (c->bucket = 0; c->bucket < STORE_BUCKETS; c->bucket++) {
        int err = store_load(c->store, c->bucket, copy_record, c);

        if (c->err < 0)
            return c->err;
        if (err < 0)
            return err_set(c->msg, err, "%s/" STORE_FILE ": bucket %s: %s",
                           c->store->dir, store_bucket_name(c->bucket),
                           err_text(err));
    }
    return 0;
}

/* Reads the stamps, and counts the records of all buckets into c->all. */
static int inspect_file(struct copy *c, uint64_t stamps[STORE_STAMPS])
{
    const struct store_env *env = c->store->env;
    size_t counts[STORE_BUCKETS];
    MDB_txn *txn;
    int err = mdb_txn_begin(env->mdb, NULL, MDB_RDONLY, &txn);

    if (err != 0)
        return store_err(c->msg, err, c->store->dir);
    err = store_env_get_stamps(env, txn, stamps);
    mdb_txn_abort(txn);
    if (err == 0)
        err = store_env_count(env, counts);
    for (int i = 0; i < STORE_BUCKETS && err == 0; i++)
        c->all += counts[i];
    return store_err(c->msg, err, c->store->dir);
}

static int build_copy(struct copy *c)
{
    uint64_t stamps[STORE_STAMPS];
    int err = inspect_file(c, stamps);

    if (err == 0)
        err =
            store_builder_open_file(c->store->dir, STORE_FILE_TMP,
                                    c->store->env_config, &c->builder, c->msg);
    if (err == 0)
        err = copy_buckets(c);
    if (err == 0)
        err = store_builder_stamp(c->builder, stamps, c->msg);
    if (err == 0)
        err = store_builder_finish(c->builder, c->msg);
    store_builder_close(c->builder);
    return err;
}

/* The copy has its own thread, because pacing_mark_background cannot be
 * undone. */
static void *run_copy(void *arg)
{
    struct copy *c = arg;

    (void)pthread_setname_np(pthread_self(), "defrag");
    pacing_mark_background();
    c->err = build_copy(c);
    return NULL;
}

static int copy_to(struct copy *c)
{
    pthread_t thread;
    int err = allocate(c);

    if (err < 0)
        return err;
    err = pthread_create(&thread, NULL, run_copy, c);
    if (err != 0)
        return err_errno(c->msg, err, "start a thread");
    pthread_join(thread, NULL);
    return c->err < 0 ? c->err : free_unused(c);
}

int store_copy(struct store *store, uint64_t expected, struct errmsg *msg)
{
    struct copy c = {
        .store = store,
        .path = mem_printf("%s/" STORE_FILE_TMP, store->dir),
        .expected = expected,
        .logged_at_ns = clock_mono_ns(),
        .msg = msg,
    };
    int err;

    c.out = open(c.path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    err = c.out < 0 ? err_errno(msg, errno, "%s", c.path) : copy_to(&c);
    if (c.out >= 0 && close(c.out) != 0 && err == 0)
        err = err_errno(msg, errno, "%s", c.path);
    free(c.path);
    return err;
}
