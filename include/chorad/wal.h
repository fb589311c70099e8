/* Writes and reads the write-ahead log (WAL), which makes Raft's state durable.
 * The format is that of etcd's WAL directory.
 *
 * Terms
 *
 *   segment          One file of the WAL, <seq %016x>-<index %016x>.wal, where
 *                    `index` is the first entry index that it may contain.
 *   record           One checksummed item in a segment.
 *   snapshot record  Marks that replay needs no entry up to its index. It is
 *                    valid once a hard state in the WAL commits that index.
 *   sync mark        A crc record that ends each write, and states how much of
 *                    the segment had been synced before it; see wal/mark.h.
 *   torn write       The partial result of unsynced writes after a crash.
 *   damage           Any other invalid content.
 *
 * Format
 *
 * A segment is a sequence of records:
 *
 *   u64 little endian  bits 0-55 record bytes n; if padded, bit 63 set and
 *                      bits 56-58 pad bytes; 0: end of the WAL
 *   n bytes            walpb.Record { type 1, crc 2, data 3 }
 *   pad bytes          zeros up to a multiple of 8
 *
 *   type 1 metadata  etcdserverpb.Metadata { NodeID 1, ClusterID 2 }
 *        2 entry     raftpb.Entry
 *        3 state     raftpb.HardState
 *        4 crc       no data; carries over the crc of the previous segment
 *        5 snapshot  walpb.Snapshot { index 1, term 2, conf_state 3 }
 *
 * crc is the CRC-32C of the data of all records so far, across all segments.
 * The first segment begins with crc, metadata and the snapshot 0/0; later ones
 * begin with crc, metadata and state. A sync mark precedes the metadata.
 *
 * Algorithm
 *
 * wal_append encodes records into a buffer, and wal_sync writes the buffer and
 * makes it durable. The writer thread does this for all queued jobs with at
 * most one sync, unless a segment fills up. A segment is preallocated before
 * use, and filled with zeros if the file system can bypass its page cache. A
 * full segment is truncated to its length and synced. The next one is synced
 * under a temporary name and then renamed.
 *
 * wal_open replays from the newest valid snapshot record. An entry replaces an
 * earlier one with the same index and all entries after that. A torn write is
 * truncated, and damage fails with ERR_CORRUPT. In the last segment, an invalid
 * record counts as torn if the file ends inside it or it touches an unwritten
 * (all-zero) sector, unless its content shows that its length was corrupted.
 * The end of the valid records always counts as damage if a sync mark
 * later in the file states that more had been synced.
 *
 * Invariants
 *
 * 1. Records are only appended. They are durable once wal_sync has returned
 *    (unless `unsafe_no_fsync` is set).
 * 2. Only the last segment can end in a torn write, and every named segment has
 *    its leading records.
 * 3. Segments are removed oldest first, and only after wal_release.
 * 4. A failed write or sync is final. The kernel may have dropped the dirty
 *    pages, so every later call returns the same error, and the member must
 *    stop.
 * 5. One thread at a time uses a `struct wal`, except that any thread may call
 *    wal_release, wal_next_release, wal_unreleased_segments, wal_hold, wal_purge,
 *    wal_purged_before and wal_scrub concurrently. */
#ifndef CHORAD_WAL_H
#define CHORAD_WAL_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include "chorad/base/queue.h"
#include "chorad/raft.h"
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define WAL_SEGMENT_BYTES UINT64_C(64000000)

struct wal;

/* Limits the committed entries that a reader keeps in memory. It keeps the newest. */
struct wal_keep {
    uint64_t entries;
    uint64_t bytes; /* of memory, together with the uncommitted entries */
};

struct wal_options {
    /* A segment is closed once it is at least this long, the first one sooner;
     * 0 means WAL_SEGMENT_BYTES. */
    uint64_t segment_bytes;
    /* Never sync (--unsafe-no-fsync). A crash may lose acknowledged writes. */
    bool unsafe_no_fsync;
    /* wal_open, wal_read: ignore snapshot records after this index; 0 means
     * no limit. */
    uint64_t snapshot_limit;
    /* Readers: keep only the last committed entry, those after it, and what `keep` allows
     * before it. The others are verified and skipped, so that memory does not depend on the
     * size of the WAL. */
    bool tail_only;
    struct wal_keep keep;
};

struct wal_position {
    uint64_t index;
    uint64_t term;
};

struct wal_metadata {
    uint64_t node_id;
    uint64_t cluster_id;
};

/* A snapshot record. etcd before 3.5 wrote no conf_state. */
struct wal_snapshot {
    uint64_t index;
    uint64_t term;
    bool has_conf_state;
    struct raft_conf_state conf_state;
};

/* The contents of a WAL from its newest valid snapshot record on. A snapshot record
 * is valid if the last hard state commits its index. */
struct wal_contents {
    struct wal_metadata metadata;
    /* Zeroed if there is none. */
    struct raft_hard_state hard_state;
    /* The snapshot record at which replay started. */
    struct wal_snapshot snapshot;
    /* All snapshot records found, oldest first, valid or not. Segments older
     * than the one `snapshot` is in are not read. */
    struct wal_snapshot *snapshots;
    size_t snapshot_count;
    /* With `tail_only`: the number of committed entries between `snapshot` and `entries`,
     * and where they are stored. If any are skipped, `entries` is not empty. */
    uint64_t skipped;
    struct wal_map *map;
    /* Contiguous from snapshot.index + skipped + 1, without overwritten entries. A leader
     * may still overwrite those after hard_state.commit. The payloads may share buffers. */
    struct raft_entry *entries;
    size_t entry_count;
    /* The WAL ended in a torn write, which was discarded. */
    bool repaired;
    /* etcd writes no sync marks. These show whether chorad has written to the replayed
     * segments, and whether it made the last write. */
    bool has_mark;
    bool ends_in_mark;
};

/* Frees the contents. A caller that took over an entry's reference must have zeroed
 * that entry. */
void wal_contents_close(struct wal_contents *contents);

/* Returns the index of the last entry, or of the snapshot if there is none. */
uint64_t wal_contents_last(const struct wal_contents *contents);
/* Returns the term of an entry or of the snapshot, and 0 for any other index. */
uint64_t wal_contents_term(const struct wal_contents *contents, uint64_t index);

struct wal_visit {
    uint64_t after;    /* only entries with a higher index */
    bool only_changes; /* only configuration changes */
    /* The entry is valid during the call. An error ends the visit. */
    int (*entry)(void *arg, const struct raft_entry *entry, struct errmsg *msg);
    void *arg;
};

/* Visits the entries in order. Reads the skipped ones from their segments. */
int wal_contents_visit(const struct wal_contents *contents,
                       const struct wal_visit *visit, struct errmsg *msg);

/* Reads skipped entries from their segments, which may be in use but must not be released.
 * It may outlive `contents`, which must have skipped entries. */
struct wal_reread *wal_reread_open(const struct wal_contents *contents);
/* Accepts NULL. */
void wal_reread_close(struct wal_reread *reread);
/* Returns a skipped entry, which is valid until the next call. Blocks. It is fastest for
 * ascending indexes. After an error only close is valid. */
int wal_reread_entry(struct wal_reread *reread, uint64_t index,
                     const struct raft_entry **out, struct errmsg *msg);

/* Checks that the log has, or begins right after, the entry that a store has applied last.
 * The term matters: a WAL that lost its tail can end in entries that a later leader had
 * replaced. ERR_CORRUPT. */
int wal_contents_check_applied(const struct wal_contents *contents,
                               uint64_t index, uint64_t term,
                               struct errmsg *msg);

/* Sets *exists to whether the directory contains a segment. A missing directory gives
 * false. An unreadable one is an error, because it may contain a WAL. */
int wal_exists(const char *dir, bool *exists, struct errmsg *msg);

/* Returns the modification time of the last segment in Unix milliseconds, or 0 if there is no
 * segment. After an error it returns UINT64_MAX. */
uint64_t wal_modified_ms(const char *dir);

/* Like wal_read, but starts at the oldest segment, so that every record is verified.
 * `contents->snapshot` is the position before the first entry, with term 0 if that is
 * unknown. Sets *segments to the number of segments. */
int wal_read_whole(const char *dir, const struct wal_options *options,
                   struct wal_contents *contents, size_t *segments,
                   struct errmsg *msg);

/* Syncs what a killed process may have left only in the page cache, so that a power
 * failure cannot change what a reader has seen. */
int wal_sync_stopped(const char *dir, struct errmsg *msg);

/* Removes all segments, if any. Keeps the directory and its other files. */
int wal_remove(const char *dir, struct errmsg *msg);

/* Durably creates the directory (mode 0700, with its parents) and a WAL in it.
 * `options` may be NULL. ERR_EXISTS if it already contains a WAL. */
int wal_create(struct wal **out, const char *dir,
               const struct wal_options *options,
               const struct wal_metadata *metadata, struct errmsg *msg);

/* Opens the WAL for appending and replays it into `contents`, which the caller
 * closes. The returned contents are durable. Locks the segments against other
 * processes, including etcd. A torn write is truncated with a warning, after the
 * segment is copied to <name>.broken if there is disk space.
 *
 * ERR_NOTFOUND: there is no WAL. ERR_BUSY: it is locked. ERR_CORRUPT: it is damaged
 * and was left unchanged; `msg` names the file and offset. After an error, nothing
 * needs to be closed. */
int wal_open(struct wal **out, const char *dir,
             const struct wal_options *options, struct wal_contents *contents,
             struct errmsg *msg);

/* Replays the WAL like wal_open, without locking or modifying it. For tools and
 * tests. Skips a torn write, and then sets `repaired`. */
int wal_read(const char *dir, const struct wal_options *options,
             struct wal_contents *contents, struct errmsg *msg);

/* Flushes, syncs and closes the WAL. Frees it even on error. Accepts NULL. */
int wal_close(struct wal *wal, struct errmsg *msg);

struct wal_scrub {
    struct wal *wal;         /* must stay open during the scrub */
    uint64_t snapshot_index; /* segments that end before it are skipped */
    /* Called after each read. ERR_CANCELED ends the scrub. */
    int (*pause)(void *arg, uint64_t bytes);
    void *arg;
};

/* Verifies the synced part of each unreleased segment by reading it from the disk.
 * Blocks. ERR_CORRUPT: a segment is missing, or its valid records end before its
 * synced offset. ERR_IO: it could not be read. `msg` names the file. */
int wal_scrub(const struct wal_scrub *scrub, struct errmsg *msg);

/* ---- reading committed entries ------------------------------------------ */

/* Reads a WAL that may be in use. Its memory is 1 MB, plus the entries that were not
 * yet committed at some point of the WAL. One thread at a time may use it. */
struct wal_cursor;

/* `dir` must outlive the cursor. `first` is at least 1. */
struct wal_cursor *wal_cursor_open(const char *dir, uint64_t first);
/* Accepts NULL. */
void wal_cursor_close(struct wal_cursor *cursor);
/* The index of the entry that wal_cursor_next returns next. */
uint64_t wal_cursor_index(const struct wal_cursor *cursor);

/* Returns the next entry, which is valid until the next call. `commit` is a committed
 * entry at or after it. Blocks. ERR_AGAIN: it is not written yet. After any other error
 * only close is valid. ERR_NOTFOUND: it was purged, or a snapshot took its place.
 * ERR_CORRUPT, ERR_IO. */
int wal_cursor_next(struct wal_cursor *cursor, struct wal_position commit,
                    struct raft_entry *out, struct errmsg *msg);

/* ---- appending ---------------------------------------------------------- */

/* The data of one `struct raft_append`. All of it is borrowed for the call. */
struct wal_batch {
    /* NULL: none. Only its index, term and configuration are written. */
    const struct raft_snapshot *snapshot;
    /* The snapshot is this member's own, so it only repeats what the entries up to its
     * index have done. Only the observer reads this. */
    bool is_own_snapshot;
    const struct raft_entry *entries;
    size_t entry_count;
    /* NULL or zeroed: none. */
    const struct raft_hard_state *hard_state;
};

/* Encodes the snapshot, hard state and entries, in this order, into the write buffer.
 * A commit index that covers some of the entries is written only after them. Starts a
 * new segment if the batch fills the current one. The data may stay buffered until
 * wal_flush, and is durable only after wal_sync. */
int wal_append(struct wal *wal, const struct wal_batch *batch,
               struct errmsg *msg);

/* Writes the buffer to the segment, without a sync. */
int wal_flush(struct wal *wal, struct errmsg *msg);

/* Flushes the buffer and makes all appended records durable. */
int wal_sync(struct wal *wal, struct errmsg *msg);

/* Unlocks the segments whose entries all precede `index`, so that wal_purge may
 * remove them. A snapshot record at `index`, and a hard state that commits it, must
 * be durable. */
void wal_release(struct wal *wal, uint64_t index);

/* Returns the lowest index for which wal_release would release a segment. Returns UINT64_MAX
 * if there is none, or if a purge could remove nothing because `max_segments` is 0 or the WAL
 * has never had more segments. */
uint64_t wal_next_release(struct wal *wal, size_t max_segments);

/* Returns the number of segments that are not released. */
size_t wal_unreleased_segments(struct wal *wal);

/* Removes released segments, oldest first, while the directory has more than
 * `max_segments`; 0 disables purging. Truncates them gradually so as not to delay WAL
 * syncs, so call it on a worker thread. If wal_release releases another segment meanwhile,
 * the purge is slower than the writer, and frees the rest at once. */
int wal_purge(struct wal *wal, size_t max_segments, struct errmsg *msg);

/* Makes wal_purge keep the segments with the entries from `index` on, or the newest of
 * them that together fit into `max_bytes`. With `uses_free_space`, they may instead take as
 * many bytes as the disk still has free. Replaces the previous hold. */
void wal_hold(struct wal *wal, uint64_t index, uint64_t max_bytes,
              bool uses_free_space);

/* Returns the index before which entries were purged; 0 if none were since
 * opening. */
uint64_t wal_purged_before(const struct wal *wal);

/* Learns of each change before it is made. Both functions may block. */
struct wal_observer {
    /* Runs in wal_append. */
    void (*before_append)(void *arg, const struct wal_batch *batch);
    /* Runs in wal_purge, before the entries below `index` are removed. */
    void (*before_purge)(void *arg, uint64_t index);
    void *arg;
};

/* Sets the only observer. No other thread may be using the WAL yet. */
void wal_observe(struct wal *wal, struct wal_observer observer);

/* ---- the writer thread -------------------------------------------------- */

struct wal_writer;
struct wal_job;

/* Called on the writer thread, in submission order, once the job is written (and
 * durable, if must_sync). The caller then owns the job again. If `err` is not 0, the
 * WAL has failed for the reason in `msg`, and this job and all later ones must be
 * treated as not durable. */
typedef void (*wal_done_cb)(struct wal_job *job, int err,
                            const struct errmsg *msg);

/* Allocated by the caller. The job and the batch's data must stay valid and unchanged
 * from wal_writer_submit until `done`. */
struct wal_job {
    struct queue_node node;
    struct wal_batch batch;
    bool must_sync;
    wal_done_cb done;
    void *arg;
};

/* Starts the writer thread, which handles all queued jobs with one write per
 * MiB and at most one sync, unless a segment fills up. It has exclusive use of
 * the WAL until wal_writer_stop, except for the calls in invariant 5. */
int wal_writer_start(struct wal_writer **out, struct wal *wal,
                     struct errmsg *msg);

/* Queues a job. Callable from any thread; never blocks. */
void wal_writer_submit(struct wal_writer *writer, struct wal_job *job);

/* Returns how long the current write or sync has been running, or 0 if the writer is
 * idle. Callable from any thread. */
uint64_t wal_writer_stalled_ns(const struct wal_writer *writer);
/* Returns how long the last completed sync took, with its writes. Any thread. */
uint64_t wal_writer_last_sync_ns(const struct wal_writer *writer);
/* Returns the shorter of the last two syncs, so a single hang does not count. Any thread. */
uint64_t wal_writer_usual_sync_ns(const struct wal_writer *writer);

/* Completes the submitted jobs, joins the thread and frees the writer. The WAL stays
 * open. */
void wal_writer_stop(struct wal_writer *writer);

#endif
