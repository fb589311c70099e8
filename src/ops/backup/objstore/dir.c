/* Creates, reads and deletes objects that are files below a directory. */
#include "dir.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"

#include "chorad/base/writeback.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The location is usually on another disk than the WAL, so an upload takes larger steps. */
#define UPLOAD_STEP_BYTES ((uint64_t)1 << 20)

struct dir_sink {
    struct byte_sink base;
    struct objstore *store;
    char *path;
    char *dir;
    char *upload;
    int fd;
    uint64_t written;
    struct writeback writeback;
};

static int dir_sink_write(struct byte_sink *base, struct bytes data,
                          struct errmsg *msg)
{
    struct dir_sink *sink = (struct dir_sink *)base;
    int err = objstore_check_canceled(sink->store, msg);

    if (err == 0)
        err = file_write_all(sink->fd, data.data, data.len, msg);
    sink->written += data.len;
    if (err == 0)
        err = writeback_advance(
            &sink->writeback, sink->fd,
            sink->written - sink->written % UPLOAD_STEP_BYTES, msg);
    return err < 0 ? err_wrap(msg, err, "%s", sink->path) : 0;
}

static bool is_same_file(int fd, const char *path)
{
    struct stat a;
    struct stat b;

    return fstat(fd, &a) == 0 && stat(path, &b) == 0 && a.st_dev == b.st_dev &&
           a.st_ino == b.st_ino;
}

/* Gives the upload its final name without replacing an existing object. Tries a
 * rename and then a hard link, because NFS has no RENAME_NOREPLACE, and FAT and
 * some SMB shares have no hard links. */
static int publish_upload(const struct dir_sink *sink, struct errmsg *msg)
{
    int errnum;

    if (renameat2(AT_FDCWD, sink->upload, AT_FDCWD, sink->path,
                  RENAME_NOREPLACE) == 0)
        return 0;
    if (errno != EEXIST && link(sink->upload, sink->path) == 0)
        return 0;
    errnum = errno;
    /* NFS reports EEXIST when it repeats a link whose response was lost. */
    if (is_same_file(sink->fd, sink->path))
        return 0;
    if (errnum == ENOENT)
        return err_set(msg, ERR_IO,
                       "create %s: another process removed the upload",
                       sink->path);
    return err_errno(msg, errnum, "create %s", sink->path);
}

static int dir_sink_finish(struct byte_sink *base, struct errmsg *msg)
{
    struct dir_sink *sink = (struct dir_sink *)base;
    int err = objstore_check_canceled(sink->store, msg);

    if (err < 0)
        return err;
    if (fsync(sink->fd) != 0)
        return err_errno(msg, errno, "fsync %s", sink->upload);
    objstore_dir_enter(sink->store);
    err = publish_upload(sink, msg);
    if (err == 0)
        err = file_sync_dir(sink->dir, msg);
    objstore_dir_leave(sink->store);
    return err;
}

static void dir_sink_close(struct byte_sink *base)
{
    struct dir_sink *sink = (struct dir_sink *)base;

    if (sink->fd >= 0) {
        (void)close(sink->fd);
        objstore_dir_enter(sink->store);
        (void)unlink(sink->upload);
        objstore_dir_leave(sink->store);
    }
    free(sink->path);
    free(sink->dir);
    free(sink->upload);
    free(sink);
}

int objstore_dir_check_root(const struct objstore *store, struct errmsg *msg)
{
    struct stat st;

    if (store->requires_directory && stat(store->location, &st) != 0 &&
        errno == ENOENT)
        return err_set(
            msg, ERR_IO,
            "the backup directory %s is gone: mount it, or create it "
            "if it is new or was deleted on purpose",
            store->location);
    return 0;
}

static int dir_create(struct objstore *store, const char *name,
                      struct byte_sink **out, struct errmsg *msg)
{
    struct dir_sink *sink = mem_zalloc(sizeof(*sink));
    const char *slash;
    char *existing;
    int err;

    sink->base =
        (struct byte_sink){dir_sink_write, dir_sink_finish, dir_sink_close};
    sink->store = store;
    sink->fd = -1;
    /* A base snapshot can be as large as the database. */
    sink->writeback.evicts = true;
    sink->path = mem_printf("%s/%s", store->location, name);
    slash = strrchr(sink->path, '/');
    sink->dir = mem_printf("%.*s", (int)(slash - sink->path), sink->path);
    sink->upload = mem_printf("%s/" DIR_UPLOAD_PREFIX "%016" PRIx64 "%s",
                              sink->dir, random_u64(), slash + 1);
    objstore_dir_enter(store);
    existing = file_nearest_existing(sink->dir);
    err = objstore_dir_check_root(store, msg);
    if (err == 0)
        err = file_make_dirs(sink->dir, msg);
    if (err == 0) {
        sink->fd =
            open(sink->upload, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (sink->fd < 0)
            err = err_errno(msg, errno, "create %s", sink->path);
    }
    if (err == 0)
        objstore_dir_give(store, existing, sink->dir, sink->fd);
    objstore_dir_leave(store);
    free(existing);
    if (err < 0) {
        dir_sink_close(&sink->base);
        /* Callers would take these two codes to mean that the object itself
         * exists or is missing. */
        return err == ERR_EXISTS || err == ERR_NOTFOUND ? ERR_IO : err;
    }
    *out = &sink->base;
    return 0;
}

struct dir_source {
    struct byte_source base;
    struct objstore *store;
    char *path;
    int fd;
};

static int dir_source_read(struct byte_source *base, void *out, size_t cap,
                           size_t *len, struct errmsg *msg)
{
    struct dir_source *source = (struct dir_source *)base;
    int err = objstore_check_canceled(source->store, msg);
    ssize_t n;

    if (err < 0)
        return err;
    do
        n = read(source->fd, out, cap);
    while (n < 0 && errno == EINTR);
    if (n < 0)
        return err_errno(msg, errno, "read %s", source->path);
    *len = (size_t)n;
    return 0;
}

static void dir_source_close(struct byte_source *base)
{
    struct dir_source *source = (struct dir_source *)base;

    if (source->fd >= 0)
        (void)close(source->fd);
    free(source->path);
    free(source);
}

static int dir_read(struct objstore *store, const char *name,
                    struct byte_source **out, uint64_t *size,
                    struct errmsg *msg)
{
    struct dir_source *source = mem_alloc(sizeof(*source));
    struct stat st = {0};
    int err = 0;

    source->base = (struct byte_source){dir_source_read, dir_source_close};
    source->store = store;
    source->path = mem_printf("%s/%s", store->location, name);
    objstore_dir_enter(store);
    /* Without O_NONBLOCK, opening a FIFO would block. */
    source->fd = open(source->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (source->fd < 0 || fstat(source->fd, &st) != 0)
        err = err_errno(msg, errno, "open %s", source->path);
    else if (!S_ISREG(st.st_mode))
        err = err_set(msg, ERR_IO, "%s is not a regular file", source->path);
    objstore_dir_leave(store);
    if (err < 0) {
        dir_source_close(&source->base);
        return err;
    }
    *size = (uint64_t)st.st_size;
    *out = &source->base;
    return 0;
}

/* Empty directories stay: removing one would race with a writer. */
static int dir_remove(struct objstore *store, const char *name,
                      struct errmsg *msg)
{
    char *path = mem_printf("%s/%s", store->location, name);
    int err = 0;

    objstore_dir_enter(store);
    if (unlink(path) != 0 && errno != ENOENT)
        err = err_errno(msg, errno, "delete %s", path);
    objstore_dir_leave(store);
    free(path);
    return err;
}

const struct objstore_backend objstore_dir_backend = {
    .create = dir_create,
    .read = dir_read,
    .list = objstore_dir_list,
    .remove = dir_remove,
    .abort_uploads = objstore_dir_abort_uploads,
};
