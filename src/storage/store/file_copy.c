/* Recognizes and copies a store's file without LMDB, which would create a lock file beside
 * it. Reads use no memory map, so that a bad sector is an error instead of SIGBUS. */
#include "verify.h"

#include "chorad/base/be.h"
#include "chorad/base/file.h"
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define COPY_CHUNK_BYTES ((size_t)1 << 20)
/* Covers both meta pages at any page size. */
#define METAS_BYTES ((size_t)128 << 10)

bool store_is_file(const char *path)
{
    uint8_t head[PAGE_HEAD + 4];
    struct stat st;
    bool is_store;
    int fd = stat(path, &st) == 0 && S_ISREG(st.st_mode)
                 ? open(path, O_RDONLY | O_CLOEXEC)
                 : -1;

    if (fd < 0)
        return false;
    is_store = file_read_at(fd, 0, head, sizeof(head), NULL) == 0 &&
               le_get_u32(head + PAGE_HEAD) == META_MAGIC;
    (void)close(fd);
    return is_store;
}

int store_lock_shared(const char *dir, int *fd, struct errmsg *msg)
{
    char *path = mem_printf("%s/lock", dir);
    int err = 0;

    *fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (*fd >= 0 && flock(*fd, LOCK_SH | LOCK_NB) != 0) {
        if (errno == EWOULDBLOCK)
            err = err_set(msg, ERR_BUSY, "%s: locked by another process", path);
        (void)close(*fd);
        *fd = -1;
    }
    free(path);
    return err;
}

struct file_copy {
    const char *from_path;
    char *to_path;
    int from;
    int to;
    uint8_t *chunk;
    uint8_t *metas; /* as they were before the copy */
    struct errmsg *msg;
};

static int read_original(const struct file_copy *c, uint64_t at, uint8_t *out,
                         size_t len)
{
    int err = file_read_at(c->from, at, out, len, c->msg);

    return err < 0 ? err_wrap(c->msg, err, "%s", c->from_path) : 0;
}

static int copy_chunks(const struct file_copy *c, uint64_t size)
{
    for (uint64_t at = 0; at < size; at += COPY_CHUNK_BYTES) {
        size_t len = size - at < COPY_CHUNK_BYTES ? (size_t)(size - at)
                                                  : COPY_CHUNK_BYTES;
        int err = read_original(c, at, c->chunk, len);

        if (err < 0)
            return err;
        err = file_write_all(c->to, c->chunk, len, c->msg);
        if (err < 0)
            return err_wrap(c->msg, err, "%s", c->to_path);
    }
    return fsync(c->to) == 0 ? 0 : err_errno(c->msg, errno, "%s", c->to_path);
}

/* Copies the file, and fails if a transaction was committed meanwhile. A lock
 * cannot always exclude a running member: its lock file is not beside a hard
 * link or a bind mount of the file. LMDB overwrites no page in use before it
 * has changed a meta page, so the meta pages are compared before and after the
 * copy. */
static int copy_unchanged(const struct file_copy *c)
{
    struct stat st;
    size_t len;
    int err;

    if (fstat(c->from, &st) != 0)
        return err_errno(c->msg, errno, "%s", c->from_path);
    if (!S_ISREG(st.st_mode) || st.st_size == 0)
        return err_set(c->msg, ERR_CORRUPT,
                       "%s is empty, or not a regular file", c->from_path);
    len = (uint64_t)st.st_size < METAS_BYTES ? (size_t)st.st_size : METAS_BYTES;
    err = read_original(c, 0, c->metas, len);
    if (err == 0)
        err = copy_chunks(c, (uint64_t)st.st_size);
    if (err == 0)
        err = read_original(c, 0, c->chunk, len);
    if (err == 0 && memcmp(c->metas, c->chunk, len) != 0)
        err = err_set(c->msg, ERR_BUSY, "%s has changed while it was read",
                      c->from_path);
    return err;
}

static int copy_to_new_file(struct file_copy *c)
{
    int err;

    c->to = open(c->to_path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (c->to < 0)
        return err_errno(c->msg, errno, "%s", c->to_path);
    c->chunk = mem_alloc(COPY_CHUNK_BYTES);
    c->metas = mem_alloc(METAS_BYTES);
    err = copy_unchanged(c);
    free(c->metas);
    free(c->chunk);
    (void)close(c->to);
    return err;
}

int store_copy_file(const char *path, const char *dir, struct errmsg *msg)
{
    struct file_copy c = {.from_path = path, .msg = msg};
    int err = file_make_dirs(dir, msg);

    if (err < 0)
        return err;
    c.from = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (c.from < 0)
        return err_errno(msg, errno, "%s", path);
    c.to_path = mem_printf("%s/" STORE_FILE, dir);
    err = copy_to_new_file(&c);
    free(c.to_path);
    (void)close(c.from);
    return err == 0 ? file_sync_dir(dir, msg) : err;
}
