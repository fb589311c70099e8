/* Fills segments with zeros ahead of the WAL, bypassing the page cache. */
#include "dir.h"

#include "chorad/base/clock.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

/* Bytes per write. A paced write is small, so that a WAL sync never waits behind much
 * zero-filling. Without pacing the WAL is not in use yet, and the caller waits for
 * each write. */
#define PACED_WRITE_BYTES ((uint64_t)64 << 10)
#define ZERO_WRITE_BYTES ((uint64_t)1 << 20)
#define BLOCK_BYTES ((uint64_t)4096)

/* This buffer is never modified. */
static _Alignas(BLOCK_BYTES) uint8_t zeros[ZERO_WRITE_BYTES];

bool wal_fd_set_direct(int fd, bool direct)
{
    int flags = fcntl(fd, F_GETFL);
    int wanted = direct ? flags | O_DIRECT : flags & ~O_DIRECT;

    return flags >= 0 && fcntl(fd, F_SETFL, wanted) == 0;
}

static ssize_t write_zeros(int fd, size_t len, uint64_t offset)
{
    ssize_t n;

    do {
        n = pwrite(fd, zeros, len, (off_t)offset);
    } while (n < 0 && errno == EINTR);
    return n;
}

static int write_pieces(const struct wal_zeros *z, uint64_t offset,
                        uint64_t end, struct errmsg *msg)
{
    uint64_t piece = z->next != NULL ? PACED_WRITE_BYTES : ZERO_WRITE_BYTES;

    while (offset < end) {
        uint64_t len = end - offset < piece ? end - offset : piece;
        uint64_t began = clock_mono_ns();
        ssize_t n = write_zeros(z->fd, (size_t)len, offset);

        /* O_DIRECT fails with EINVAL if the device's blocks are larger than
         * BLOCK_BYTES. The filling is then skipped. */
        if (n < 0 && errno == EINVAL)
            return 0;
        if (n <= 0)
            return err_errno(msg, n < 0 ? errno : EIO,
                             "%s: write at byte %" PRIu64, z->path, offset);
        offset += (uint64_t)n;
        if (z->next != NULL && offset < end &&
            !z->next(z->arg, clock_mono_ns() - began))
            break;
    }
    return 0;
}

int wal_fd_zero(const struct wal_zeros *z, struct errmsg *msg)
{
    /* O_DIRECT requires whole, aligned blocks. */
    uint64_t offset = (z->offset + BLOCK_BYTES - 1) & ~(BLOCK_BYTES - 1);
    uint64_t end = z->end & ~(BLOCK_BYTES - 1);

    if (!wal_fd_set_direct(z->fd, true))
        return 0;
    int err = write_pieces(z, offset, end, msg);
    if (!wal_fd_set_direct(z->fd, false) && err == 0)
        err = err_errno(msg, errno, "%s: fcntl", z->path);
    return err;
}
