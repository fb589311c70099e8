/* Defines the state that the mvcc files share, and the locks that guard it. */
#ifndef CHORAD_MVCC_INTERNAL_H
#define CHORAD_MVCC_INTERNAL_H

#include "chorad/base/list.h"
#include "chorad/mvcc.h"
#include "crc_list.h"
#include "index.h"
#include "page_counts.h"
#include "tail.h"
#include <pthread.h>
#include <stdatomic.h>

#define HASHES_MAX 10

/* Written only by the loop thread. Any thread may read them for the metrics. */
struct counters {
    _Atomic uint64_t puts;
    _Atomic uint64_t deletes;
    _Atomic uint64_t txns;
    _Atomic uint64_t put_bytes;
    _Atomic uint64_t added_bytes; /* see mvcc_added_bytes */
    /* Records since the checkpoint that was loaded at startup. */
    _Atomic uint64_t records;
    _Atomic int64_t keys; /* live keys */
};

struct txn {
    bool open;
    uint32_t puts;
    uint32_t deletes;
    uint32_t ranges;
    uint64_t put_bytes;
    uint64_t record_bytes;
    struct mvcc_span span; /* first.data is NULL before the first change */
    struct mvcc_change *changes;
    size_t len;
    size_t cap;
};

/* The state of index checkpoints; see checkpoint.h. */
struct checkpoint {
    char *dir; /* NULL: checkpoints are disabled */
    char *path;
    /* The next five fields describe the current file, if `generation` is still the
     * store's. The thread that writes checkpoints owns them. */
    uint64_t stamp;
    uint64_t generation;
    int64_t revision; /* -1: there is none */
    int64_t compacted;
    uint64_t records; /* counters.records at that time */
    pthread_t thread;
    bool running;
    atomic_bool stop;
    pthread_mutex_t lock;
    pthread_cond_t wake;
};

struct mvcc {
    struct store *store;
    struct mvcc_config config;

    /* Guards index and tail. The loop changes them in a transaction; the flush thread
     * trims the tail and compacts the index in short chunks. A transaction's writes
     * enter both at once, under the main revision `revision + 1`, which no reader
     * requests yet. */
    pthread_rwlock_t lock;
    struct index index;
    struct tail tail;

    _Atomic int64_t revision;
    _Atomic int64_t compacted;
    _Atomic int64_t pruned; /* increases before anything is removed */
    /* The last compaction that is complete on disk; -1: none. */
    _Atomic int64_t finished;
    /* mvcc_expedite_compactions applies up to this revision. */
    _Atomic int64_t expedited;
    _Atomic int64_t overtaking; /* the same for mvcc_overtake_watchers */
    atomic_bool compaction_failed;
    int64_t scheduled; /* the last scheduled compaction, at open; -1: none */
    /* The number of mvcc_swap calls. */
    _Atomic uint64_t swaps;

    struct txn txn;          /* loop thread only */
    struct mvcc_reader *own; /* the loop thread's reader */
    struct counters counters;

    /* Guards the list of readers, not the readers. */
    pthread_mutex_t readers_lock;
    struct list readers;
    _Atomic uint64_t epoch;
    uint64_t closed_ranges; /* ranges served by closed readers */

    pthread_mutex_t hash_lock;
    struct mvcc_hash hashes[HASHES_MAX]; /* by hash_rev, ascending */
    size_t n_hashes;
    /* The stored records whose main revision is below `listed_below`. The flush thread
     * owns both. Startup lists none, so the first compaction reads all records. */
    struct crc_list listed;
    int64_t listed_below;

    pthread_mutex_t pin_lock;
    struct list pins;

    struct page_counts page_counts;
    struct checkpoint checkpoint;
};

/* A key that a range has found, copied for use after the lock is released. */
struct hit {
    int64_t main;
    int64_t created;
    int64_t version;
    int64_t lease;
    size_t key_at; /* in reader->keys */
    size_t key_len;
    struct bytes record; /* data NULL: it is in the store, or only measured */
    uint32_t sub;
    bool read; /* its record is needed */
};

struct mvcc_reader {
    /* The epoch the reader is in; 0: it holds no pointer into the tail. */
    _Alignas(64) _Atomic uint64_t epoch;
    _Atomic uint64_t ranges;
    struct mvcc *mvcc;
    struct store_reader *store;
    struct list link; /* in `readers` */
    struct hit *hits;
    struct tail_entry *entries;
    struct buf keys;
    struct buf resume; /* the last key of the previous chunk */
    struct mvcc_budget *budget;
};

/* Between reader_enter and reader_exit, tail records that were found under the lock
 * stay valid even after it is released. Keep this short: the flush thread waits. */
static inline void reader_enter(struct mvcc_reader *reader)
{
    atomic_store(&reader->epoch, atomic_load(&reader->mvcc->epoch));
}

static inline void reader_exit(struct mvcc_reader *reader)
{
    atomic_store_explicit(&reader->epoch, 0, memory_order_release);
}

/* Returns the oldest revision that a read may ask for. */
static inline int64_t oldest_readable(const struct mvcc *mvcc, bool pinned)
{
    return atomic_load(pinned ? &mvcc->pruned : &mvcc->compacted);
}

/* Waits until no reader can still hold a record that was removed from the tail. */
void readers_wait(struct mvcc *mvcc);
/* Returns the number of ranges served by all readers, open and closed. */
uint64_t readers_ranges(struct mvcc *mvcc);

/* range.c */
struct visitor {
    mvcc_visit_cb visit;
    void *arg;
};
/* Visits and counts a range at revision `rev`. ERR_COMPACTED if that is compacted. */
int range_at(struct mvcc_reader *reader, const struct mvcc_range *range,
             int64_t rev, struct visitor visitor, int64_t *count);

/* Converts a request's range end to the index's form. Returns false for a single
 * key. */
static inline bool range_bounds(struct bytes end_asked, struct bytes *end)
{
    if (end_asked.len == 0)
        return false;
    if (end_asked.len == 1 && end_asked.data[0] == 0)
        *end = bytes_of(NULL, 0);
    else
        *end = end_asked;
    return true;
}

/* hasher.c */
struct hasher {
    uint32_t crc;
    int64_t compacted;
    int64_t rev;
    /* At least one key counts as kept at `rev`. A compaction and a HashKV scan
     * count differently; see hasher_result, and struct kept in hash.c. */
    bool keeps;
    /* Set by the caller if no key is live at `rev`: the alternative is computed too. */
    bool is_empty;
    uint32_t crc_all;   /* of all records up to `rev`, as a scan computes it */
    uint32_t crc_newer; /* of those after `compacted`, as a compaction does */
};
void hasher_init(struct hasher *hasher, int64_t compacted, int64_t rev,
                 bool keeps);
/* `kept`: a compaction at `rev` would keep the record. */
struct rev_key;
void hasher_add(struct hasher *hasher, const struct rev_key *at, bool kept,
                struct bytes key, struct bytes record);
struct mvcc_hash hasher_result(const struct hasher *hasher);

/* hash.c: stores a compaction's hash, dropping the oldest if there are HASHES_MAX. */
void hash_remember(struct mvcc *mvcc, const struct mvcc_hash *hash);

/* metrics.c */
void metrics_open(struct mvcc *mvcc);
void metrics_close(struct mvcc *mvcc);
struct metric_histogram *metrics_index_pause_ms(void);
struct metric_histogram *metrics_db_pause_ms(void);
struct metric_histogram *metrics_db_total_ms(void);
struct metric_histogram *metrics_hash_seconds(void);
struct metric_histogram *metrics_hash_rev_seconds(void);
struct metric *metrics_compact_keys(void);
struct metric *metrics_compact_last(void);

#endif
