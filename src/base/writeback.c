/* Writes a growing file back in batches, whose size follows the disk's latency. */
#include "chorad/base/writeback.h"

#include "chorad/base/clock.h"
#include "chorad/base/pacing.h"
#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>

/* A serial step follows this many pipelined ones. It measures the disk again, so
 * that one stall does not enlarge the batches for the rest of the file. */
#define PIPELINED_MAX 32
#define BATCH_MAX ((uint64_t)16 << 20)

/* No producer exceeds a byte per nanosecond, so a larger batch would hide no more latency. On
 * a fast disk, whose waits are mostly noise, this keeps the batches at their minimum. */
static void set_batch(struct writeback *writeback, uint64_t bytes)
{
    uint64_t useful = MIN(writeback->fastest_ns, BATCH_MAX);

    writeback->batch = MAX(MIN(bytes, useful), WRITEBACK_BATCH_MIN);
}

/* Sizes the next batch after a wait for `awaited` bytes. A wait that is longer than a
 * serial step was spent in the disk's queue, which more bytes would only lengthen. A very
 * short one shows that the producer is the limit. Between the two, it is the latency.
 *
 * The awaited batch is not the newest one. Doubling the newest one finds the size
 * sooner, but overshoots it, and so stops once a queue has been seen. */
static void resize_batch(struct writeback *writeback, uint64_t awaited,
                         uint64_t waited_ns)
{
    uint64_t batch = writeback->batch;

    if (waited_ns > writeback->serial_ns + writeback->serial_ns / 8) {
        writeback->has_queued = true;
        batch = awaited / 2;
        /* The smallest batch causes no queue, so the measurement is outdated. */
        if (batch < WRITEBACK_BATCH_MIN)
            writeback->pipelined = 0;
    } else if (waited_ns >= writeback->serial_ns / 4) {
        batch = 2 * (writeback->has_queued ? MIN(batch, awaited) : batch);
    }
    set_batch(writeback, batch);
}

/* A `len` of 0 means to the end of the file. */
static int sync_range(int fd, uint64_t offset, uint64_t len, unsigned flags,
                      struct errmsg *msg)
{
    /* Some sandboxes lack this call. The final sync then writes everything. */
    if (sync_file_range(fd, (off_t)offset, (off_t)len, flags) != 0 &&
        errno != ENOSYS)
        return err_errno(msg, errno, "write");
    return 0;
}

static int finish_started(struct writeback *writeback, int fd,
                          struct errmsg *msg)
{
    if (writeback->finished == writeback->started)
        return 0;
    writeback->finished = writeback->started;
    return sync_range(fd, writeback->skipped, writeback->started,
                      SYNC_FILE_RANGE_WAIT_BEFORE, msg);
}

static int take_serial_step(struct writeback *writeback, int fd,
                            uint64_t length, struct errmsg *msg)
{
    int err = finish_started(writeback, fd, msg);
    uint64_t began_ns = clock_mono_ns();

    if (err == 0)
        err =
            sync_range(fd, writeback->skipped, 0,
                       SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER, msg);
    writeback->serial_ns = clock_mono_ns() - began_ns;
    writeback->fastest_ns =
        writeback->fastest_ns == 0
            ? writeback->serial_ns
            : MIN(writeback->serial_ns, 2 * writeback->fastest_ns);
    set_batch(writeback, MAX(writeback->batch, 2 * WRITEBACK_BATCH_MIN));
    writeback->pipelined = PIPELINED_MAX;
    writeback->started = length;
    writeback->finished = length;
    return err;
}

static int take_pipelined_step(struct writeback *writeback, int fd,
                               uint64_t length, struct errmsg *msg)
{
    uint64_t awaited = writeback->started - writeback->finished;
    uint64_t began_ns = clock_mono_ns();
    int err = sync_range(fd, writeback->skipped, 0, SYNC_FILE_RANGE_WRITE, msg);
    uint64_t started_ns = clock_mono_ns();

    if (err == 0)
        err = finish_started(writeback, fd, msg);
    writeback->pipelined--;
    /* If the kernel limits the disk's queue, the wait is in the first call. */
    if (awaited > 0)
        resize_batch(writeback, awaited,
                     MAX(started_ns - began_ns, clock_mono_ns() - started_ns));
    writeback->started = length;
    return err;
}

int writeback_advance(struct writeback *writeback, int fd, uint64_t length,
                      struct errmsg *msg)
{
    bool is_serial =
        writeback->pipelined == 0 || pacing_wal_is_busy(clock_mono_ns());
    int err;

    length -= MIN(length, writeback->skipped);
    if (length < writeback->started +
                     (is_serial ? WRITEBACK_BATCH_MIN : writeback->batch))
        return 0;
    err = is_serial ? take_serial_step(writeback, fd, length, msg)
                    : take_pipelined_step(writeback, fd, length, msg);
    if (writeback->evicts)
        (void)posix_fadvise(fd, (off_t)writeback->skipped,
                            (off_t)writeback->finished, POSIX_FADV_DONTNEED);
    return err;
}

int writeback_check(int fd, struct errmsg *msg)
{
    return sync_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE, msg);
}
