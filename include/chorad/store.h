/* Keeps the member's applied state in LMDB, which one thread updates in the background.
 *
 * Terms
 *   bucket      One of etcd's ten sorted key-value tables; a named LMDB database.
 *   operation   A queued put or delete. Operations have sequence numbers from 1.
 *   mark        The end of the operations of one applied Raft entry.
 *   consistent index
 *               The Raft index of the newest mark on disk.
 *   batch       The operations that one synced LMDB transaction commits.
 *   job         Long work, such as a compaction, that runs in steps between batches.
 *   generation  A counter that changes when a snapshot replaces the contents.
 *   stamp       A number in the store that identifies a matching index checkpoint.
 *
 * Algorithm
 *   The event loop queues operations and marks in memory and never waits for the disk.
 *   The flush thread commits a batch when the interval has passed, when enough
 *   operations are queued, or when a caller waits for them. The WAL, not the store,
 *   makes a write durable: after a crash the member applies the entries after the
 *   consistent index again.
 *
 *   Readers on any thread see the newest committed batch. They do not see queued
 *   operations; mvcc serves those from its tail.
 *
 *   A defragmentation or a snapshot installation pauses the flush thread and renames a
 *   complete, synced file over the old one. Open reads finish on the old file.
 *
 *   LMDB reads through a memory map. The flush thread enlarges the map before it fills,
 *   at a moment when no read is open.
 *
 * Invariants
 *   1. A batch ends at a mark and includes the consistent index. The file therefore
 *      holds all changes of a Raft entry or none.
 *   2. Operations reach the file in queue order. Their memory stays valid until the
 *      `flushed` callback has returned.
 *   3. Each value on disk is followed by a CRC-32C of its bucket, key and value. Every
 *      read checks it; callers never see it.
 *   4. LMDB, which validates nothing, reads only pages that it wrote since the open or
 *      that were verified.
 *   5. After a failed batch the store writes nothing more. The member must stop, and
 *      applies the entries that are not flushed again after its restart.
 *   6. The consistent index never passes the synced end of the WAL (`await_wal`). */
#ifndef CHORAD_STORE_H
#define CHORAD_STORE_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* In the order of their names, which is the order of etcd's root bucket. */
enum store_bucket {
    STORE_ALARM,
    STORE_AUTH,
    STORE_AUTH_ROLES,
    STORE_AUTH_USERS,
    STORE_CLUSTER,
    STORE_KEY,
    STORE_LEASE,
    STORE_MEMBERS,
    STORE_MEMBERS_REMOVED,
    STORE_META,
    STORE_BUCKETS, /* the number of buckets */
};

/* Returns etcd's name for the bucket: "key", "meta", ... */
const char *store_bucket_name(enum store_bucket bucket);

struct store;

struct store_config {
    const char *dir;    /* member/kv; created with mode 0700 if missing */
    uint64_t map_bytes; /* preferred initial map size; it grows as needed */
    uint64_t flush_interval_ns; /* 0: 100 ms, or up to 1 s for a small batch */
    uint32_t flush_ops; /* queued operations that trigger a flush; 0: 10000 */
    bool no_sync;       /* --unsafe-no-fsync */
    bool aside;         /* a temporary second store: it exports no metrics */
    uint64_t keep_free; /* disk bytes that a defragmentation leaves free */
    /* If the file has at least this many bytes, store_open skips the key bucket's leaf
     * pages, which are most of the file. A background check verifies them all, and each
     * read verifies those that it uses. If the check finds damage, `failed` is called
     * with ERR_CORRUPT. Jobs and defragmentations wait for the check. 0: store_open
     * verifies all pages. */
    uint64_t check_later;
    /* A larger file does not fit into the page cache; see store_prefetch. 0: any fits. */
    uint64_t cache_bytes;
    /* While another process has the file open, periodic flushes wait until this many
     * bytes are queued, so that its copy is consistent. 0: they do not wait. */
    uint64_t copy_hold_bytes;

    /* Optional. Called on the flush thread before each batch. Blocks until the entries of
     * all marks are in the WAL. An error fails the store. */
    int (*await_wal)(void *arg, struct errmsg *msg);
    /* Called on the flush thread after a batch is on disk: new reads see all operations
     * up to `seq`. The memory that store_put returned for them is freed when the
     * callback returns. */
    void (*flushed)(void *arg, uint64_t seq);
    /* Called when the store has failed, usually on the flush thread. The store accepts
     * no more writes, and the member must stop. */
    void (*failed)(void *arg, int err, const struct errmsg *msg);
    void *arg;
};

/* Opens or creates the store and starts the flush thread. ERR_BUSY if another process
 * has it open; ERR_CORRUPT, ERR_IO, ERR_NOSPC. */
int store_open(const struct store_config *config, struct store **out,
               struct errmsg *msg);

/* Flushes the queue up to the last mark and stops the flush thread. Afterwards no
 * callback is called and nothing may be queued, but readers may still read. */
void store_stop(struct store *store);

/* Stops the store if necessary, and frees it. All readers must be closed. */
void store_close(struct store *store);

/* ---- writing: the loop thread only ---------------------------------- */

/* Queues a put, copying key and value. Returns the copy of the value, which stays valid
 * until `flushed` has returned for this operation's sequence number. The key must have
 * 1 to 511 bytes (LMDB's limit). */
const uint8_t *store_put(struct store *store, enum store_bucket bucket,
                         struct bytes key, struct bytes value);
/* As store_put, with the concatenation of `pieces` as the value. */
const uint8_t *store_putv(struct store *store, enum store_bucket bucket,
                          struct bytes key, const struct bytes *pieces,
                          size_t n);
/* Queues a delete. The key need not exist. */
void store_delete(struct store *store, enum store_bucket bucket,
                  struct bytes key);

/* Returns the sequence number of the newest queued operation; the first is 1. */
uint64_t store_seq(const struct store *store);

/* Queues a mark: the Raft entry `index` of `term` is completely applied. The batch that
 * ends at this mark writes both numbers to the meta bucket. */
void store_mark(struct store *store, uint64_t index, uint64_t term);
/* Returns how many marks have been queued. */
uint64_t store_mark_count(const struct store *store);

/* Returns the consistent index and term that the file had when it was opened or
 * replaced; 0 for a new store. */
void store_consistent_index(const struct store *store, uint64_t *index,
                            uint64_t *term);
/* Returns the highest marked index known to be on disk. Any thread. */
uint64_t store_flushed_index(const struct store *store);

/* Returns the bytes queued and not yet flushed, by which the node throttles proposals.
 * Any thread. */
uint64_t store_pending_bytes(const struct store *store);
/* Returns true while the file is being copied or replaced, which delays flushes. Any
 * thread. */
bool store_is_defragmenting(const struct store *store);

/* Requests a flush without waiting for the interval. Calls done(arg, err) on the flush
 * thread once all operations queued so far are on disk, including those that still lack
 * a mark. Any thread. */
void store_flush(struct store *store, void (*done)(void *arg, int err),
                 void *arg);

/* As store_flush, but blocks until the operations are on disk or the store has failed.
 * Not on the loop thread. */
int store_flush_wait(struct store *store);
/* As store_flush_wait, but returns ERR_CANCELED as soon as another thread has set
 * `canceled` and called store_flush_canceled. */
int store_flush_wait_unless(struct store *store, const atomic_bool *canceled);
void store_flush_canceled(struct store *store);

/* ---- background work on the flush thread (compaction) ---------------- */

struct store_txn;

/* Runs one step of a job, in a write transaction that commits after it returns. Returns
 * the pause in nanoseconds before the next step, 0 for none, or -1 if the job is done;
 * `finished` is then called after the commit. If a store_txn_* call fails, the
 * transaction is aborted and the job ends with that error. */
typedef int64_t (*store_step_cb)(void *arg, struct store_txn *txn);

/* Lets the background page check (see `check_later`) run at full speed. Call it when a
 * caller waits for work that the check delays, such as a job. Any thread. */
void store_unthrottle_check(struct store *store);

/* Queues a job, which starts once all operations queued before it are on disk. Jobs run
 * one at a time, and flushing continues between their steps. At shutdown an unfinished
 * job is dropped and `finished` is called with ERR_STOPPED. Any thread. */
void store_job(struct store *store, store_step_cb step,
               void (*finished)(void *arg, int err), void *arg);

/* Ends all current and future jobs with ERR_STOPPED, while the store keeps working.
 * Call it early in shutdown, which would otherwise wait for a whole compaction when it
 * drains the calls in progress. Any thread. */
void store_end_jobs(struct store *store);
/* Returns true after store_end_jobs. Hashes and defragmentations then also end with
 * ERR_STOPPED. */
bool store_ends_jobs(const struct store *store);

/* The action that store_txn_scan takes on a visited record. */
enum store_verdict {
    STORE_KEEP,
    STORE_DROP,
    STORE_STOP, /* keep the record and end the scan */
};
typedef enum store_verdict (*store_judge_cb)(void *arg, struct bytes key,
                                             struct bytes value);

/* Calls `judge` for each record of the bucket in key order, from `from` (inclusive). */
int store_txn_scan(struct store_txn *txn, enum store_bucket bucket,
                   struct bytes from, store_judge_cb judge, void *arg);
int store_txn_put(struct store_txn *txn, enum store_bucket bucket,
                  struct bytes key, struct bytes value);
/* As store_prefetch, before store_txn_delete. */
void store_txn_prefetch(struct store_txn *txn, struct bytes key);
/* Deletes a record that must exist. ERR_CORRUPT, as for store_get, if it is damaged or
 * missing. */
int store_txn_delete(struct store_txn *txn, enum store_bucket bucket,
                     struct bytes key);
/* Exempts the pause after this step from background pacing. */
void store_txn_skip_pacing(struct store_txn *txn);

/* ---- reading: any thread, one reader per thread ---------------------- */

struct store_reader;

/* ERR_BUSY if LMDB's reader table is full, or ERR_NOMEM. A disk error never fails this
 * call: after one, the reader opens and store_read_begin reports it. */
int store_reader_open(struct store *store, struct store_reader **out);
void store_reader_close(struct store_reader *reader);

/* Begins a read transaction on the newest flushed state. End it soon with
 * store_read_end: LMDB cannot reuse pages that are freed while it is open. */
int store_read_begin(struct store_reader *reader);
void store_read_end(struct store_reader *reader);

/* A read transaction whose duration depends on a client or a peer. */
struct store_long_read {
    uint64_t file_at_begin; /* store_size().file when it began */
    uint64_t growth_bytes;  /* how far the file may exceed store_size().total */
};
/* Returns the limits of a long read that begins now. The read of a large store takes
 * longer, so `growth_bytes` is half of the store's size, or `growth_min_bytes` if that is
 * more. */
struct store_long_read store_long_read_limits(const struct store *store,
                                              uint64_t growth_min_bytes);
/* Checks whether a long read may continue. Its owner must call this often, also while
 * waiting, and end the transaction on ERR_TIMEOUT: the file has grown too much for its
 * limits or for the free disk space, or the map must be resized. */
int store_check_long_read(const struct store *store,
                          const struct store_long_read *read,
                          struct errmsg *msg);

/* Call this before store_get of a key in STORE_KEY. If the file exceeds `cache_bytes`, it
 * starts to read the record's page, which avoids the kernel's readahead. The reads for
 * several keys run concurrently. */
void store_prefetch(struct store_reader *reader, struct bytes key);

/* Looks up a key in the open read transaction. *value is valid until store_read_end.
 * ERR_NOTFOUND; ERR_CORRUPT if the record's CRC does not match, after calling the
 * callback of store_on_corrupt. */
int store_get(struct store_reader *reader, enum store_bucket bucket,
              struct bytes key, struct bytes *value);

/* A visitor returns 0 to continue. An error or STORE_ENOUGH ends the scan and becomes
 * its result. Key and value are valid until store_read_end. */
#define STORE_ENOUGH 1
typedef int (*store_visit_cb)(void *arg, struct bytes key, struct bytes value);

/* Visits records in key order from `from` (inclusive). ERR_CORRUPT as for store_get.
 * `visit` may call store_get, but must not scan the same bucket. */
int store_scan(struct store_reader *reader, enum store_bucket bucket,
               struct bytes from, store_visit_cb visit, void *arg);

/* As store_scan, for a long scan whose visitor keeps no pointers. If the file exceeds
 * `cache_bytes`, the records that it reads from disk do not stay in the page cache. */
int store_scan_once(struct store_reader *reader, enum store_bucket bucket,
                    struct bytes from, store_visit_cb visit, void *arg);

/* Visits all flushed records of a bucket with a temporary reader, typically at startup.
 * Returns 0, ERR_CORRUPT, or the result of `visit`. */
int store_load(struct store *store, enum store_bucket bucket,
               store_visit_cb visit, void *arg);

/* Reads the consistent index of the store in `dir`, without verifying the pages of its keys.
 * Like store_open, it creates a missing store, and has the same errors. */
int store_peek_index(const char *dir, uint64_t *index, struct errmsg *msg);

/* Sets the callback for a record that fails its CRC. It runs on the reading thread; the
 * node uses it to log and report the damage. */
void store_on_corrupt(struct store *store,
                      void (*corrupt)(void *arg, enum store_bucket bucket,
                                      struct bytes key),
                      void *arg);

/* Returns the number of records in the bucket. Needs an open read transaction. */
uint64_t store_count(struct store_reader *reader, enum store_bucket bucket);

/* ---- bulk loading ---- */

/* Creates a store from records that are sorted within each bucket, in bounded memory
 * and much faster than through the queue. Open the result with store_open. */
struct store_builder;

/* Starts a new store in `dir`, deleting the directory's contents. `bytes` is the
 * approximate size of all records. */
int store_builder_open(const char *dir, uint64_t bytes,
                       struct store_builder **out, struct errmsg *msg);

/* Appends a copy of a record to its bucket. ERR_INVALID: the key is not greater than
 * the previous one; ERR_UNSUPPORTED: LMDB cannot store a key of this length; ERR_NOMEM,
 * ERR_NOSPC, ERR_IO. After an error, only store_builder_close is allowed. */
int store_builder_put(struct store_builder *builder, enum store_bucket bucket,
                      struct bytes key, struct bytes value, struct errmsg *msg);

/* Completes the store and makes it durable. Only store_builder_close may follow. */
int store_builder_finish(struct store_builder *builder, struct errmsg *msg);

/* Frees the builder, which may be NULL. The directory stays, finished or not. */
void store_builder_close(struct store_builder *builder);

/* ---- stamps ---- */

/* A stamp ties an external file, the index checkpoint, to these contents or later ones.
 * Another store, or an older state of this one, lacks the stamp. */
#define STORE_STAMPS 2

/* Returns the stamps that the store had when it was opened; 0 means none. */
void store_stamps(const struct store *store, uint64_t stamps[STORE_STAMPS]);
/* Returns a counter that changes when the contents are replaced. Any thread. */
uint64_t store_generation(const struct store *store);
/* Replaces the stamps once all operations queued before are on disk. ERR_CANCELED:
 * `generation` is no longer current. Blocks; one thread at a time, not the loop thread.
 * Also works after store_stop. */
int store_stamp(struct store *store, const uint64_t stamps[STORE_STAMPS],
                uint64_t generation, struct errmsg *msg);

/* ---- verification ---- */

struct store_verify {
    bool records;     /* also verify the records' CRCs, not only the pages */
    bool later;       /* skip the key bucket's leaf pages */
    const char *name; /* of the file in messages; NULL: its path */
    /* Optional. Set if the file verifies, but was evidently copied during commits. */
    bool *spans_commits;
    /* Called for each damaged record; a nonzero result ends the verification. NULL: the
     * first damaged record ends it. */
    int (*damaged)(void *arg, const char *what);
    int (*progress)(void *arg, uint64_t done, uint64_t total); /* optional */
    void *arg;
};

/* Verifies the file of a store that is not open, without LMDB, which validates nothing.
 * Checks each page's number and key order, and that no page is used twice or is both
 * used and free. store_open runs this first. Returns 0 if there is no damage other than
 * that reported to `damaged`. ERR_CORRUPT: `msg` names the page and the reason;
 * ERR_NOTFOUND, ERR_IO. */
int store_verify(const char *dir, const struct store_verify *config,
                 struct errmsg *msg);

/* Locks the store in `dir` against other members and tools until the caller closes *fd.
 * ERR_BUSY if it is already locked. */
int store_lock(const char *dir, int *fd, struct errmsg *msg);

/* ---- a store's file under any name ---- */

/* Returns whether `path` is a regular file that begins like a store's. */
bool store_is_file(const char *path);

/* As store_lock, but other readers may lock too, and nothing is created. Sets *fd to -1
 * if `dir` has no lock file that can be used. */
int store_lock_shared(const char *dir, int *fd, struct errmsg *msg);

/* Creates `dir` with a durable, unverified copy of the store's file at `path`, which is
 * only read. ERR_BUSY if a transaction was committed to it meanwhile. */
int store_copy_file(const char *path, const char *dir, struct errmsg *msg);

/* ---- replacing the contents ---- */

/* A snapshot is installed in two steps. All queued operations must be marked before the
 * first step, and nothing may be queued between the steps. */

/* Step 1: flushes, pauses the flush thread, ends jobs with ERR_CANCELED, and renames
 * the file of `with` over this store's file. A restart then finds the contents of
 * `with`, which must be stopped and have its own directory. After an error either file
 * may be in place, but it is complete. If the rename or its sync fails, so does the store.
 * Blocks; call it on a worker. */
int store_replace(struct store *store, struct store *with, struct errmsg *msg);
/* Step 2, on the loop thread: switches new reads to the contents of `with` and resumes
 * flushing. Open reads finish on the old file. `with` then owns the old file, and a
 * worker must close it. */
void store_replaced(struct store *store, struct store *with);
/* Only the durable rename of step 1, for stores that are not open. */
int store_move_file(const char *from_dir, const char *to_dir,
                    struct errmsg *msg);

/* ---- size, defragmentation and hash ---- */

struct store_size {
    /* High-water mark of `occupied` since the last defragmentation; the quota applies to
     * this. */
    uint64_t total;
    /* Bytes of the pages that hold any data, plus an estimate for queued operations. New
     * records take other pages, even if these are half empty. */
    uint64_t occupied;
    /* The part of `occupied` that a defragmentation would leave. While a compaction runs,
     * it still includes some of the deleted records. */
    uint64_t in_use;
    uint64_t file; /* length of the file */
};

/* Returns the store's sizes without I/O. Any thread. */
struct store_size store_size(const struct store *store);

/* Replaces the file with a compact copy; writes are queued meanwhile. First flushes,
 * and waits up to a second for jobs, so that the copy benefits from a recent
 * compaction. Blocks; call it on a worker that has no read transaction open. ERR_BUSY:
 * another defragmentation is running. After ERR_IO or ERR_NOSPC the old file stays in
 * use, unless the directory sync after the rename failed: that fails the store. */
int store_defrag(struct store *store, struct errmsg *msg);

/* Rewrites a file whose pages the loaded LMDB can fail to split, if the result is sure to
 * fit `quota_bytes` (0: no quota). Logs the outcome; after a failure the old file stays in
 * use. Call it before other threads use the store. */
void store_convert_large_pages(struct store *store, uint64_t quota_bytes);

/* Computes etcd's Maintenance.Hash: the CRC-32C of each bucket's name, keys and values,
 * in name order, without the meta keys term, consistent_index and storageVersion.
 * Flushes first. Blocks; call it on a worker. */
int store_hash(struct store *store, uint32_t *hash);

#endif
