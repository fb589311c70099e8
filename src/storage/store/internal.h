/* Declares what the files of src/storage/store share. */
#ifndef CHORAD_STORE_INTERNAL_H
#define CHORAD_STORE_INTERNAL_H

#include "chorad/base/metrics.h"
#include "chorad/store.h"
#include <lmdb.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>

#define STORE_CRC_LEN 4
#define STORE_MAX_KEY 511
#define STORE_FILE "data.mdb"
#define STORE_FILE_TMP "data.mdb.tmp"
#define STORE_LOCK_SUFFIX "-lock"

/* ---- records ---------------------------------------------------------- */

/* Returns the CRC-32C of a record, over bucket name, key and value. */
uint32_t store_record_crc(enum store_bucket bucket, struct bytes key,
                          struct bytes value);
/* Sets *value to the stored bytes without their CRC. Returns false on a mismatch. */
bool store_record_check(enum store_bucket bucket, struct bytes key,
                        struct bytes disk, struct bytes *value);

/* ---- the queue -------------------------------------------------------- */

/* Operations are stored consecutively in blocks, 8-byte aligned:
 *
 *   head {kind, bucket, key_len, value_len}, key, value, 4 bytes for the CRC
 *
 * The flush thread fills in the CRC, so that it can pass value and CRC to LMDB in one
 * piece without a copy. */
enum op_kind {
    OP_PUT = 1,
    OP_DELETE,
    OP_MARK,
    OP_NEXT_BLOCK, /* the rest of this block is unused */
};

struct op {
    uint8_t kind;
    uint8_t bucket;
    uint16_t key_len;
    uint32_t value_len;
    uint8_t data[];
};

/* Totals since open, up to some position in the queue. */
struct ops_count {
    uint64_t seq;     /* puts and deletes */
    uint64_t others;  /* those of them that are not for keys or leases */
    uint64_t entries; /* puts, deletes and marks */
    uint64_t bytes;   /* memory */
    uint64_t pages;   /* estimated bytes in the file */
};

/* A mark in the queue. As in struct op, `kind` is the first byte. */
struct op_mark {
    uint8_t kind;
    uint64_t index;
    uint64_t term;
    struct ops_count count; /* up to and including this mark */
};

struct ops_block {
    struct ops_block *next;
    size_t size; /* of data */
    bool mapped; /* from mapping_new */
    _Alignas(8) uint8_t data[];
};

struct ops_place {
    struct ops_block *block;
    size_t at;
};

/* The queue. The loop thread owns `tail`, and the flush thread `head`. The operations
 * between them are handed over under the store's lock. */
struct ops {
    struct ops_place tail;
    struct ops_count count; /* of all that was queued */
    uint64_t marked_bytes;  /* count.bytes at the newest mark */
    struct ops_place head;
    pthread_mutex_t pool_lock;
    struct ops_block *pool; /* emptied blocks, kept for the next use */
    unsigned pooled;
};

void store_ops_init(struct ops *ops);
void store_ops_close(struct ops *ops);

/* Appends an operation; the caller fills in key and value. Adds `pages` to the
 * totals. */
struct op *store_ops_append(struct ops *ops, enum op_kind kind,
                            enum store_bucket bucket, size_t key_len,
                            size_t value_len, uint64_t pages);
void store_ops_append_mark(struct ops *ops, uint64_t index, uint64_t term);

/* Returns the operation at `place`, and advances `place` past it. */
struct op *store_ops_next(struct ops_place *place);
/* Advances the head to `place`, and frees the blocks before it. */
void store_ops_release(struct ops *ops, struct ops_place place);

/* ---- one generation of the file ---------------------------------------- */

/* An open LMDB file. The store and each reader with a transaction on it hold a
 * reference, so that an open read survives a defragmentation. */
struct store_env {
    atomic_uint refs;
    bool retired; /* the last unref posts `unused` instead of closing */
    sem_t unused;
    MDB_env *mdb;
    MDB_dbi dbi[STORE_BUCKETS];
    MDB_dbi main;
    unsigned page_size;
    /* check.c: the key bucket's leaves are unverified, so LMDB must not read them. */
    atomic_bool unchecked;
    /* prefetch.c: lookups request their pages first. Implies `map`. */
    atomic_bool prefetches;
    /* map.c: the whole map, read-only. Set only when check.c, prefetch.c or
     * retire.c needs it. */
    struct bytes map;
    bool own_map; /* `map` is a separate mapping, not LMDB's */
};

/* map.c: sets env->map, unless it is set. The file's buckets must exist. */
int store_map_open(struct store_env *env, const char *path, struct errmsg *msg);
void store_map_close(struct store_env *env);

/* prefetch.c: sets env->prefetches once the file exceeds `cache_bytes`. Flush thread
 * only, or before it starts. */
void store_choose_prefetch(struct store_env *env, uint64_t file_bytes,
                           uint64_t cache_bytes);
/* These start to read pages, and do not wait for them: a record's overflow pages, if it
 * has any, and a key's leaf. */
void store_prefetch_overflow(const struct store_env *env, struct bytes key,
                             struct bytes data);
struct store_direct;
void store_prefetch_leaf(struct store_direct *direct, struct bytes key);

/* map_size.c: returns the size for a map that holds `used` bytes and replaces one of
 * `mapped` bytes: `preferred` or more if the address space allows. Returns 0 if not
 * even `used` fits. */
uint64_t store_map_size(uint64_t used, uint64_t preferred, uint64_t mapped);
/* Enlarges the map, if needed and possible, for a transaction that adds about
 * `write_bytes`. No transaction may be open on `env`. */
void store_env_reserve(struct store_env *env, uint64_t write_bytes);
/* As store_env_reserve, for a store that has readers; it may wait for them. Flush
 * thread only, without the lock. */
void store_reserve(struct store *store, uint64_t write_bytes);
/* As store_reserve, before a step of a job. */
void store_reserve_step(struct store *store);

/* map.c. Moves the start of a mapped range down to a page boundary of the host, as madvise
 * and mincore require. The host's pages can be larger than the file's. */
struct bytes store_align_to_host_page(struct bytes mapped);
/* Starts reading a mapped range from the disk. */
void store_request_pages(struct bytes mapped);

/* lmdb_format.c. Returns the page size for a new store: that of the host, as LMDB would
 * choose it, unless the loaded library can fail to split such pages. */
uint32_t store_default_page_bytes(void);
/* Returns the largest page size that the loaded library handles. */
uint32_t store_safe_page_bytes(void);
/* Writes the two meta pages of an empty file, without a sync. LMDB 0.9 has
 * no option for the page size, but keeps that of an existing file. */
int store_create_lmdb_file(const char *path, uint32_t page_bytes,
                           struct errmsg *msg);
/* ERR_UNSUPPORTED if the loaded library is too new. */
int store_check_lmdb_version(struct errmsg *msg);
/* Verifies the file that LMDB has just created in `dir`, and removes it if its format
 * is unknown: ERR_UNSUPPORTED. */
int store_check_lmdb_output(const char *dir, struct errmsg *msg);

struct env_config {
    uint64_t map_bytes;  /* preferred, see store_map_size */
    uint32_t page_bytes; /* of a new file; 0: the default */
    bool no_sync;
};

int store_env_open(const char *path, const struct env_config *config,
                   struct store_env **out, struct errmsg *msg);
void store_env_unref(struct store_env *env);
void store_env_close(struct store_env *env);

/* Computes the bytes of the occupied pages as `txn` sees them: all buckets, the bucket
 * directory and the two meta pages. LMDB's free list is omitted, because it changes
 * during the commit and is small. */
int store_env_occupied(const struct store_env *env, MDB_txn *txn,
                       uint64_t *bytes);

/* slack.c: returns the bytes of occupied pages that a defragmentation would save, or 0 if
 * a page cannot be read. The calling thread must be the only one that may commit. */
uint64_t store_measure_slack(const struct store_env *env);

/* Counts the records of each bucket. Returns an LMDB error code. */
int store_env_count(const struct store_env *env, size_t counts[STORE_BUCKETS]);

/* Read and write the high-water mark of the occupied bytes. It is a record in LMDB's unnamed
 * database, so it survives a restart without being part of any bucket. */
int store_env_get_high_water(const struct store_env *env, MDB_txn *txn,
                             uint64_t *bytes);
int store_env_put_high_water(const struct store_env *env, MDB_txn *txn,
                             uint64_t bytes);

/* Read and write the stamps, which are stored in the same way. */
int store_env_get_stamps(const struct store_env *env, MDB_txn *txn,
                         uint64_t stamps[STORE_STAMPS]);
int store_env_put_stamps(const struct store_env *env, MDB_txn *txn,
                         const uint64_t stamps[STORE_STAMPS]);

uint64_t store_env_file_size(const struct store_env *env);

/* Returns whether the disk is full. LMDB reports a short write as EIO, even if lack of
 * space caused it. */
bool store_env_disk_full(const struct store_env *env);

/* Estimates the bytes that a record adds to the file, including overflow pages. */
uint64_t store_env_estimate(unsigned page_size, size_t key_len,
                            size_t value_len);

/* Translates LMDB's result and sets "<what>: <LMDB's text>". */
int store_err(struct errmsg *msg, int mdb_err, const char *what);

/* ---- the flush thread -------------------------------------------------- */

struct flush_waiter {
    struct flush_waiter *next;
    uint64_t entries; /* the count of flushed queue entries to wait for */
    void (*done)(void *arg, int err);
    void *arg;
};

struct store_job {
    struct store_job *next;
    uint64_t entries; /* starts when this many queue entries are flushed */
    uint64_t not_before_ns;
    bool skips_pacing; /* after the current step */
    store_step_cb step;
    void (*finished)(void *arg, int err);
    void *arg;
};

struct store_txn {
    struct store *store;
    struct store_job *job;
    MDB_txn *mdb;
    struct store_direct *direct; /* for prefetching, once the step needs it */
    int err; /* the first error; the step then does not commit */
    struct errmsg *msg;
};

/* A pending store_stamp call, on its caller's stack. */
struct stamping {
    const uint64_t *stamps;
    uint64_t generation;
    uint64_t entries; /* the count of flushed queue entries to wait for */
    struct errmsg *msg;
    bool done;
    int err;
};

enum flush_state {
    FLUSH_RUNS,
    FLUSH_IDLE,  /* sleeps until it is woken */
    FLUSH_TIMED, /* sleeps until a batch or a job step is due */
    FLUSH_PARKED /* paused while the file is copied or replaced */
};

/* Flush thread only. */
struct store_hold {
    int fd; /* inotify; -1: flushes are never delayed */
    /* The commits since startup, and the file and transaction of the last count. */
    uint64_t commits;
    const struct store_env *env;
    uint64_t txn;
    /* The other processes that have the file open, unless their copies are ruined. */
    uint64_t readers;
    uint64_t oldest_open; /* `commits` when the first of them opened it */
    uint64_t newest_open; /* and when the last did */
    bool has_warned;      /* no process has opened it since the warning */
};

struct store_metrics {
    struct metric_histogram *commit;
    struct metric_histogram *commit_write;
    struct metric_histogram *defrag;
    struct metric *defrag_inflight;
};

struct store {
    char *dir;
    int lock_fd;
    struct store_config config;
    struct env_config env_config;
    struct store_metrics metrics;
    void (*corrupt)(void *arg, enum store_bucket bucket, struct bytes key);
    void *corrupt_arg;
    uint64_t open_index;
    uint64_t open_term;
    uint64_t stamps[STORE_STAMPS]; /* at open */
    _Atomic uint64_t generation;

    /* The loop thread writes these, except for the head of `ops`, which the
     * flush thread owns. Other threads may read only the atomics. */
    struct ops ops;
    _Atomic uint64_t queued_entries;
    _Atomic uint64_t queued_bytes;
    _Atomic uint64_t queued_pages;

    /* The flush thread writes these. store_replaced also sets flushed_index,
     * while that thread is parked. */
    _Atomic uint64_t flushed_bytes;
    _Atomic uint64_t flushed_index;

    /* Under `lock`. */
    pthread_mutex_t lock;
    pthread_cond_t wake;      /* the flush thread waits here */
    pthread_cond_t parked;    /* defragmentation and close wait here */
    pthread_cond_t unblocked; /* store_flush_wait waits here */
    enum flush_state state;
    struct ops_place published_place; /* just after the newest mark */
    struct ops_count published;
    struct ops_count flushed;
    uint64_t wanted; /* queue entries that a caller needs flushed */
    struct flush_waiter *waiters;
    struct store_job *jobs;
    struct store_job **jobs_tail;
    struct stamping *stamping;
    /* The page check is running: LMDB may only append to the key bucket. */
    bool checking;
    bool ended; /* the flush thread has left its loop */
    bool stopping;
    atomic_bool ends_jobs;
    atomic_bool defragging; /* also read without the lock */
    bool park;
    bool held; /* the last result of store_hold_update */
    int failed;
    pthread_t thread;
    bool stopped;    /* the flush thread has been joined */
    uint64_t due_ns; /* flush thread only: the interval's end, or 0 */
    /* Flush thread only: until then, a small batch may wait for more intervals. */
    uint64_t postpone_until_ns;
    /* Flush thread only: the latest value of published.entries, and when it was first seen. */
    uint64_t seen_entries;
    uint64_t seen_ns;
    /* Flush thread only: queued bytes that later batches may take. */
    uint64_t backlog;
    struct store_hold hold;
    /* Flush thread only: no remap before this time, unless urgent. */
    uint64_t next_remap_ns;
    atomic_bool remap_waits; /* long reads must end */
    /* Sampled after each commit, so that the loop can check a long read without I/O. */
    _Atomic uint64_t disk_free_bytes;

    /* Under `size_lock`. */
    pthread_mutex_t size_lock;
    uint64_t occupied;
    uint64_t
        slack; /* the part of `occupied` that a defragmentation would save */
    uint64_t high_water;
    uint64_t file;
    uint64_t flushed_pages;

    /* Under `readers_lock`: the swap of `env` and the list. */
    pthread_mutex_t readers_lock;
    struct store_env *env;
    struct store_reader *readers;

    struct store_check *check;     /* from open to stop */
    atomic_bool check_unthrottled; /* a caller waits for the check */

    /* Used only by defragmentation and store_close. */
    struct retiree *retirees;
    atomic_bool stop_retiring;
};

/* Publishes the loop thread's totals to other threads. */
static inline void store_publish_counts(struct store *store)
{
    const struct ops_count *count = &store->ops.count;

    atomic_store_explicit(&store->queued_bytes, count->bytes,
                          memory_order_relaxed);
    atomic_store_explicit(&store->queued_pages, count->pages,
                          memory_order_relaxed);
    atomic_store_explicit(&store->queued_entries, count->entries,
                          memory_order_release);
}

struct batch_end {
    struct ops_place place;
    /* Also stop at the first mark whose count.bytes reaches this. */
    uint64_t bytes;
};

/* batch.c: commits the operations from `place` on in one transaction of bounded size,
 * which ends at a mark no later than `end`. On success, sets *place and *mark to where
 * it ended. */
int store_batch_run(struct store *store, const struct batch_end *end,
                    struct ops_place *place, struct op_mark *mark,
                    struct errmsg *msg);

/* Updates the high-water mark and commits. Frees the transaction even on failure. */
int store_commit(struct store *store, MDB_txn *txn, uint64_t flushed_pages,
                 struct errmsg *msg);

/* flush.c */
void *store_flush_main(void *arg);
/* Puts the store into the failed state and calls the `failed` callback. The member must
 * stop. */
void store_fail(struct store *store, int err, const struct errmsg *msg);
/* Asks the flush thread to exit once all marked operations are on disk. First waits for
 * a running defragmentation. */
void store_flush_stop(struct store *store);
/* Requests a flush of everything queued so far without waiting for the interval;
 * unmarked operations follow as soon as they are marked. Returns the count of queue
 * entries to wait for. Needs the lock. */
uint64_t store_want_all(struct store *store);
/* Pauses the flush thread between two batches until store_unpark. Blocks until it is
 * paused, or returns the error of a failed store. */
int store_park(struct store *store);
void store_unpark(struct store *store);
/* Ends all jobs with ERR_CANCELED. The flush thread must be parked. */
void store_cancel_jobs(struct store *store);

/* hold.c */
void store_hold_open(struct store *store);
void store_hold_close(struct store *store);
/* Returns whether periodic flushes should wait, because another process reads the file.
 * Flush thread only; needs the lock. */
bool store_hold_update(struct store *store, uint64_t now_ns);
/* Call it on the flush thread after reading the file with a system call. */
void store_hold_skip_reads(struct store *store);

/* defrag.c */
/* Excludes other defragmentations and replacements until store_release_file.
 * If another has claimed the file, waits if `replaces` is set, and otherwise
 * returns ERR_BUSY. Without `replaces`, first waits for the page check.
 * ERR_STOPPED at shutdown. */
int store_claim_file(struct store *store, bool replaces, struct errmsg *msg);
void store_release_file(struct store *store);

/* store.c: gives STORE_FILE_TMP and its lock file the store's names. The caller syncs the
 * directory. */
int store_rename_tmp(const struct store *store, struct errmsg *msg);

/* stamp.c: writes the pending stamps if they are due, and returns true if it did. Flush
 * thread only; needs the lock, and releases it while writing. */
bool store_serve_stamping(struct store *store);
/* Completes a pending store_stamp call with `err`. Needs the lock. */
void store_end_stamping(struct store *store, int err);

/* check.c: starts the background page check. Call it before the first write, with the
 * flush thread running. */
int store_start_check(struct store *store, struct errmsg *msg);
void store_stop_check(struct store *store);
/* flush.c: ends the `checking` state, so that jobs and defragmentations can start. */
void store_end_check(struct store *store);

/* direct.c: reads the key bucket without LMDB, as `txn` sees it. Close it before the
 * transaction ends. Values include their CRC. Open, scan and get may return
 * ERR_CORRUPT. */
int store_direct_open(const struct store_env *env, MDB_txn *txn,
                      struct store_direct **out);
/* Logs any damage that was found, and frees `direct`. */
void store_direct_close(struct store_direct *direct);
/* The results of the visitor and the scan are as for store_scan. */
typedef int (*store_disk_cb)(void *arg, struct bytes key, struct bytes data);
int store_early_scan(struct store_direct *direct, struct bytes from,
                     store_disk_cb visit, void *arg);
int store_early_get(struct store_direct *direct, struct bytes key,
                    struct bytes *data);

/* job.c */
/* Runs one step of the job in its own transaction. Sets *disk_failed if an error is a
 * failure of the store rather than of the job alone. */
int store_job_step(struct store *store, struct store_job *job,
                   int64_t *pause_ns, bool *disk_failed, struct errmsg *msg);

/* read.c */
/* Switches new read transactions to `env`. Idle readers release the old file now, and
 * active ones when they end. Returns the store's reference to the old file; dropping
 * the last reference can be slow. */
struct store_env *store_swap_env(struct store *store, struct store_env *env);
/* Blocks new reads and waits for the open ones to end. False: some outlasted the
 * timeout, and reads continue. After true, call store_resume_readers. */
bool store_pause_readers(struct store *store, uint64_t timeout_ns);
void store_resume_readers(struct store *store);
unsigned store_readers_active(struct store *store);
void store_report_corrupt(struct store *store, enum store_bucket bucket,
                          struct bytes key);

/* interval.c, on the flush thread and under the lock. The first sets due_ns while writes are
 * unflushed, and the second clears it after a batch. */
void store_interval_update(struct store *store, uint64_t now_ns);
void store_interval_end(struct store *store, uint64_t now_ns);

/* builder.c: as store_builder_open, for a file that is empty or absent. */
int store_builder_open_file(const char *dir, const char *name,
                            struct env_config config,
                            struct store_builder **out, struct errmsg *msg);
int store_builder_stamp(struct store_builder *builder,
                        const uint64_t stamps[STORE_STAMPS],
                        struct errmsg *msg);

/* copy.c: writes all records to STORE_FILE_TMP, which must not exist, and syncs it.
 * `expected` is an approximate upper bound of its size. The flush thread must be
 * parked. */
int store_copy(struct store *store, uint64_t expected, struct errmsg *msg);

/* retire.c: takes over the store's reference to a replaced file, and frees the file in
 * the background after its last reader. The rename over it must be durable. */
void store_retire(struct store *store, struct store_env *env);
/* Joins the retire threads that have finished. With `all`, hurries and joins every one;
 * no reader may be open then. */
void store_retired_join(struct store *store, bool all);

/* metrics.c */
void store_metrics_open(struct store *store);
void store_metrics_close(struct store *store);

#endif
