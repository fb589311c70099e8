/* Implements a WAL source that reads aligned blocks with O_DIRECT. */
#include "direct_source.h"

#include "dir.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ALIGNMENT ((size_t)4096)
#define DIRECT_READ_BYTES ((size_t)256 << 10)

static int read_from_disk(const struct wal_source *source, uint64_t offset,
                          void *out, size_t len, struct errmsg *msg)
{
    const struct wal_direct_source *direct =
        container_of(source, const struct wal_direct_source, source);
    uint8_t *piece =
        direct->memory + ALIGNMENT - (uintptr_t)direct->memory % ALIGNMENT;
    uint8_t *to = out;
    int err = 0;

    while (len > 0 && err == 0) {
        size_t skip = offset % ALIGNMENT;
        ssize_t got =
            pread(source->fd, piece, DIRECT_READ_BYTES, (off_t)(offset - skip));
        size_t n;

        if (got < 0)
            return err_errno(msg, errno, "read %s", source->name);
        if ((size_t)got <= skip)
            return err_set(msg, ERR_IO, "%s has become shorter", source->name);
        n = (size_t)got - skip < len ? (size_t)got - skip : len;
        memcpy(to, piece + skip, n);
        to += n;
        offset += n;
        len -= n;
        if (direct->pause != NULL)
            err = direct->pause(direct->arg, (uint64_t)got);
    }
    return err;
}

int wal_direct_open(struct wal_direct_source *direct, const char *path,
                    struct errmsg *msg)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    *direct = (struct wal_direct_source){0};
    if (fd < 0)
        return err_errno(msg, errno, "open %s", path);
    return wal_direct_adopt(direct, path, fd, msg);
}

int wal_direct_adopt(struct wal_direct_source *direct, const char *path, int fd,
                     struct errmsg *msg)
{
    int err;

    *direct = (struct wal_direct_source){.source.fd = fd};
    (void)wal_fd_set_direct(fd, true);
    direct->memory = mem_alloc(DIRECT_READ_BYTES + ALIGNMENT);
    err = wal_source_file(&direct->source, path, fd, msg);
    direct->source.read = read_from_disk;
    return err;
}

void wal_direct_close(struct wal_direct_source *direct)
{
    if (direct->memory != NULL)
        (void)close(direct->source.fd);
    free(direct->memory);
    direct->memory = NULL;
}
