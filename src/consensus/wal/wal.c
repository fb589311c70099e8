/* Creates, opens and closes a WAL. */
#include "chorad/wal.h"
#include "chorad/base/check.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/rare.h"
#include "internal.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- making and freeing -------------------------------------------------- */

static int new_wal(struct wal **out, const char *dir,
                   const struct wal_options *options, struct errmsg *msg)
{
    int dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir_fd < 0)
        return err_errno(msg, errno, "%s", dir);
    struct wal *wal = mem_zalloc(sizeof(*wal));
    wal->dir = mem_strdup(dir);
    wal->dir_fd = dir_fd;
    wal->fd = -1;
    if (options != NULL)
        wal->options = *options;
    if (wal->options.segment_bytes == 0)
        wal->options.segment_bytes = WAL_SEGMENT_BYTES;
    CHECK(pthread_mutex_init(&wal->lock, NULL) == 0);
    wal_prealloc_init(&wal->prealloc, dir, dir_fd, wal->options.segment_bytes);
    wal->metrics = wal_metrics();
    *out = wal;
    return 0;
}

static void free_wal(struct wal *wal)
{
    wal_prealloc_close(&wal->prealloc);
    for (size_t i = 0; i < wal->count; i++)
        /* Closing a segment releases its lock. */
        (void)close(wal->segments[i].fd);
    free(wal->segments);
    (void)pthread_mutex_destroy(&wal->lock);
    (void)close(wal->dir_fd);
    buf_close(&wal->metadata);
    free(wal->buf);
    free(wal->path);
    free(wal->dir);
    free(wal);
}

int wal_close(struct wal *wal, struct errmsg *msg)
{
    if (wal == NULL)
        return 0;
    int err = wal_sync(wal, msg);
    /* A sync mark states only what was synced before its write, so one more is
     * written to cover the last records. */
    if (err == 0 && wal->has_written)
        err = wal_write_marked(wal, msg);
    if (err == 0 && wal->has_written)
        err = wal_datasync(wal, msg);
    free_wal(wal);
    return err;
}

void wal_push_segment(struct wal *wal, struct wal_name name, int fd,
                      uint64_t size)
{
    CHECK(wal->len == wal->written);
    wal->limit =
        size < wal->options.segment_bytes ? size : wal->options.segment_bytes;
    wal->fill_at =
        wal->options.unsafe_no_fsync ? UINT64_MAX : wal->limit - wal->limit / 2;
    /* wal_release may be removing old segments from the array concurrently. */
    CHECK(pthread_mutex_lock(&wal->lock) == 0);
    wal->segments =
        mem_realloc(wal->segments, (wal->count + 1) * sizeof(wal->segments[0]));
    if (wal->count > 0)
        wal->segments[wal->count - 1].synced = wal->synced;
    wal->segments[wal->count++] = (struct wal_segment){name, fd, 0};
    wal->synced = 0;
    CHECK(pthread_mutex_unlock(&wal->lock) == 0);
    wal->fd = fd;
    wal->seq = name.seq;
}

/* ---- create -------------------------------------------------------------- */

/* Returns the size limit for a segment that has no space allocated after
 * `offset`. The segment is kept short, because filling a whole one with zeros
 * would delay startup. */
static uint64_t first_end(const struct wal *wal, uint64_t offset)
{
    uint64_t end = wal->options.segment_bytes;

    if (end > offset + WAL_FIRST_BYTES)
        end = offset + WAL_FIRST_BYTES;
    return end > offset ? end : offset;
}

/* Allocates the file up to `end`, and fills it with zeros from `offset` on. */
static int fill_first(const struct wal *wal, int fd, const char *path,
                      uint64_t offset, uint64_t end, struct errmsg *msg)
{
    if (end == offset)
        return 0;
    struct wal_zeros zeros = {
        .fd = fd, .path = path, .offset = offset, .end = end};
    int err = wal_fd_allocate(fd, path, end, msg);
    if (err == 0 && !wal->options.unsafe_no_fsync)
        err = wal_fd_zero(&zeros, msg);
    return err;
}

/* Creates the first segment. It is renamed only after it is synced, so a crash
 * leaves either a valid WAL or none. */
static int create_first(struct wal *wal, struct errmsg *msg)
{
    struct wal_name name = {0, 0};
    char text[WAL_NAME_SIZE];
    uint64_t size = first_end(wal, 0);
    int fd;
    int err = wal_tmp_make(&fd, wal->dir_fd, wal->prealloc.path, size, msg);

    if (err < 0)
        return err;
    err = fill_first(wal, fd, wal->prealloc.path, 0, size, msg);
    wal_push_segment(wal, name, fd, size);
    wal->path = wal_segment_path(wal->dir, name);
    if (err == 0)
        err = wal_set_end(wal, 0, msg);
    wal_put_head(wal);
    /* Replay starts at a snapshot record, so every WAL needs one. As in etcd,
     * the first has index 0 and represents the empty state. */
    wal_put_snapshot(wal, 0, 0, NULL);
    if (err == 0)
        err = wal_sync(wal, msg);
    wal_name_print(text, name);
    if (err == 0 && renameat(wal->dir_fd, WAL_TMP_NAME, wal->dir_fd, text) != 0)
        err = err_errno(msg, errno, "%s: rename", wal->prealloc.path);
    if (err < 0) {
        (void)unlinkat(wal->dir_fd, WAL_TMP_NAME, 0);
        return err;
    }
    return wal_fd_sync_dir(wal->dir_fd, wal->dir, msg);
}

int wal_create(struct wal **out, const char *dir,
               const struct wal_options *options,
               const struct wal_metadata *metadata, struct errmsg *msg)
{
    uint8_t data[WAL_METADATA_MAX];
    struct wal *wal = NULL;
    bool exists;
    int err = wal_exists(dir, &exists, msg);

    /* An existing WAL is never replaced, because it may hold acknowledged
     * entries. */
    if (err == 0 && exists)
        err = err_set(msg, ERR_EXISTS,
                      "%s: a WAL already exists; use an empty directory", dir);
    if (err == 0)
        err = file_make_dirs(dir, msg);
    if (err == 0)
        err = new_wal(&wal, dir, options, msg);
    if (err < 0)
        return err;
    CHECK(wal != NULL);
    size_t len = (size_t)(wal_metadata_put(data, metadata) - data);
    buf_append(&wal->metadata, data, len);
    err = create_first(wal, msg);
    if (err < 0) {
        free_wal(wal);
        return err;
    }
    wal_prealloc_start(&wal->prealloc);
    *out = wal;
    return 0;
}

/* ---- open ---------------------------------------------------------------- */

/* Copies a torn segment for later inspection. If the disk is full, which may
 * have caused the torn write, startup continues without the copy. */
static int keep_broken_copy(const struct wal_replay *replay, int fd,
                            const char *path, struct errmsg *msg)
{
    char *broken = mem_printf("%s" WAL_BROKEN, path);
    int err = wal_fd_copy(fd, path, broken, msg);

    if (err < 0)
        (void)unlink(broken);
    if (err == 0)
        log_warn("truncated a torn write at the end of the WAL",
                 LOG_STR("path", path), LOG_U64("offset", replay->offset),
                 LOG_STR("copy", broken));
    else if (err == ERR_NOSPC)
        log_warn("truncated a torn write at the end of the WAL; no disk space "
                 "for a backup copy",
                 LOG_STR("path", path), LOG_U64("offset", replay->offset));
    free(broken);
    return err == ERR_NOSPC ? 0 : err;
}

/* Truncates the last segment after its valid records, unless only zeros follow
 * them. The remains of a torn write must never be read as records later. */
static int clear_tail(struct wal_replay *replay, int fd, const char *path,
                      struct errmsg *msg)
{
    bool clean = true;
    int err = 0;

    if (!replay->torn)
        err =
            wal_fd_is_zero(fd, path, replay->offset, replay->size, &clean, msg);
    if (err < 0 || (clean && !replay->torn))
        return err;
    MARK_RARE("wal: tail is cleared");
    replay->torn = true;
    err = keep_broken_copy(replay, fd, path, msg);
    if (err == 0 && ftruncate(fd, (off_t)replay->offset) != 0)
        err = err_errno(msg, errno, "%s: ftruncate", path);
    replay->size = replay->offset;
    return err;
}

/* Prepares the last segment for appending and syncs it. A killed process may
 * have left unsynced records, and this member is about to rely on them. */
static int prepare_tail(struct wal_replay *replay, const struct wal *wal,
                        struct errmsg *msg)
{
    const struct wal_segment *last = &replay->segments[replay->count - 1];
    char *path = wal_segment_path(replay->dir, last->name);
    int err = clear_tail(replay, last->fd, path, msg);

    if (err == 0 && replay->size <= replay->offset) {
        replay->size = first_end(wal, replay->offset);
        err =
            fill_first(wal, last->fd, path, replay->offset, replay->size, msg);
    }
    if (err == 0 && !wal->options.unsafe_no_fsync && fsync(last->fd) != 0)
        err = err_errno(msg, errno, "%s: fsync", path);
    if (err == 0 && !wal->options.unsafe_no_fsync)
        err = wal_fd_sync_dir(wal->dir_fd, wal->dir, msg);
    free(path);
    return err;
}

static int adopt_segments(struct wal *wal, struct wal_replay *replay,
                          const struct wal_contents *contents,
                          struct errmsg *msg)
{
    for (size_t i = replay->start; i < replay->count; i++) {
        struct wal_segment *segment = &replay->segments[i];
        wal_push_segment(wal, segment->name, segment->fd, replay->size);
        wal->synced = segment->synced;
        if (i + 1 == replay->count)
            wal->path = wal_segment_path(wal->dir, segment->name);
        /* The WAL owns the fd now, so wal_replay_close must not close it. */
        segment->fd = -1;
    }
    wal->crc = replay->crc;
    wal->salt = replay->salt;
    wal->metadata = replay->metadata;
    replay->metadata = (struct buf){0};
    wal->hard_state = contents->hard_state;
    wal->last_index = replay->last_index;
    return wal_set_end(wal, replay->offset, msg);
}

int wal_open(struct wal **out, const char *dir,
             const struct wal_options *options, struct wal_contents *contents,
             struct errmsg *msg)
{
    struct wal_replay replay = {
        .dir = dir,
        .write = true,
        .options = options != NULL ? *options : (struct wal_options){0},
    };
    struct wal *wal = NULL;

    *contents = (struct wal_contents){0};
    int err = new_wal(&wal, dir, options, msg);
    if (err < 0)
        return err;
    CHECK(wal != NULL);
    /* The replay completes before anything is modified, so a damaged WAL stays
     * unchanged. */
    err = wal_replay(&replay, contents, msg);
    if (err < 0)
        goto err_after_wal;
    err = prepare_tail(&replay, wal, msg);
    if (err == 0)
        err = adopt_segments(wal, &replay, contents, msg);
    if (err < 0)
        goto err_after_replay;
    contents->repaired = replay.torn;
    wal_replay_close(&replay);
    /* A leftover temporary file is removed instead of reused. It can carry a
     * writeback error that the previous process never collected, and the next
     * segment's first sync would report it. FUSE records EINTR in this way when
     * a process is killed in fallocate. */
    (void)unlinkat(wal->dir_fd, WAL_TMP_NAME, 0);
    wal_prealloc_start(&wal->prealloc);
    *out = wal;
    return 0;

err_after_replay:
    wal_contents_close(contents);
err_after_wal:
    wal_replay_close(&replay);
    free_wal(wal);
    return err;
}

void wal_observe(struct wal *wal, struct wal_observer observer)
{
    wal->observer = observer;
}
