/* Writes to the files of the audit log, rotates them, and yields disk space to the member. A
 * file is opened for each write, so another program may move or delete it. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/units.h"
#include "chorad/logrotate.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- rotation and disk space ---- */

static int rotate_audit_file(struct audit_file *file, struct errmsg *msg)
{
    int64_t time_ms = (int64_t)(clock_wall_ns() / NS_PER_MS);
    struct log_backup *backups;
    size_t n;
    char *name;
    int err = log_backups_list(file->path, false, &backups, &n);

    if (err < 0)
        return err_set(msg, err, "cannot list the backups of %s", file->path);
    /* The names give the order of the files, even if the clock is set back. */
    if (n > 0 && backups[0].time_ms >= time_ms)
        time_ms = backups[0].time_ms + 1;
    for (size_t i = file->max_backups - 1; i < n && err == 0; i++)
        if (unlink(backups[i].path) != 0 && errno != ENOENT)
            err = err_errno(msg, errno, "%s", backups[i].path);
    name = log_backup_path(file->path, time_ms, false);
    if (err == 0 && rename(file->path, name) != 0)
        err = err_errno(msg, errno, "%s", name);
    if (err == 0)
        file->bytes = 0;
    free(name);
    log_backups_free(backups, n);
    return err;
}

static bool is_on_device(const char *path, dev_t device)
{
    struct stat st;

    return stat(path, &st) == 0 && st.st_dev == device;
}

static bool leaves_reserve(const struct audit_files *files,
                           const struct audit_file *file, int fd, size_t len)
{
    struct stat st;

    return file_free_bytes(fd) >= atomic_load(&file->reserve_bytes) + len ||
           fstat(fd, &st) != 0 ||
           (!is_on_device(files->data_dir, st.st_dev) &&
            !is_on_device(files->wal_dir, st.st_dev));
}

/* Deletes the file's backups, the oldest first, until `len` bytes leave the reserve. */
static int yield_disk_space(const struct audit_files *files,
                            const struct audit_file *file, int fd, size_t len,
                            struct errmsg *msg)
{
    bool fits = leaves_reserve(files, file, fd, len);
    struct log_backup *backups;
    size_t n;

    if (!fits && log_backups_list(file->path, false, &backups, &n) == 0) {
        for (size_t i = n; i > 0 && !fits; i--) {
            (void)unlink(backups[i - 1].path);
            fits = leaves_reserve(files, file, fd, len);
        }
        log_backups_free(backups, n);
    }
    return fits ? 0
                : err_set(msg, ERR_BUSY,
                          "the member needs the free space of the disk");
}

void audit_disk_check(const struct audit_files *files,
                      const struct audit_file *file)
{
    int fd = open(files->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (fd < 0)
        return;
    (void)yield_disk_space(files, file, fd, 0, NULL);
    (void)close(fd);
}

/* ---- appending ---- */

int audit_disk_open(const struct audit_files *files,
                    const struct audit_file *file, struct errmsg *msg)
{
    const int flags = O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC;
    int fd = open(file->path, flags, 0600);

    /* The parent is not created again, because it may be a data directory that was deleted. */
    if (fd < 0 && errno == ENOENT && mkdir(files->dir, 0700) == 0)
        fd = open(file->path, flags, 0600);
    return fd >= 0 ? fd : err_errno(msg, errno, "%s", file->path);
}

static int try_audit_write(const struct audit_files *files,
                           struct audit_file *file, struct bytes lines,
                           struct errmsg *msg)
{
    int fd = audit_disk_open(files, file, msg);
    off_t size = fd >= 0 ? lseek(fd, 0, SEEK_END) : 0;
    int err = fd >= 0 ? yield_disk_space(files, file, fd, lines.len, msg) : fd;

    if (err == 0 && size > 0 && (uint64_t)size + lines.len > file->max_bytes) {
        (void)close(fd);
        err = rotate_audit_file(file, msg);
        fd = err == 0 ? audit_disk_open(files, file, msg) : err;
        err = fd >= 0 ? 0 : fd;
        size = 0;
    }
    if (err == 0) {
        err = file_write_all(fd, lines.data, lines.len, msg);
        if (err < 0 && ftruncate(fd, size) != 0)
            errno = 0; /* a search counts the partial line as damaged */
    }
    if (err == 0 && file->bytes == 0)
        file->begun_ms = clock_wall_ns() / NS_PER_MS;
    if (err == 0 && size >= 0)
        file->bytes = (uint64_t)size + lines.len;
    if (fd >= 0)
        (void)close(fd);
    return err;
}

/* Deletes the kind's oldest file, even the current one. Returns false if there is none. */
static bool delete_oldest_file(struct audit_files *files,
                               Chorad__AuditKind kind)
{
    struct audit_file *file = &files->of[kind];
    struct log_backup *backups;
    size_t n;
    bool has_deleted = log_backups_list(file->path, false, &backups, &n) == 0 &&
                       (n > 0 || file->bytes > 0) &&
                       unlink(n > 0 ? backups[n - 1].path : file->path) == 0;

    if (has_deleted && n == 0) {
        file->bytes = 0;
        audit_files_add_gap(
            files, kind,
            &(struct audit_gap){0, file->begun_ms, {"the disk was full"}});
    }
    log_backups_free(backups, n);
    return has_deleted;
}

/* Puts yield to all lines, and deletes to those that are never routine. The rare changes stay,
 * because another program may take whatever space is freed. */
static bool free_audit_disk(struct audit_files *files,
                            const struct audit_file *file)
{
    bool is_frequent = file == &files->of[AUDIT_PUTS] ||
                       file == &files->of[AUDIT_DELETES] ||
                       file == &files->of[AUDIT_REFUSALS];

    return delete_oldest_file(files, AUDIT_PUTS) ||
           (!is_frequent && delete_oldest_file(files, AUDIT_DELETES));
}

int audit_disk_write(struct audit_files *files, struct audit_file *file,
                     struct bytes lines, struct errmsg *msg)
{
    int err = try_audit_write(files, file, lines, msg);

    /* Other files may have filled a disk on which the log keeps no reserve. */
    while (err == ERR_NOSPC && free_audit_disk(files, file))
        err = try_audit_write(files, file, lines, msg);
    return err;
}
