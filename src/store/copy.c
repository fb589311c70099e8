/* The compact copy of the file, made at a pace that leaves disk and processor
 * to others: the raft log waits for the disk with every write. On one thread
 * LMDB writes into a pipe; another carries on from there in small pieces, each
 * of which is on the disk before the next, so that nothing piles up for a sync
 * to wait for. They stay in the page cache: readers go over to the new file all
 * at once, and would each wait for the disk. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/size.h"
#include "chorad/base/thread.h"
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define PIECE_BYTES ((size_t)64 << 10)
#define SAY_EVERY_NS ((uint64_t)5 * 1000000000u)
/* The log isn't written faster than that many times the copy's pace. */
#define LOG_PACE 4

struct copy {
    struct store *store;
    int pipe[2];
    int out;
    uint8_t *piece;
    uint64_t at;
    uint64_t expected; /* about as long as it will be */
    uint64_t said_ns;
    uint64_t since_ns; /* see store_rest */
    int read_err;      /* LMDB's */
    int err;
    struct errmsg msg;
};

static void *write_pipe(void *arg)
{
    struct copy *c = arg;

    thread_stand_back();
    /* LMDB leaves free pages out and numbers the others anew. It would write as
     * fast as it can; a full pipe holds it back. */
    c->read_err =
        mdb_env_copyfd2(c->store->env->mdb, c->pipe[1], MDB_CP_COMPACT);
    close(c->pipe[1]);
    return NULL;
}

/* A whole piece, less at the end only. */
static int fill_piece(struct copy *c, size_t *len)
{
    *len = 0;
    while (*len < PIECE_BYTES) {
        ssize_t n = read(c->pipe[0], c->piece + *len, PIECE_BYTES - *len);

        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return err_errno(&c->msg, errno, "read the copy");
        if (n == 0)
            break;
        *len += (size_t)n;
    }
    return 0;
}

static int write_piece(struct copy *c, size_t len)
{
    size_t done = 0;
    int err = 0;

    while (done < len) {
        ssize_t n =
            pwrite(c->out, c->piece + done, len - done, (off_t)(c->at + done));

        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return err_errno(&c->msg, errno, "write");
        done += (size_t)n;
    }
    /* What piled up in the cache would be written by the sync at the end, all at
     * once, and the log's writes would queue behind it. */
    if (!c->store->config.no_sync)
        err = file_push(c->out, c->at, len, &c->msg);
    c->at += len;
    return err;
}

static void log_progress(struct copy *c, uint64_t now_ns)
{
    uint64_t all = c->expected > c->at ? c->expected : c->at;

    if (now_ns - c->said_ns < SAY_EVERY_NS)
        return;
    c->said_ns = now_ns;
    log_info("defragmenting", LOG_STR("path", c->store->dir),
             LOG_U64("copied-bytes", c->at), LOG_U64("of-bytes", all),
             LOG_U64("percent", all == 0 ? 100 : c->at * 100 / all));
}

static void *carry_pipe(void *arg)
{
    struct copy *c = arg;
    struct store_shed shed = {0};
    size_t len = PIECE_BYTES;

    thread_stand_back();
    while (c->err == 0 && len == PIECE_BYTES) {
        c->err = fill_piece(c, &len);
        if (c->err == 0 && len > 0)
            c->err = write_piece(c, len);
        if (c->err == 0 && store_ends_jobs(c->store))
            c->err = err_set(&c->msg, ERR_STOPPED, "the member stops");
        store_shed(&shed, c->store->env, bytes_of(NULL, len));
        store_rest(c->store, &c->since_ns);
        log_progress(c, clock_mono_ns());
    }
    /* After an error this ends LMDB's writing as well. */
    close(c->pipe[0]);
    return NULL;
}

static int refuse_disk(struct copy *c, uint64_t room)
{
    char *copy = size_text(c->expected);
    char *log = size_text(room);
    int err = err_set(&c->msg, ERR_NOSPC,
                      "the disk has no room for a copy of %s and %s for the "
                      "log meanwhile: free some, or stop the member and run "
                      "chorad defrag",
                      copy, log);

    free(copy);
    free(log);
    return err;
}

/* The log grows while this takes its time, and none of it goes before the store
 * is flushed again: without room for it the member would end. A small copy is
 * made all the same, as it may be what gives a small disk its room back. */
static int leave_room(struct copy *c)
{
    uint64_t room = c->store->config.keep_free;
    struct statvfs fs;

    if (room > c->expected * LOG_PACE)
        room = c->expected * LOG_PACE;
    if (room == 0 || fstatvfs(c->out, &fs) != 0 ||
        (uint64_t)fs.f_bavail * fs.f_frsize >= c->expected + room)
        return 0;
    return refuse_disk(c, room);
}

/* Blocks for all of it, so that a disk without the room is found now. */
static int allocate(struct copy *c)
{
    int err = leave_room(c);

    if (err < 0)
        return err;
    if (c->expected == 0 || fallocate(c->out, 0, 0, (off_t)c->expected) == 0 ||
        errno == EOPNOTSUPP || errno == ENOSYS)
        return 0;
    return err_errno(&c->msg, errno, "allocate %llu bytes",
                     (unsigned long long)c->expected);
}

static int start_copy_thread(struct copy *c, pthread_t *thread,
                             void *(*run)(void *arg), const char *name)
{
    int err = pthread_create(thread, NULL, run, c);

    if (err != 0)
        return err_errno(&c->msg, err, "start a thread");
    (void)pthread_setname_np(*thread, name);
    return 0;
}

/* Both threads end when either does: the pipe breaks. */
static int run_threads(struct copy *c)
{
    pthread_t reader;
    pthread_t carrier;
    int err;

    if (pipe2(c->pipe, O_CLOEXEC) != 0)
        return err_errno(&c->msg, errno, "make a pipe");
    err = start_copy_thread(c, &reader, write_pipe, "defrag-read");
    if (err < 0) {
        close(c->pipe[0]);
        close(c->pipe[1]);
        return err;
    }
    err = start_copy_thread(c, &carrier, carry_pipe, "defrag-write");
    if (err < 0)
        close(c->pipe[0]);
    else
        pthread_join(carrier, NULL);
    pthread_join(reader, NULL);
    if (err == 0)
        err = c->err;
    return err < 0 ? err : store_err(&c->msg, c->read_err, "copy the store");
}

static int copy_to(struct copy *c)
{
    int err = allocate(c);

    if (err < 0)
        return err;
    c->piece = mem_alloc(PIECE_BYTES);
    err = run_threads(c);
    free(c->piece);
    /* What was allocated is an estimate. */
    if (err == 0 && ftruncate(c->out, (off_t)c->at) != 0)
        err = err_errno(&c->msg, errno, "truncate");
    if (err == 0 && !c->store->config.no_sync && fsync(c->out) != 0)
        err = err_errno(&c->msg, errno, "sync");
    return err;
}

int store_copy(struct store *store, const char *path, uint64_t expected,
               struct errmsg *msg)
{
    struct copy c = {
        .store = store,
        .expected = expected,
        .said_ns = clock_mono_ns(),
    };
    int err;

    c.out = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (c.out < 0)
        return err_errno(msg, errno, "%s", path);
    err = copy_to(&c);
    if (err < 0)
        err = err_set(msg, err, "%s: %s", path, c.msg.text);
    if (close(c.out) != 0 && err == 0)
        err = err_errno(msg, errno, "%s", path);
    return err;
}
