/* Declares the state and functions shared by the files that write the WAL. */
#ifndef CHORAD_WAL_INTERNAL_H
#define CHORAD_WAL_INTERNAL_H

#include "chorad/base/metrics.h"
#include "replay.h"
#include <pthread.h>

/* The next segment's file. A background thread creates and allocates it, so
 * that starting a new segment does not wait for that. Once the current segment
 * is half full, the thread fills the file with zeros. Otherwise the first write
 * to each block would change the file's extent map, and the WAL's sync would
 * have to wait for that metadata too. */
struct wal_prealloc {
    pthread_t thread;
    bool running;
    int dir_fd;
    char *path; /* of the temporary file */
    uint64_t size;
    /* Requests to the thread, guarded by the lock. */
    pthread_mutex_t lock;
    pthread_cond_t wake;
    bool fill;
    bool stop; /* leaves the rest unfilled */
    /* The thread's results. */
    int fd;
    int err;
    struct errmsg msg;
};

/* The temporary file's name in the WAL directory. etcd uses it too, and removes
 * it. */
#define WAL_TMP_NAME "0.tmp"

/* Bytes that are zero-filled synchronously when a WAL is created or repaired. Later
 * segments are filled in the background. */
#define WAL_FIRST_BYTES UINT64_C(4096000)

/* Initializes `p` without starting the thread. */
void wal_prealloc_init(struct wal_prealloc *p, const char *dir, int dir_fd,
                       uint64_t size);
/* Creates, locks and allocates the temporary file. */
int wal_tmp_make(int *fd, int dir_fd, const char *path, uint64_t size,
                 struct errmsg *msg);
/* Starts the thread that creates the next file. If no thread can be started,
 * wal_prealloc_take creates the file. */
void wal_prealloc_start(struct wal_prealloc *p);
/* Makes the thread start filling the file with zeros. */
void wal_prealloc_fill(struct wal_prealloc *p);
/* Stops the filling, joins the thread and passes the file to the caller. If the
 * thread failed, tries once more to create it, because space may have been freed
 * since. */
int wal_prealloc_take(struct wal_prealloc *p, int *fd, struct errmsg *msg);
/* Stops the thread, and removes the file unless it was taken. */
void wal_prealloc_close(struct wal_prealloc *p);

struct wal_metrics {
    struct metric_histogram *fsync;
    struct metric_histogram *write;
    struct metric *bytes;
};
const struct wal_metrics *wal_metrics(void);

/* Suffix of the copy of a segment that is made before a torn write is truncated. */
#define WAL_BROKEN ".broken"

struct wal {
    char *dir;
    int dir_fd;
    struct wal_options options;
    struct wal_observer observer; /* zeroed if there is none */

    /* Guards `segments` and the closing of their fds. The last segment is the one
     * being written, and only the writing thread changes it. */
    pthread_mutex_t lock;
    struct wal_segment *segments;
    size_t count;

    /* Any thread; see wal_hold. */
    _Atomic uint64_t hold_index;
    _Atomic uint64_t hold_bytes;
    atomic_bool hold_uses_free_space;
    _Atomic uint64_t purged_before;
    /* A segment has been released since the last purge began. */
    atomic_bool purge_is_late;

    /* The last segment; usable without the lock. */
    int fd;
    char *path;
    uint64_t seq;
    /* The offsets at which it is full, and at which zero-filling of the next one
     * starts. */
    uint64_t limit;
    uint64_t fill_at;
    /* The write buffer; buf[0] belongs at file offset `offset`. Only whole blocks are
     * written, which avoids reads. The first `written` of its `len` bytes are
     * therefore a copy of the file's last partial block. */
    uint64_t offset;
    uint8_t *buf;
    size_t written;
    size_t len;
    size_t cap;
    bool direct; /* O_DIRECT is set */
    uint32_t crc;
    /* The bytes of the last segment that are durable; 0 until it has its name. The
     * scrub reads it under the lock. */
    _Atomic uint64_t synced;
    uint32_t salt;    /* see mark.h */
    bool has_written; /* since the open */

    /* Repeated at the head of each segment. */
    struct buf metadata;
    struct raft_hard_state hard_state;
    /* The hard state in the newest state record; zero after opening. */
    struct raft_hard_state recorded;
    uint64_t last_index;

    struct wal_prealloc prealloc;
    const struct wal_metrics *metrics;

    /* The first error, which is final (invariant 4 in wal.h). */
    int failed;
    struct errmsg failed_msg;
};

/* The size and alignment unit of writes. */
#define WAL_BLOCK_BYTES ((size_t)4096)

/* Reserves `extra` bytes at the end of the write buffer and returns their address. */
uint8_t *wal_buf_reserve(struct wal *wal, size_t extra);

/* Appends a segment's head to the buffer: crc record, sync mark and metadata. */
void wal_put_head(struct wal *wal);
void wal_put_mark(struct wal *wal);
void wal_put_snapshot(struct wal *wal, uint64_t index, uint64_t term,
                      const struct raft_conf_state *cs);

/* Adds a new last segment, allocated for `size` bytes, and takes over its fd. The
 * buffer must have been flushed. */
void wal_push_segment(struct wal *wal, struct wal_name name, int fd,
                      uint64_t size);

/* Sets the append position in the last segment to `end`. Reads the last partial block
 * into the buffer, and enables O_DIRECT if the file system supports it. */
int wal_set_end(struct wal *wal, uint64_t end, struct errmsg *msg);

/* Returns the WAL's first error, or 0 if it has not failed. */
int wal_still_good(const struct wal *wal, struct errmsg *msg);

/* Remembers the error as final and returns it. */
int wal_fail(struct wal *wal, int err, const struct errmsg *why,
             struct errmsg *msg);

/* Adds a sync mark to the buffer and writes it, even if it holds nothing else. */
int wal_write_marked(struct wal *wal, struct errmsg *msg);

/* Calls fdatasync on the last segment and records its latency. */
int wal_datasync(struct wal *wal, struct errmsg *msg);

#endif
