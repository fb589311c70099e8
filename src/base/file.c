/* Reads and writes whole files, and manages directories. */
#include "chorad/base/file.h"
#include "chorad/base/units.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

static int open_retrying(const char *path, int flags, mode_t mode)
{
    int fd;

    do {
        fd = open(path, flags | O_CLOEXEC, mode);
        /* On network file systems, a signal can interrupt open. */
    } while (fd < 0 && errno == EINTR);
    return fd;
}

/* Reads to the end of the file. Each read fills the buffer's free space, and
 * the buffer doubles, so a large file needs few system calls. */
static int read_rest(int fd, const char *path, size_t max, struct buf *out,
                     struct errmsg *msg)
{
    size_t start = out->len;

    for (;;) {
        uint8_t *at = buf_reserve(out, 4096);
        ssize_t n = read(fd, at, out->cap - out->len);

        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return err_errno(msg, errno, "read %s", path);
        if (n == 0)
            return 0;
        out->len += (size_t)n;
        /* Check the size while reading, because it is not known in advance for
         * a file in /proc or a growing file. */
        if (out->len - start > max)
            return err_set(msg, ERR_TOOBIG,
                           "%s: the file exceeds the limit of %zu bytes", path,
                           max);
    }
}

int file_read(const char *path, size_t max, struct buf *out, struct errmsg *msg)
{
    size_t start = out->len;
    int fd = open_retrying(path, O_RDONLY, 0);
    int err;

    if (fd < 0)
        return err_errno(msg, errno, "open %s", path);
    err = read_rest(fd, path, max, out, msg);
    if (err < 0)
        out->len = start;
    (void)close(fd);
    return err;
}

int file_write_all(int fd, const void *data, size_t len, struct errmsg *msg)
{
    const uint8_t *at = data;

    while (len > 0) {
        ssize_t n = write(fd, at, len);

        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return err_errno(msg, errno, "write");
        at += n;
        len -= (size_t)n;
    }
    return 0;
}

int file_read_at(int fd, uint64_t at, void *out, size_t len, struct errmsg *msg)
{
    for (size_t done = 0; done < len;) {
        ssize_t n =
            pread(fd, (uint8_t *)out + done, len - done, (off_t)(at + done));

        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return err_errno(msg, n < 0 ? errno : EIO, "read at byte %" PRIu64,
                             at + done);
        done += (size_t)n;
    }
    return 0;
}

/* An existing name is replaced, because it may be a link that another user has left. */
static int open_new_file(const char *path, mode_t mode)
{
    int fd = open_retrying(path, O_WRONLY | O_CREAT | O_EXCL, mode);

    return fd < 0 && errno == EEXIST && unlink(path) == 0
               ? open_retrying(path, O_WRONLY | O_CREAT | O_EXCL, mode)
               : fd;
}

static int write_synced(const char *path, const void *data, size_t len,
                        mode_t mode, struct errmsg *msg)
{
    int fd = open_new_file(path, mode);
    int err;

    if (fd < 0)
        return err_errno(msg, errno, "open %s", path);
    err = file_write_all(fd, data, len, msg);
    if (err < 0) {
        err = err_wrap(msg, err, "%s", path);
        goto err_after_open;
    }
    if (fsync(fd) != 0) {
        err = err_errno(msg, errno, "fsync %s", path);
        goto err_after_open;
    }
    if (close(fd) != 0)
        return err_errno(msg, errno, "close %s", path);
    return 0;

err_after_open:
    (void)close(fd);
    return err;
}

/* Returns the directory that contains `path`. The caller frees it. */
static char *parent_dir(const char *path)
{
    size_t len = strlen(path);
    char *dir;

    while (len > 1 && path[len - 1] == '/')
        len--;
    while (len > 0 && path[len - 1] != '/')
        len--;
    while (len > 1 && path[len - 1] == '/')
        len--;
    if (len == 0)
        return mem_strdup(".");
    dir = mem_strdup(path);
    dir[len] = '\0';
    return dir;
}

/* fsync needs a descriptor of the directory, and so the permission to list it.
 * Without that, the whole file system is synced, through `entry` (which may be
 * NULL or missing) or through an unnamed file in the directory. */
static int sync_unlistable_dir(const char *dir, const char *entry,
                               struct errmsg *msg)
{
    int fd = entry != NULL
                 ? open_retrying(entry, O_RDONLY | O_NOFOLLOW | O_NONBLOCK, 0)
                 : -1;
    int err = 0;

    if (fd < 0)
        fd = open_retrying(dir, O_WRONLY | O_TMPFILE, 0600);
    if (fd < 0)
        return err_errno(msg, EACCES, "open %s", dir);
    if (syncfs(fd) != 0)
        err = err_errno(msg, errno, "syncfs %s", dir);
    (void)close(fd);
    return err;
}

/* A file's name is stored in its directory, so an fsync of the file alone does
 * not make the name durable. */
static int sync_dir_with(const char *dir, const char *entry, struct errmsg *msg)
{
    int fd = open_retrying(dir, O_RDONLY | O_DIRECTORY, 0);
    int err = 0;

    if (fd < 0)
        return errno == EACCES ? sync_unlistable_dir(dir, entry, msg)
                               : err_errno(msg, errno, "open %s", dir);
    if (fsync(fd) != 0)
        err = err_errno(msg, errno, "fsync %s", dir);
    (void)close(fd);
    return err;
}

static int sync_parent_dir(const char *path, struct errmsg *msg)
{
    char *dir = parent_dir(path);
    int err = sync_dir_with(dir, path, msg);

    free(dir);
    return err;
}

int file_write_atomic(const char *path, const void *data, size_t len,
                      mode_t mode, struct errmsg *msg)
{
    /* Write and sync a temporary file, rename it, then sync the directory. A
     * crash leaves either the old or the new file, never a partial one. */
    char *tmp = mem_printf("%s.tmp", path);
    int err = write_synced(tmp, data, len, mode, msg);

    if (err == 0 && rename(tmp, path) != 0)
        err = err_errno(msg, errno, "rename %s", tmp);
    if (err < 0)
        (void)unlink(tmp);
    free(tmp);
    return err < 0 ? err : sync_parent_dir(path, msg);
}

int file_rename_durably(const char *from, const char *to, struct errmsg *msg)
{
    if (rename(from, to) != 0)
        return err_errno(msg, errno, "rename %s", from);
    return sync_parent_dir(to, msg);
}

int file_remove_durably(const char *path, struct errmsg *msg)
{
    int err = file_remove_tree(path, msg);

    return err < 0 ? err : sync_parent_dir(path, msg);
}

int file_sync_dir(const char *path, struct errmsg *msg)
{
    return sync_dir_with(path, NULL, msg);
}

int file_sync_if_possible(const char *path, struct errmsg *msg)
{
    int fd = open_retrying(path, O_RDONLY, 0);
    int err = 0;

    if (fd < 0)
        return errno == ENOENT || errno == ENOTDIR || errno == EACCES
                   ? 0
                   : err_errno(msg, errno, "open %s", path);
    if (fsync(fd) != 0 && errno != EROFS && errno != EINVAL)
        err = err_errno(msg, errno, "fsync %s", path);
    (void)close(fd);
    return err;
}

/* The mode is 0700, because the directory may hold keys and password hashes. */
static int make_dir(const char *path, struct errmsg *msg)
{
    struct stat st;

    /* A new directory survives a crash only once its parent is synced. */
    if (mkdir(path, 0700) == 0)
        return sync_parent_dir(path, msg);
    if (errno != EEXIST)
        return err_errno(msg, errno, "mkdir %s", path);
    if (stat(path, &st) != 0)
        return err_errno(msg, errno, "stat %s", path);
    if (!S_ISDIR(st.st_mode))
        return err_set(msg, ERR_EXISTS, "%s is not a directory", path);
    return 0;
}

int file_make_dirs(const char *path, struct errmsg *msg)
{
    char *copy = mem_strdup(path);
    int err = 0;

    /* Create each ancestor, starting with the outermost. */
    for (char *p = copy; err == 0 && *p != '\0'; p++) {
        if (p == copy || *p != '/' || p[-1] == '/')
            continue;
        *p = '\0';
        err = make_dir(copy, msg);
        *p = '/';
    }
    if (err == 0)
        err = make_dir(copy, msg);
    free(copy);
    return err;
}

/* If the file system discards freed blocks (the `discard` mount option), a sync
 * waits for that: 0.3 ms per megabyte, measured on ext4. Small steps keep that
 * wait short. */
#define TRUNCATE_STEP_BYTES ((off_t)1 << 20)
#define TRUNCATE_PAUSE_NS (2 * NS_PER_MS)

/* Linux grants a write lease only on a file that is open nowhere else. An open
 * during the lease sends a signal to this process. SIGURG is chosen because it
 * is ignored by default. */
static bool is_only_opener(int fd)
{
    return fcntl(fd, F_SETSIG, SIGURG) == 0 &&
           fcntl(fd, F_SETLEASE, F_WRLCK) == 0 &&
           fcntl(fd, F_SETLEASE, F_UNLCK) == 0;
}

/* Freeing a large file at once keeps the file system's journal busy, which
 * delays WAL syncs. */
void file_truncate_gradually(int fd, const atomic_bool *stop)
{
    struct timespec pause = {0, TRUNCATE_PAUSE_NS};
    struct stat st;

    /* A file that has a hard link or a reader may be part of a backup, so it
     * must not be truncated. */
    if (fstat(fd, &st) != 0 || st.st_nlink > 0 || !is_only_opener(fd))
        return;
    for (off_t size = st.st_size; size > TRUNCATE_STEP_BYTES;) {
        if (stop != NULL && atomic_load(stop))
            return;
        size -= TRUNCATE_STEP_BYTES;
        if (ftruncate(fd, size) != 0)
            return;
        (void)nanosleep(&pause, NULL);
    }
}

int file_remove_slowly(const char *path, const atomic_bool *stop,
                       struct errmsg *msg)
{
    int fd = open_retrying(path, O_WRONLY | O_NOFOLLOW, 0);
    int err = file_remove_tree(path, msg);

    if (fd < 0)
        return err;
    /* Make the removal durable first. Otherwise a power failure could bring the
     * file back truncated. */
    if (err == 0)
        err = sync_parent_dir(path, msg);
    if (err == 0)
        file_truncate_gradually(fd, stop);
    (void)close(fd);
    return err;
}

bool file_exists(const char *path)
{
    struct stat st;

    return lstat(path, &st) == 0;
}

int file_check_exists(const char *path, bool *exists, struct errmsg *msg)
{
    *exists = file_exists(path);
    return *exists || errno == ENOENT || errno == ENOTDIR
               ? 0
               : err_errno(msg, errno, "%s", path);
}

uint64_t file_free_bytes(int fd)
{
    struct statvfs fs;

    if (fstatvfs(fd, &fs) != 0 || fs.f_blocks == 0 || fs.f_frsize == 0 ||
        fs.f_bavail > UINT64_MAX / fs.f_frsize)
        return UINT64_MAX;
    return (uint64_t)fs.f_bavail * fs.f_frsize;
}

char *file_nearest_existing(const char *path)
{
    char *copy = mem_strdup(path);
    char *at = copy;
    char *found;

    while (!file_exists(at) && strcmp(at, "/") != 0 && strcmp(at, ".") != 0)
        at = dirname(at);
    found = mem_strdup(at);
    free(copy);
    return found;
}

bool file_is_same(const char *a, const char *b)
{
    struct stat first;
    struct stat second;

    return stat(a, &first) == 0 && stat(b, &second) == 0 &&
           first.st_dev == second.st_dev && first.st_ino == second.st_ino;
}
