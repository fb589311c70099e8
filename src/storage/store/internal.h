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

/* The CRC-32C of a record, over bucket name, key and value. */
uint32_t store_record_crc(enum store_bucket bucket, struct bytes key,
                          struct bytes value);
/* Takes the CRC off what LMDB gave; false if it doesn't match. */
bool store_record_check(enum store_bucket bucket, struct bytes key,
                        struct bytes disk, struct bytes *value);

/* ---- the queue -------------------------------------------------------- */

/* Operations lie one behind the other in blocks, 8-byte aligned:
 *
 *   head {kind, bucket, key_len, value_len}, key, value, 4 bytes for the CRC
 *
 * The CRC is filled in by the flush thread, so that LMDB takes value and CRC
 * in one piece from where they are. */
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

/* Totals since open, up to some place in the queue. */
struct ops_count {
    uint64_t seq;     /* puts and deletes */
    uint64_t entries; /* those and marks */
    uint64_t bytes;   /* memory */
    uint64_t pages;   /* bytes they will take in the file, estimated */
};

/* Lies in the queue as an operation does: `kind` comes first in both. */
struct op_mark {
    uint8_t kind;
    uint64_t index;
    uint64_t term;
    struct ops_count count; /* up to and with this mark */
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

/* The writer's end belongs to the loop thread, the reader's to the flush
 * thread; what lies between is handed over by the store's lock. */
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

/* Appends; the caller fills in key and value. `pages` goes to the totals. */
struct op *store_ops_append(struct ops *ops, enum op_kind kind,
                            enum store_bucket bucket, size_t key_len,
                            size_t value_len, uint64_t pages);
void store_ops_append_mark(struct ops *ops, uint64_t index, uint64_t term);

/* The operation at `place`, which moves behind it. */
struct op *store_ops_next(struct ops_place *place);
/* Frees what lies before `place`, the reader's new end. */
void store_ops_release(struct ops *ops, struct ops_place place);

/* ---- one generation of the file ---------------------------------------- */

/* Held by the store and by each reader with a transaction on it; closed with
 * the last reference, so that a reader under way survives a defragmentation. */
struct store_env {
    atomic_uint refs;
    bool retired; /* the last one posts `unused` instead of closing */
    sem_t unused;
    MDB_env *mdb;
    MDB_dbi dbi[STORE_BUCKETS];
    MDB_dbi main;
    unsigned page_size;
    /* check.c: the key bucket's leaves aren't for LMDB yet. */
    atomic_bool unchecked;
    /* map.c: the whole map, read-only. Set only for the page check. */
    struct bytes map;
    bool own_map; /* it isn't LMDB's */
};

/* map.c: for a file whose buckets are there. */
int store_map_open(struct store_env *env, const char *path, struct errmsg *msg);
void store_map_close(struct store_env *env);

/* map_size.c. The size for a map that holds `used` bytes and replaces one of `mapped`
 * bytes: `preferred` or more if the address space allows. 0: not even `used` fits. */
uint64_t store_map_size(uint64_t used, uint64_t preferred, uint64_t mapped);
/* Enlarges the map, if needed and possible, for a transaction that adds about
 * `write_bytes`. No transaction may be open on `env`. */
void store_env_reserve(struct store_env *env, uint64_t write_bytes);
/* The same for a store that has readers; it may wait for them. Flush thread only,
 * without the lock. */
void store_reserve(struct store *store, uint64_t write_bytes);

/* lmdb_format.c. ERR_UNSUPPORTED if the loaded library is too new. */
int store_check_lmdb_version(struct errmsg *msg);
/* Verifies the file that LMDB has just created in `dir`, and removes it if its format
 * is unknown: ERR_UNSUPPORTED. */
int store_check_lmdb_output(const char *dir, struct errmsg *msg);

struct env_config {
    uint64_t map_bytes; /* preferred, see store_map_size */
    bool no_sync;
};

int store_env_open(const char *path, const struct env_config *config,
                   struct store_env **out, struct errmsg *msg);
void store_env_unref(struct store_env *env);
void store_env_close(struct store_env *env);

/* Bytes in live pages as `txn` sees them: all buckets, the directory of the
 * buckets and the two meta pages. LMDB's list of free pages is left out: it
 * changes within the commit itself, and weighs nothing. */
int store_env_in_use(const struct store_env *env, MDB_txn *txn,
                     uint64_t *bytes);

/* How many records each bucket has now. LMDB's result. */
int store_env_count(const struct store_env *env, size_t counts[STORE_BUCKETS]);

/* The high-water mark of in_use, a record beside the buckets' own in LMDB's
 * unnamed database: not part of the contents, but kept over a restart. */
int store_env_get_high_water(const struct store_env *env, MDB_txn *txn,
                             uint64_t *bytes);
int store_env_put_high_water(const struct store_env *env, MDB_txn *txn,
                             uint64_t bytes);

/* The stamps, kept in the same way. */
int store_env_get_stamps(const struct store_env *env, MDB_txn *txn,
                         uint64_t stamps[STORE_STAMPS]);
int store_env_put_stamps(const struct store_env *env, MDB_txn *txn,
                         const uint64_t stamps[STORE_STAMPS]);

uint64_t store_env_file_size(const struct store_env *env);

/* Tells a full disk from a broken one: LMDB says EIO of a write that only the
 * space cut short. */
bool store_env_disk_full(const struct store_env *env);

/* How much a record adds to the file, overflow pages included. */
uint64_t store_env_estimate(unsigned page_size, size_t key_len,
                            size_t value_len);

/* Translates LMDB's result and sets "<what>: <LMDB's text>". */
int store_err(struct errmsg *msg, int mdb_err, const char *what);

/* ---- the flush thread -------------------------------------------------- */

struct flush_waiter {
    struct flush_waiter *next;
    uint64_t entries; /* waits for so many to be on disk */
    void (*done)(void *arg, int err);
    void *arg;
};

struct store_job {
    struct store_job *next;
    uint64_t entries; /* starts when so many are on disk */
    uint64_t not_before_ns;
    store_step_cb step;
    void (*finished)(void *arg, int err);
    void *arg;
};

struct store_txn {
    struct store *store;
    MDB_txn *mdb;
    int err; /* the first one: the step does not commit */
    struct errmsg *msg;
};

/* store_stamp, on its caller's stack. */
struct stamping {
    const uint64_t *stamps;
    uint64_t generation;
    uint64_t entries; /* waits for so many to be on disk */
    struct errmsg *msg;
    bool done;
    int err;
};

enum flush_state {
    FLUSH_RUNS,
    FLUSH_IDLE,  /* sleeps until there is something */
    FLUSH_TIMED, /* sleeps until the interval is over */
    FLUSH_PARKED /* keeps its hands off the file, for a defragmentation */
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

    /* The loop's side; the atomics are what others may read of it. */
    struct ops ops;
    unsigned page_size;
    _Atomic uint64_t queued_entries;
    _Atomic uint64_t queued_bytes;
    _Atomic uint64_t queued_pages;

    _Atomic uint64_t flushed_bytes;
    _Atomic uint64_t flushed_index;

    /* Under `lock`. */
    pthread_mutex_t lock;
    pthread_cond_t wake;      /* the flush thread waits here */
    pthread_cond_t parked;    /* defragmentation and close wait here */
    pthread_cond_t unblocked; /* store_flush_wait waits here */
    enum flush_state state;
    struct ops_place published_place; /* behind the newest mark */
    struct ops_count published;
    struct ops_count flushed;
    uint64_t wanted; /* entries somebody waits for */
    struct flush_waiter *waiters;
    struct store_job *jobs;
    struct store_job **jobs_tail;
    struct stamping *stamping;
    bool checking; /* the file is to be read, and LMDB to append, only */
    bool ended;    /* the thread does nothing any more */
    bool stopping;
    atomic_bool ends_jobs;
    atomic_bool defragging; /* also read without the lock */
    bool park;
    int failed;
    pthread_t thread;
    bool stopped;     /* the thread has ended */
    uint64_t due_ns;  /* the flush thread's own: the interval's end, or 0 */
    uint64_t backlog; /* its own, too: bytes of the queue that may wait */
    uint64_t next_remap_ns;  /* its own: no attempt before, unless urgent */
    atomic_bool remap_waits; /* long reads must end */

    /* Under `size_lock`. */
    pthread_mutex_t size_lock;
    uint64_t in_use;
    uint64_t high_water;
    uint64_t file;
    uint64_t flushed_pages;

    /* Under `readers_lock`: the swap of `env` and the list. */
    pthread_mutex_t readers_lock;
    struct store_env *env;
    struct store_reader *readers;

    struct store_check *check;     /* from open to stop */
    atomic_bool check_unthrottled; /* somebody waits for its end */

    /* The defragmentation's, and the close's. */
    struct retiree *retirees;
    atomic_bool stop_retiring;
};

/* Lets other threads see the loop's totals. */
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
    uint64_t bytes; /* or at the first mark that counts so many */
};

/* batch.c. One transaction with the operations from `place` on, up to a mark
 * not behind `end`, bounded in size. On success *place and *mark are where it
 * ended. */
int store_batch_run(struct store *store, const struct batch_end *end,
                    struct ops_place *place, struct op_mark *mark,
                    struct errmsg *msg);

/* Commits with the high-water mark brought up to date; the transaction is gone
 * afterwards whatever comes. */
int store_commit(struct store *store, MDB_txn *txn, uint64_t flushed_pages,
                 struct errmsg *msg);

/* flush.c */
void *store_flush_main(void *arg);
/* The member has to stop: tells the `failed` callback. */
void store_fail(struct store *store, int err, const struct errmsg *msg);
/* The thread ends once what is marked is on disk. */
void store_flush_stop(struct store *store);
/* Everything queued now is to be flushed without waiting for the interval; what
 * isn't marked yet, as soon as it is. With the lock held. Returns how many
 * entries that are. */
uint64_t store_want_all(struct store *store);
/* Keeps the flush thread away from the file until store_unpark. */
int store_park(struct store *store);
void store_unpark(struct store *store);
/* While the flush thread is parked: ends all jobs. */
void store_cancel_jobs(struct store *store);

/* defrag.c */
/* Others stay away from the file until store_release_file. ERR_BUSY unless it
 * `replaces` the file; ERR_STOPPED. */
int store_claim_file(struct store *store, bool replaces, struct errmsg *msg);
void store_release_file(struct store *store);

/* stamp.c. On the flush thread, with the lock held, which it gives up meanwhile:
 * true if there was one to write. */
bool store_serve_stamping(struct store *store);
/* Nothing is written any more; whoever waits is told. With the lock held. */
void store_end_stamping(struct store *store, int err);

/* check.c. Before anything is written; its thread needs the flush thread. */
int store_start_check(struct store *store, struct errmsg *msg);
void store_stop_check(struct store *store);
/* flush.c: what waited for it goes on. */
void store_end_check(struct store *store);

/* direct.c: the key bucket as that transaction sees it; to be closed before its
 * end. The bytes are as they lie on disk. ERR_CORRUPT from each. */
struct store_direct;
int store_direct_open(const struct store_env *env, MDB_txn *txn,
                      struct store_direct **out);
/* Says in the log what damage it has met. */
void store_direct_close(struct store_direct *direct);
/* The visitor returns what that of store_scan does, and so does the scan. */
typedef int (*store_disk_cb)(void *arg, struct bytes key, struct bytes data);
int store_early_scan(struct store_direct *direct, struct bytes from,
                     store_disk_cb visit, void *arg);
int store_early_get(struct store_direct *direct, struct bytes key,
                    struct bytes *data);

/* job.c */
/* One step of the job in a transaction of its own. `disk_failed` tells a
 * failure of the store from one of the job. */
int store_job_step(struct store *store, struct store_job *job,
                   int64_t *pause_ns, bool *disk_failed, struct errmsg *msg);

/* read.c */
/* Makes `env` the one that new read transactions see, takes idle readers off
 * the old one and leaves the busy ones to end. The old one's reference is the
 * caller's: closing the last one takes its time. */
struct store_env *store_swap_env(struct store *store, struct store_env *env);
/* Blocks new reads and waits for the open ones to end. False: some outlasted the
 * timeout, and reads continue. After true, call store_resume_readers. */
bool store_pause_readers(struct store *store, uint64_t timeout_ns);
void store_resume_readers(struct store *store);
unsigned store_readers_active(struct store *store);
void store_report_corrupt(struct store *store, enum store_bucket bucket,
                          struct bytes key);

/* builder.c: as store_builder_open, in a file that is empty or isn't there. */
int store_builder_open_file(const char *dir, const char *name,
                            struct env_config config,
                            struct store_builder **out, struct errmsg *msg);
int store_builder_stamp(struct store_builder *builder,
                        const uint64_t stamps[STORE_STAMPS],
                        struct errmsg *msg);

/* copy.c. With the flush thread parked: writes all records to STORE_FILE_TMP, which
 * isn't there, and syncs it; it will be about `expected` bytes long at most. */
int store_copy(struct store *store, uint64_t expected, struct errmsg *msg);

/* retire.c. Takes over the store's reference to a generation that has been
 * replaced and whose name is gone, durably. */
void store_retire(struct store *store, struct store_env *env);
/* Ends the threads that are done; all of them, at once, when the store closes
 * and nobody reads any more. */
void store_retired_join(struct store *store, bool all);

/* metrics.c */
void store_metrics_open(struct store *store);
void store_metrics_close(struct store *store);

#endif
