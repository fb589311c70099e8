/* Writes a large, growing file back to the disk while it is produced.
 *
 * If the final sync had to write the whole file, it would occupy the disk for seconds, and
 * every WAL sync on that disk would queue behind it. A producer therefore reports its
 * progress here, and waits whenever it is too far ahead of the disk. There are two kinds of step:
 *
 *   serial     Writes WRITEBACK_BATCH_MIN bytes and waits for them, so that a WAL sync queues
 *              behind no more than that. All steps are serial while this process syncs a WAL.
 *   pipelined  Starts a batch, and waits only for the previous one, so that the disk stays
 *              busy. A batch takes the disk about as long as a serial step does. That is enough
 *              to hide the disk's latency, and keeps the queue short for other processes, such
 *              as the other members on one host.
 *
 * None of this makes the file durable. The producer must still sync it, and that sync does not
 * repeat an error that was reported here. */
#ifndef CHORAD_BASE_WRITEBACK_H
#define CHORAD_BASE_WRITEBACK_H

#include "chorad/base/err.h"
#include <stdbool.h>
#include <stdint.h>

#define WRITEBACK_BATCH_MIN ((uint64_t)256 << 10)

/* The state of one file, which starts as all zeros except for the first two fields. */
struct writeback {
    /* Written pages leave the page cache, where they would displace the store's. */
    bool evicts;
    /* This many bytes at the start are left to the kernel. The offsets below follow them. */
    uint64_t skipped;

    uint64_t started;   /* the offset up to which writes were started */
    uint64_t finished;  /* the offset up to which they have completed */
    uint64_t batch;     /* bytes in the next pipelined step */
    uint64_t serial_ns; /* the duration of the last serial step */
    /* The same, but it at most doubles from one serial step to the next. */
    uint64_t fastest_ns;
    /* The steps that may be pipelined before the next serial one. */
    unsigned pipelined;
    bool has_queued; /* a batch has been too large for the disk */
};

/* Reports that the file now has `length` bytes, and takes a step if a batch is complete.
 * Earlier pages that have changed again are written too. It blocks. */
int writeback_advance(struct writeback *writeback, int fd, uint64_t length,
                      struct errmsg *msg);

/* Returns an error of the kernel's own writeback that no call has reported yet, and starts no
 * writes. After such an error, reads of a file that was never synced may have returned zeros. */
int writeback_check(int fd, struct errmsg *msg);

#endif
