/* Writes the buffer to the segment in whole blocks, so that no block has to be
 * read first. It bypasses the page cache if the file system supports O_DIRECT
 * and syncs are enabled. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/rare.h"
#include "chorad/base/units.h"
#include "mark.h"
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BUF_BYTES ((size_t)64 * 1024)
/* A buffer that has grown beyond this size shrinks after its next write. */
#define BUF_KEEP_BYTES (4 * 1024 * 1024)
#define SLOW_SYNC_NS NS_PER_S

const struct wal_metrics *wal_metrics(void)
{
    static struct wal_metrics metrics;
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

    /* All WALs of the process share the metrics. The first call registers
     * them. */
    CHECK(pthread_mutex_lock(&lock) == 0);
    if (metrics.fsync == NULL) {
        metrics.write = metric_histogram_exp(
            "etcd_disk_wal_write_duration_seconds",
            "The latency distributions of write called by WAL.",
            (struct metric_steps){0.001, 2, 14}, NULL, 0);
        metrics.bytes =
            metric_gauge("etcd_disk_wal_write_bytes_total",
                         "Total number of bytes written in WAL.", NULL, 0);
        metrics.fsync = metric_histogram_exp(
            "etcd_disk_wal_fsync_duration_seconds",
            "The latency distributions of fsync called by WAL.",
            (struct metric_steps){0.001, 2, 14}, NULL, 0);
    }
    CHECK(pthread_mutex_unlock(&lock) == 0);
    return &metrics;
}

int wal_fail(struct wal *wal, int err, const struct errmsg *why,
             struct errmsg *msg)
{
    if (wal->failed == 0) {
        MARK_RARE("wal: write or sync fails");
        wal->failed = err;
        wal->failed_msg = *why;
    }
    if (msg != NULL)
        *msg = wal->failed_msg;
    return wal->failed;
}

int wal_still_good(const struct wal *wal, struct errmsg *msg)
{
    if (wal->failed == 0)
        return 0;
    if (msg != NULL)
        *msg = wal->failed_msg;
    return wal->failed;
}

/* ---- buffer -------------------------------------------------------------- */

/* Reallocates the block-aligned buffer. `cap` must be a multiple of the block
 * size. */
static void resize_buf(struct wal *wal, size_t cap)
{
    uint8_t *buf = aligned_alloc(WAL_BLOCK_BYTES, cap);

    CHECK(buf);
    if (wal->len > 0)
        memcpy(buf, wal->buf, wal->len);
    free(wal->buf);
    wal->buf = buf;
    wal->cap = cap;
}

uint8_t *wal_buf_reserve(struct wal *wal, size_t extra)
{
    if (wal->cap - wal->len < extra) {
        size_t cap = wal->cap ? wal->cap : BUF_BYTES;
        while (cap - wal->len < extra)
            cap *= 2;
        resize_buf(wal, cap);
    }
    return wal->buf + wal->len;
}

/* Drops the written bytes from the buffer, except for the last partial
 * block. */
static void forget_written(struct wal *wal)
{
    size_t whole = wal->len & ~(WAL_BLOCK_BYTES - 1);

    wal->offset += whole;
    wal->len -= whole;
    if (whole > 0)
        memmove(wal->buf, wal->buf + whole, wal->len);
    wal->written = wal->len;
    if (wal->cap > BUF_KEEP_BYTES)
        resize_buf(wal, BUF_BYTES);
}

/* ---- the file ------------------------------------------------------------ */

int wal_set_end(struct wal *wal, uint64_t end, struct errmsg *msg)
{
    size_t len = end & (WAL_BLOCK_BYTES - 1);
    int err;

    wal->offset = end - len;
    wal->len = 0;
    (void)wal_buf_reserve(wal, WAL_BLOCK_BYTES);
    /* The last partial block is read, because it is rewritten with the next
     * records. */
    err = file_read_at(wal->fd, wal->offset, wal->buf, len, msg);
    if (err < 0)
        return err_wrap(msg, err, "%s", wal->path);
    wal->len = len;
    wal->written = len;
    wal->direct =
        !wal->options.unsafe_no_fsync && wal_fd_set_direct(wal->fd, true);
    return 0;
}

/* Writes the buffer in whole blocks. The last one is padded with zeros, as it
 * already is in the file. */
static int write_blocks(struct wal *wal, struct errmsg *msg)
{
    size_t end = (wal->len + WAL_BLOCK_BYTES - 1) & ~(WAL_BLOCK_BYTES - 1);
    size_t done = 0;

    memset(wal->buf + wal->len, 0, end - wal->len);
    while (done < end) {
        ssize_t n = pwrite(wal->fd, wal->buf + done, end - done,
                           (off_t)(wal->offset + done));
        if (n < 0 && errno == EINTR)
            continue;
        /* O_DIRECT fails with EINVAL if the device's blocks are larger than
         * WAL_BLOCK_BYTES. Writes then go through the page cache. */
        if (n < 0 && errno == EINVAL && wal->direct) {
            wal->direct = false;
            if (wal_fd_set_direct(wal->fd, false))
                continue;
        }
        if (n <= 0)
            return err_errno(msg, n < 0 ? errno : EIO,
                             "%s: write at byte %" PRIu64, wal->path,
                             wal->offset + done);
        done += (size_t)n;
    }
    return 0;
}

void wal_put_mark(struct wal *wal)
{
    wal_mark_put(wal_buf_reserve(wal, WAL_MARK_BYTES), wal->offset + wal->len,
                 wal->crc, (struct wal_mark){wal->synced, wal->salt});
    wal->len += WAL_MARK_BYTES;
}

int wal_write_marked(struct wal *wal, struct errmsg *msg)
{
    struct errmsg why;

    /* The sync mark comes last. If the disk loses a range that covers synced
     * records and the start of this write, the mark can survive and reveal the
     * loss. */
    wal_put_mark(wal);
    wal->has_written = true;
    uint64_t began = clock_mono_ns();
    int err = write_blocks(wal, &why);
    if (err < 0)
        return wal_fail(wal, err, &why, msg);
    metric_observe(wal->metrics->write,
                   (double)(clock_mono_ns() - began) / NS_PER_S);
    metric_add(wal->metrics->bytes, (double)(wal->len - wal->written));
    forget_written(wal);
    return 0;
}

int wal_flush(struct wal *wal, struct errmsg *msg)
{
    int err = wal_still_good(wal, msg);

    if (err < 0 || wal->len == wal->written)
        return err;
    return wal_write_marked(wal, msg);
}

int wal_datasync(struct wal *wal, struct errmsg *msg)
{
    struct errmsg why;

    if (wal->options.unsafe_no_fsync)
        return 0;
    uint64_t began = clock_mono_ns();
    /* A failed sync is never retried. The kernel may have dropped the pages
     * that it could not write, and a second sync would report success. */
    if (fdatasync(wal->fd) != 0) {
        int err = err_errno(&why, errno, "%s: fdatasync", wal->path);
        return wal_fail(wal, err, &why, msg);
    }
    uint64_t took = clock_mono_ns() - began;
    if (took > SLOW_SYNC_NS)
        log_warn("slow fdatasync", LOG_NS("took", took),
                 LOG_NS("expected-duration", SLOW_SYNC_NS));
    metric_observe(wal->metrics->fsync, (double)took / NS_PER_S);
    return 0;
}

int wal_sync(struct wal *wal, struct errmsg *msg)
{
    int err = wal_flush(wal, msg);

    if (err == 0)
        err = wal_datasync(wal, msg);
    if (err == 0)
        wal->synced = wal->offset + wal->len;
    return err;
}
