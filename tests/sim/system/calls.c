/* The system calls of the members' code, on the simulated disks. */
#include "checks/rules.h"
#include "chorad/base/check.h"
#include "disk.h"
#include "faults/nemesis.h"
#include "plants/plant.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

PLANT(
    cache_trusted, "cache-trusted",
    "startup reads entries that a failed sync has left only in the page cache",
    "WAL pages whose sync has failed", FOCUS_BAD_DISKS);

/* Descriptors from here on are simulated. */
#define FD_BASE 100000

enum handle_kind { HANDLE_FREE, HANDLE_FILE, HANDLE_EVENT, HANDLE_PIPE };

/* Both ends share it. */
struct pipe {
    struct buf data;
    size_t taken;
    unsigned writers;
    unsigned readers;
};

struct handle {
    enum handle_kind kind;
    struct life *life;
    struct file *file;
    char *path;
    uint64_t offset;
    uint64_t count; /* of an eventfd */
    uv_poll_t *poll;
    bool direct;
    bool dsync;
    bool writes; /* the writing end */
    struct pipe *pipe;
};

static struct handle *handles;
static size_t handle_count;

static int new_handle(struct handle h)
{
    size_t i = 0;

    h.life = sim.life;
    while (i < handle_count && handles[i].kind != HANDLE_FREE)
        i++;
    if (i == handle_count) {
        handles = mem_realloc(handles, (handle_count + 1) * sizeof(*handles));
        handle_count++;
    }
    handles[i] = h;
    return FD_BASE + (int)i;
}

static struct handle *handle_of(int fd)
{
    CHECK(fd >= FD_BASE && (size_t)(fd - FD_BASE) < handle_count);
    struct handle *h = &handles[fd - FD_BASE];
    CHECK(h->kind != HANDLE_FREE);
    return h;
}

static int fail(int errnum)
{
    errno = errnum;
    return -1;
}

static const struct disk_faults *faults_of(const struct file *file)
{
    return disk_faults_at(file->slot, file->volume);
}

static bool no_space(const struct disk_faults *faults, bool grows)
{
    if (!faults->full || !grows)
        return false;
    sim.life->io_failed = true;
    errno = ENOSPC;
    return true;
}

static bool no_space_for_name(const char *path)
{
    return no_space(
        disk_faults_at((unsigned)(path[5] - '0'), disk_volume_of(path)), true);
}

/* ---- opening ------------------------------------------------------------ */

static int open_path(const char *path, int flags)
{
    struct file *file = disk_find(path);

    if (!disk_is_path(path))
        return fail(ENOENT);
    if (file == NULL && (!(flags & O_CREAT) || !disk_has_parent(path)))
        return fail(ENOENT);
    if (file != NULL && (flags & O_CREAT) && (flags & O_EXCL))
        return fail(EEXIST);
    if (file != NULL && (flags & O_DIRECTORY) && !file->is_dir)
        return fail(ENOTDIR);
    if (file == NULL && no_space_for_name(path))
        return -1;
    if (file == NULL)
        file = disk_make(path, false);
    else if (flags & O_TRUNC)
        disk_set_size(file, 0);
    file->refs++;
    return new_handle((struct handle){.kind = HANDLE_FILE,
                                      .file = file,
                                      .path = mem_strdup(path),
                                      .dsync = flags & O_DSYNC});
}

SIM_WRAP(int, open, const char *path, int flags, ...)
{
    return open_path(path, flags);
}

static char *path_at(int dir, const char *path)
{
    return mem_printf("%s/%s", handle_of(dir)->path, path);
}

SIM_WRAP(int, openat, int dir, const char *path, int flags, ...)
{
    char *full = path_at(dir, path);
    int fd = open_path(full, flags);

    free(full);
    return fd;
}

SIM_WRAP(int, eventfd, unsigned count, int flags)
{
    (void)flags;
    return new_handle((struct handle){.kind = HANDLE_EVENT, .count = count});
}

SIM_WRAP(int, pipe2, int fds[2], int flags)
{
    struct pipe *pipe = mem_zalloc(sizeof(*pipe));

    (void)flags;
    pipe->writers = pipe->readers = 1;
    fds[0] = new_handle((struct handle){.kind = HANDLE_PIPE, .pipe = pipe});
    fds[1] = new_handle(
        (struct handle){.kind = HANDLE_PIPE, .pipe = pipe, .writes = true});
    return 0;
}

static void close_pipe(const struct handle *h)
{
    struct pipe *pipe = h->pipe;

    *(h->writes ? &pipe->writers : &pipe->readers) -= 1;
    if (pipe->writers + pipe->readers == 0) {
        buf_close(&pipe->data);
        free(pipe);
    }
}

SIM_WRAP(int, close, int fd)
{
    struct handle *h;

    if (fd < FD_BASE)
        return __real_close(fd);
    h = handle_of(fd);
    if (h->kind == HANDLE_PIPE)
        close_pipe(h);
    if (h->kind == HANDLE_FILE)
        disk_unref(h->file);
    free(h->path);
    *h = (struct handle){0};
    return 0;
}

void calls_life_ended(const struct life *life)
{
    for (size_t i = 0; i < handle_count; i++)
        if (handles[i].kind != HANDLE_FREE && handles[i].life == life)
            (void)__wrap_close(FD_BASE + (int)i);
}

void calls_watch(int fd, uv_poll_t *poll)
{
    struct handle *h = handle_of(fd);

    CHECK(h->kind == HANDLE_EVENT);
    h->poll = poll;
    if (h->count > 0)
        loop_poll_ready(poll);
}

void calls_unwatch(const uv_poll_t *poll)
{
    for (size_t i = 0; i < handle_count; i++)
        if (handles[i].poll == poll)
            handles[i].poll = NULL;
}

/* Nothing of the real machine, such as /proc, may influence a run. */
SIM_WRAP(FILE *, fopen, const char *path, const char *mode)
{
    (void)mode;
    SIM_RULE(!disk_is_path(path), "fopen of %s is not simulated", path);
    errno = ENOENT;
    return NULL;
}

SIM_WRAP(int, socket, int domain, int type, int protocol)
{
    (void)protocol;
    sim_fail("socket(%d, %d) is not simulated", domain, type);
}

SIM_WRAP(void *, mmap, void *at, size_t len, int prot, int flags, int fd,
         off_t offset)
{
    if (fd >= FD_BASE)
        fd = disk_mirror(handle_of(fd)->file);
    return __real_mmap(at, len, prot, flags, fd, offset);
}

/* ---- reading and writing ------------------------------------------------ */

/* Bytes of [offset, offset + len) that are there. */
static size_t within(const struct file *file, size_t len, uint64_t offset)
{
    if (offset >= file->size)
        return 0;
    return len < file->size - offset ? len : (size_t)(file->size - offset);
}

SIM_WRAP(ssize_t, pread, int fd, void *out, size_t len, off_t offset)
{
    const struct handle *h = handle_of(fd);
    size_t n = within(h->file, len, (uint64_t)offset);

    if (strstr(h->path, ".key") == NULL &&
        sim_chance(faults_of(h->file)->fail_read)) {
        sim_say("%u: a read of %s fails", h->file->slot, h->path);
        sim.life->io_failed = true;
        return fail(EIO);
    }
    disk_read_at(h->file, out, n, (uint64_t)offset);
    return (ssize_t)n;
}

static void wait_for_disk(const struct file *file)
{
    const struct disk_faults *faults = faults_of(file);

    task_sleep(sim_between(faults->sync_ns / 2, faults->sync_ns * 2));
    while (faults->stall_until > sim.now_ns)
        task_sleep(faults->stall_until - sim.now_ns);
}

/* For O_DSYNC, which LMDB uses for its meta page: only the written range is synced. */
static void sync_range(struct file *file, uint64_t offset, size_t len)
{
    /* Like a rename, this write commits a change before the change is durable. */
    if (sim_chance(30))
        nemesis_step();
    file->refs++;
    wait_for_disk(file);
    disk_sync_range(file, offset, len);
    disk_unref(file);
}

static ssize_t write_file(struct handle *h, const void *data, size_t len,
                          uint64_t offset)
{
    const struct disk_faults *faults = faults_of(h->file);

    if (sim_chance(faults->fail_write)) {
        sim_say("%u: a write fails", h->file->slot);
        sim.life->io_failed = true;
        return fail(sim_chance(500) ? EIO : ENOSPC);
    }
    if (no_space(faults, offset + len > h->file->size))
        return -1;
    if (h->direct && (len % DISK_SECTOR || offset % DISK_SECTOR))
        return fail(EINVAL);
    /* LMDB takes a short write for an I/O error. */
    if (len > DISK_PAGE && strstr(h->path, ".mdb") == NULL && sim_chance(20))
        len = DISK_PAGE;
    disk_write_at(h->file, data, len, offset);
    h->file->writer = sim.life;
    if (h->dsync)
        sync_range(h->file, offset, len);
    return (ssize_t)len;
}

SIM_WRAP(ssize_t, pwrite, int fd, const void *data, size_t len, off_t offset)
{
    return write_file(handle_of(fd), data, len, (uint64_t)offset);
}

static ssize_t read_pipe(const struct handle *h, void *out, size_t len)
{
    struct pipe *pipe = h->pipe;
    size_t n = pipe->data.len - pipe->taken;

    if (n == 0)
        return pipe->writers == 0 ? 0 : fail(EAGAIN);
    if (n > len)
        n = len;
    memcpy(out, pipe->data.data + pipe->taken, n);
    pipe->taken += n;
    return (ssize_t)n;
}

SIM_WRAP(ssize_t, read, int fd, void *out, size_t len)
{
    struct handle *h;
    ssize_t n;

    if (fd < FD_BASE)
        return __real_read(fd, out, len);
    h = handle_of(fd);
    if (h->kind == HANDLE_PIPE)
        return read_pipe(h, out, len);
    if (h->kind == HANDLE_EVENT) {
        if (h->count == 0)
            return fail(EAGAIN);
        memcpy(out, &h->count, sizeof(h->count));
        h->count = 0;
        return sizeof(h->count);
    }
    n = __wrap_pread(fd, out, len, (off_t)h->offset);
    if (n > 0)
        h->offset += (uint64_t)n;
    return n;
}

SIM_WRAP(ssize_t, write, int fd, const void *data, size_t len)
{
    struct handle *h;
    ssize_t n;

    if (fd < FD_BASE)
        return __real_write(fd, data, len);
    h = handle_of(fd);
    if (h->kind == HANDLE_PIPE) {
        if (h->pipe->readers == 0)
            return fail(EPIPE);
        buf_append(&h->pipe->data, data, len);
        return (ssize_t)len;
    }
    if (h->kind == HANDLE_EVENT) {
        h->count++;
        if (h->poll != NULL)
            loop_poll_ready(h->poll);
        return (ssize_t)len;
    }
    n = write_file(h, data, len, h->offset);
    if (n > 0)
        handle_of(fd)->offset += (uint64_t)n;
    return n;
}

SIM_WRAP(ssize_t, writev, int fd, const struct iovec *pieces, int count)
{
    ssize_t total = 0;

    for (int i = 0; i < count; i++) {
        ssize_t n = __wrap_write(fd, pieces[i].iov_base, pieces[i].iov_len);

        if (n < 0)
            return total > 0 ? total : n;
        total += n;
        if ((size_t)n < pieces[i].iov_len)
            break;
    }
    return total;
}

/* ---- syncing ------------------------------------------------------------ */

/* A failure leaves most behind if the write has crossed a page boundary. */
static unsigned sync_failures(const struct file *file)
{
    bool crosses = file->end / DISK_PAGE > file->end_at_last_sync / DISK_PAGE;

    return faults_of(file)->fail_sync * (crosses ? 9 : 1);
}

SIM_WRAP(int, fdatasync, int fd)
{
    struct file *file = handle_of(fd)->file;
    bool direct = handle_of(fd)->direct;

    /* Another thread may close it meanwhile. */
    file->refs++;
    wait_for_disk(file);
    if (sim_chance(sync_failures(file)) && !file->is_dir) {
        sim_say("%u: a sync fails", file->slot);
        sim.life->io_failed = true;
        disk_fail_sync(file, direct);
        disk_unref(file);
        return fail(EIO);
    }
    disk_sync(file);
    file->acknowledged |= file->end > 0 && rules_has_caught_up(sim.life);
    disk_unref(file);
    return 0;
}

SIM_WRAP(int, fsync, int fd)
{
    return __wrap_fdatasync(fd);
}

/* It only starts the writeback, and promises nothing. */
SIM_WRAP(int, sync_file_range, int fd, off_t offset, off_t len, unsigned flags)
{
    (void)fd;
    (void)offset;
    (void)len;
    (void)flags;
    return 0;
}

/* ---- files -------------------------------------------------------------- */

SIM_WRAP(int, ftruncate, int fd, off_t size)
{
    disk_set_size(handle_of(fd)->file, (uint64_t)size);
    return 0;
}

SIM_WRAP(int, fallocate, int fd, int mode, off_t offset, off_t len)
{
    struct file *file = handle_of(fd)->file;

    CHECK(offset == 0);
    if (no_space(faults_of(file), file->size < (uint64_t)len))
        return -1;
    if (mode != FALLOC_FL_KEEP_SIZE && file->size < (uint64_t)len)
        disk_set_size(file, (uint64_t)len);
    return 0;
}

SIM_WRAP(int, posix_fallocate, int fd, off_t offset, off_t len)
{
    return __wrap_fallocate(fd, 0, offset, len) == 0 ? 0 : errno;
}

SIM_WRAP(int, truncate, const char *path, off_t size)
{
    struct file *file = disk_find(path);

    if (file == NULL)
        return fail(ENOENT);
    disk_set_size(file, (uint64_t)size);
    return 0;
}

SIM_WRAP(int, fstatvfs, int fd, struct statvfs *fs)
{
    const struct disk_faults *faults = faults_of(handle_of(fd)->file);

    *fs = (struct statvfs){.f_frsize = DISK_PAGE, .f_blocks = 1 << 28};
    fs->f_bavail = faults->full ? 0 : faults->low_space ? 1 : fs->f_blocks;
    return 0;
}

SIM_WRAP(int, lchown, const char *path, uid_t user, gid_t group)
{
    (void)user;
    (void)group;
    return disk_find(path) != NULL ? 0 : fail(ENOENT);
}

SIM_WRAP(int, fstatfs, int fd, struct statfs *fs)
{
    (void)fd;
    *fs = (struct statfs){0};
    return 0;
}

SIM_WRAP(int, posix_fadvise, int fd, off_t offset, off_t len, int advice)
{
    if (!cache_trusted.on && advice == POSIX_FADV_DONTNEED && offset == 0 &&
        (len == 0 || (uint64_t)len >= handle_of(fd)->file->size))
        disk_evict(handle_of(fd)->file);
    return 0;
}

SIM_WRAP(off_t, lseek, int fd, off_t offset, int whence)
{
    struct handle *h = handle_of(fd);

    if (whence == SEEK_END)
        offset += (off_t)h->file->size;
    CHECK(whence == SEEK_END || whence == SEEK_DATA || whence == SEEK_SET);
    if (whence == SEEK_DATA && (uint64_t)offset >= h->file->size)
        return fail(ENXIO);
    h->offset = (uint64_t)offset;
    return offset;
}

/* Nobody else is there. */
SIM_WRAP(int, flock, int fd, int operation)
{
    (void)fd;
    (void)operation;
    return 0;
}

SIM_WRAP(int, fcntl, int fd, int command, ...)
{
    struct handle *h = handle_of(fd);
    va_list args;
    int flags;

    if (command == F_GETFL)
        return h->direct ? O_DIRECT : 0;
    if (command == F_OFD_SETLK || command == F_SETLK || command == F_SETLKW ||
        command == F_GETFD || command == F_SETFD || command == F_SETSIG ||
        command == F_SETLEASE || command == F_SETPIPE_SZ)
        return 0;
    if (command == F_DUPFD_CLOEXEC) {
        h->file->refs++;
        return new_handle((struct handle){
            .kind = HANDLE_FILE, .file = h->file, .path = mem_strdup(h->path)});
    }
    CHECK(command == F_SETFL);
    va_start(args, command);
    flags = va_arg(args, int);
    va_end(args);
    if ((flags & O_DIRECT) && !faults_of(h->file)->direct)
        return fail(EINVAL);
    h->direct = flags & O_DIRECT;
    return 0;
}

static int stat_file(const struct file *file, struct stat *st)
{
    if (file == NULL)
        return fail(ENOENT);
    *st = (struct stat){
        .st_mode = file->is_dir ? S_IFDIR | 0700 : S_IFREG | 0600,
        .st_size = (off_t)file->size,
        .st_ino = file->inode,
        .st_nlink = file->links,
    };
    return 0;
}

SIM_WRAP(int, fstat, int fd, struct stat *st)
{
    return stat_file(handle_of(fd)->file, st);
}

/* LMDB's archive was built for an older C library. */
SIM_WRAP(int, __fxstat, int version, int fd, struct stat *st)
{
    (void)version;
    return __wrap_fstat(fd, st);
}

SIM_WRAP(int, stat, const char *path, struct stat *st)
{
    if (strcmp(path, "/sim") == 0) {
        *st = (struct stat){.st_mode = S_IFDIR | 0700};
        return 0;
    }
    return stat_file(disk_find(path), st);
}

SIM_WRAP(int, lstat, const char *path, struct stat *st)
{
    return stat_file(disk_find(path), st);
}

SIM_WRAP(int, access, const char *path, int mode)
{
    (void)mode;
    return disk_find(path) != NULL ? 0 : fail(ENOENT);
}

/* ---- names -------------------------------------------------------------- */

SIM_WRAP(int, mkdir, const char *path, mode_t mode)
{
    (void)mode;
    /* What lies above the members' directories is always there. */
    if (strlen(path) <= strlen("/sim/0") || disk_find(path) != NULL)
        return fail(EEXIST);
    if (!disk_has_parent(path))
        return fail(ENOENT);
    if (no_space_for_name(path))
        return -1;
    disk_make(path, true);
    return 0;
}

SIM_WRAP(int, rename, const char *from, const char *to)
{
    int errnum;

    /* The WAL already names the snapshot whose store is about to be renamed. */
    if (strstr(from, "/kv.new/data.mdb") != NULL && strstr(to, "/kv/") != NULL)
        nemesis_step();
    errnum = disk_rename(from, to);
    if (errnum != 0)
        return fail(errnum);
    /* Directories are renamed rarely, and in sequences that a crash can interrupt. */
    if (disk_find(to)->is_dir || sim_chance(10))
        nemesis_step();
    return 0;
}

SIM_WRAP(int, renameat, int from_dir, const char *from, int to_dir,
         const char *to)
{
    char *full_from = path_at(from_dir, from);
    char *full_to = path_at(to_dir, to);
    int err = __wrap_rename(full_from, full_to);

    free(full_from);
    free(full_to);
    return err;
}

SIM_WRAP(int, unlink, const char *path)
{
    int errnum;

    rules_unlinks(path);
    errnum = disk_unlink(path);
    return errnum ? fail(errnum) : 0;
}

SIM_WRAP(int, unlinkat, int dir, const char *path, int flags)
{
    char *full = path_at(dir, path);
    int err = __wrap_unlink(full);

    (void)flags;
    free(full);
    return err;
}

SIM_WRAP(int, rmdir, const char *path)
{
    return __wrap_unlink(path);
}

/* ---- directories -------------------------------------------------------- */

struct listing {
    char *path;
    int fd;
    struct dirent entry;
};

SIM_WRAP(DIR *, opendir, const char *path)
{
    size_t len = strlen(path);
    char *name = mem_printf("%.*s", (int)len - (path[len - 1] == '/'), path);
    int fd = open_path(name, O_DIRECTORY);
    struct listing *listing;

    if (fd < 0) {
        free(name);
        return NULL;
    }
    listing = mem_zalloc(sizeof(*listing));
    listing->path = name;
    listing->fd = fd;
    return (DIR *)listing;
}

SIM_WRAP(struct dirent *, readdir, DIR *dir)
{
    struct listing *listing = (struct listing *)dir;
    const char *name;
    size_t i = 0;

    /* By name, because the caller may have removed the entries that it has seen. */
    do
        name = disk_list(listing->path, i++);
    while (name != NULL && strcmp(name, listing->entry.d_name) <= 0);
    if (name == NULL)
        return NULL;
    CHECK(strlen(name) < sizeof(listing->entry.d_name));
    strcpy(listing->entry.d_name, name);
    return &listing->entry;
}

SIM_WRAP(int, closedir, DIR *dir)
{
    struct listing *listing = (struct listing *)dir;

    (void)__wrap_close(listing->fd);
    free(listing->path);
    free(listing);
    return 0;
}

SIM_WRAP(int, dirfd, DIR *dir)
{
    return ((struct listing *)dir)->fd;
}
