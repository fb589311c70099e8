/* Opens a log file, and replaces it with a new one when it is full. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include "chorad/base/units.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The pause after a failed rotation. */
#define RETRY_NS (10 * NS_PER_S)
/* The maximum number of backup names to try. */
#define NAME_TRIES 1000

struct rotated {
    struct log_rotation rotation;
    int64_t last_ms;   /* the timestamp of the last backup name tried, or 0 */
    uint64_t retry_ns; /* no rotation is attempted before this time */
};

static int open_append(const char *path, mode_t mode)
{
    int fd;

    do {
        fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, mode);
    } while (fd < 0 && errno == EINTR);
    return fd;
}

/* Creates the file's parent directories with mode 0755, as lumberjack does. */
static void make_dirs_above(const char *path)
{
    char *copy = mem_strdup(path);

    for (char *p = copy + 1; copy[0] != '\0' && *p != '\0'; p++) {
        if (*p != '/')
            continue;
        *p = '\0';
        (void)mkdir(copy, 0755);
        *p = '/';
    }
    free(copy);
}

/* A backup's name must be unused, because rename silently replaces a file. */
static bool is_name_taken(const char *name)
{
    char *gz = mem_printf("%s.gz", name);
    struct stat st;
    /* The original is checked first. The cleanup thread creates the .gz file
     * before it deletes the original, so the opposite order could miss both. */
    bool taken = lstat(name, &st) == 0 || lstat(gz, &st) == 0;

    free(gz);
    return taken;
}

/* Returns an unused backup name, or NULL. Its timestamp is later than that of
 * every earlier rotation by this process, even if two files fill up within one
 * millisecond or the clock is set back. */
static char *free_name(struct rotated *file, const char *path)
{
    int64_t now = (int64_t)(clock_wall_ns() / NS_PER_MS);
    int64_t first = now > file->last_ms ? now : file->last_ms + 1;

    for (int64_t i = 0; i < NAME_TRIES; i++) {
        char *name =
            log_backup_path(path, first + i, file->rotation.local_time);

        file->last_ms = first + i;
        if (!is_name_taken(name))
            return name;
        free(name);
    }
    return NULL;
}

/* The new file gets the old one's mode and, if permitted, its owner. */
static int open_alike(const char *path, int old_fd)
{
    struct stat old = {.st_mode = 0600};
    bool known = fstat(old_fd, &old) == 0;
    int fd = open_append(path, old.st_mode & 0777);

    if (fd >= 0 && known) {
        (void)fchmod(fd, old.st_mode & 0777);
        if (fchown(fd, old.st_uid, old.st_gid) != 0)
            errno = 0; /* the server's user remains the owner */
    }
    return fd;
}

/* Closes the old file only after the new one is open, so that logging can
 * continue after a failure. */
static int rotate_file(struct rotated *file, const char *path, int *current)
{
    char *backup = free_name(file, path);
    bool moved;
    int err = 0;
    int fd = -1;

    if (backup == NULL)
        return ERR_EXISTS;
    moved = rename(path, backup) == 0;
    /* ENOENT means that another process has moved or deleted the file. A new
     * one is still needed. */
    if (moved || errno == ENOENT)
        fd = open_alike(path, *current);
    if (fd < 0)
        err = err_errno(NULL, errno, "%s", path);
    if (fd < 0 && moved)
        (void)rename(backup, path);
    free(backup);
    if (fd < 0)
        return err;
    (void)close(*current);
    *current = fd;
    log_cleanup_start(path, &file->rotation);
    return 0;
}

/* An empty file accepts a line of any length. After a failed rotation, lines go
 * to the full file: a log that is too large is better than one with a gap. */
static int before_log_write(void *state, const char *path, int *fd, size_t len)
{
    struct rotated *file = state;
    off_t size = lseek(*fd, 0, SEEK_END);
    int err;

    if (size <= 0 || (uint64_t)size + len <= file->rotation.max_bytes ||
        clock_mono_ns() < file->retry_ns)
        return 0;
    err = rotate_file(file, path, fd);
    if (err < 0)
        file->retry_ns = clock_mono_ns() + RETRY_NS;
    return err;
}

static int open_rotated(const void *settings, const char *path, void **state)
{
    struct rotated *file;
    struct stat st;
    int fd;

    make_dirs_above(path);
    fd = open_append(path, 0600);
    if (fd < 0)
        return err_errno(NULL, errno, "%s", path);
    /* A pipe or a device is not rotated. */
    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode))
        return fd;
    file = mem_zalloc(sizeof(*file));
    file->rotation = *(const struct log_rotation *)settings;
    *state = file;
    log_cleanup_start(path, &file->rotation);
    return fd;
}

int logrotate_set_outputs(const char *const *outputs, size_t n,
                          const struct log_rotation *rotation, size_t *bad)
{
    const struct log_rotator rotator = {open_rotated, before_log_write,
                                        rotation};

    return log_set_rotated(outputs, n, &rotator, bad);
}
