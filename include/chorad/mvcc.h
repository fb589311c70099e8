/* Keeps the history of all keys, so that a read can see any revision that is not
 * compacted (multi-version concurrency control).
 *
 * Terms
 *   revision    {main, sub}. Each transaction that writes gets the next main revision;
 *               sub numbers its changes from 0.
 *   record      One change in the store's key bucket, in etcd's format. The key is
 *               {main i64 BE, '_', sub i64 BE[, 't']}; the value is an mvccpb.KeyValue.
 *   tombstone   The record of a deletion. Its key ends in 't'.
 *   generation  The revisions of a key from its creation to its tombstone.
 *   index       A B+tree in memory that maps each key to its revisions.
 *   tail        The records that are queued in the store but not yet flushed.
 *   compaction  Removes the records that no read at or after a given revision needs.
 *   pruned      The revision of the newest compaction that has begun to remove records.
 *   pin         Delays the pruning of a revision that a response in progress reads.
 *   checkpoint  A copy of the index in a file, which shortens startup.
 *
 * Algorithm
 *   The event loop is the only writer. A change queues its record in the store and adds
 *   it to the index and the tail. The end of the transaction publishes the new revision.
 *
 *   A reader on any thread looks up, under a shared lock, each key's newest revision at
 *   or before the requested one. It then reads the records without the lock: from the
 *   tail if they are there, otherwise from the store. Long ranges do this in chunks.
 *
 *   A compaction rejects new reads of older revisions at once. A job on the flush thread
 *   waits for the pins below its revision, then prunes the index and deletes the records.
 *   If a crash interrupts it, startup resumes it.
 *
 *   Startup loads the checkpoint and reads the newer records. Without a checkpoint that
 *   matches the store, it reads all records.
 *
 * Invariants
 *   1. Readers see all changes of a transaction or none.
 *   2. A record never changes. Every revision that a reader may request is in the tail
 *      or in the store: a record leaves the tail only after it is flushed, and its
 *      memory is freed only after the readers that could see it have left.
 *   3. A range returns the state at exactly one revision, or fails: ERR_COMPACTED if a
 *      compaction overtakes it. This does not depend on pins, which only delay that.
 *   4. The index can be rebuilt from the store, so losing a checkpoint loses no data.
 *   5. Members that applied the same entries have the same records and the same
 *      mvcc_hash_kv, which equals etcd's, unless no key is live (see struct
 *      mvcc_hash). */
#ifndef CHORAD_MVCC_H
#define CHORAD_MVCC_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include "chorad/store.h"
#include <stdbool.h>
#include <stdint.h>

struct mvcc;

struct mvcc_rev {
    int64_t main;
    int64_t sub;
};

struct mvcc_config {
    uint32_t compact_batch;    /* deletions per batch; 0: 1000 */
    uint64_t compact_pause_ns; /* between batches; 0: 10 ms */
    /* Bounds on pins; see mvcc_pin. */
    uint64_t pin_stall_ns; /* 0: 30 s */
    uint64_t pin_wait_ns;  /* 0: 10 min */
    uint64_t quota_bytes;  /* 0: none */
    bool only_reads;       /* do not resume an interrupted compaction */
    bool aside; /* opened for mvcc_swap: no metrics, no resumed compaction */

    /* The directory for index checkpoints, which is the store's; NULL: no
     * checkpoints. */
    const char *checkpoint_dir;
    /* Minimum interval between checkpoints; 0: only on mvcc_checkpoint. */
    uint64_t checkpoint_ns;
    /* The process exits after mvcc_close, which therefore does not free the index:
     * freeing ten million keys one by one takes as long as writing them. */
    bool ends_process;
};

/* Called once per live key with a lease while the index is built, so that the
 * lessor can attach it. */
typedef void (*mvcc_lease_cb)(void *arg, int64_t lease, struct bytes key);

/* Builds the index from the checkpoint and the newer records, or from all records, and
 * resumes an interrupted compaction. The store must outlive the mvcc. */
int mvcc_open(struct store *store, const struct mvcc_config *config,
              mvcc_lease_cb lease, void *arg, struct mvcc **out,
              struct errmsg *msg);

/* Frees the mvcc. Call it between store_stop and store_close, so that no store callback
 * can reach it, and with all readers closed. A running compaction has ended with
 * ERR_STOPPED, and the next mvcc_open resumes it. */
void mvcc_close(struct mvcc *mvcc);

/* Takes over the index and revisions of `with`, which was opened with `aside`
 * on `with_store`. Calls store_replaced while it holds the index lock, so that
 * the index and the store change together. Then resumes any interrupted
 * compaction. Ranges in progress continue at their revision. `with` then owns
 * the old index; a worker must close it before its store. Loop thread only. */
void mvcc_swap(struct mvcc *mvcc, struct mvcc *with, struct store *with_store);

/* Returns how often mvcc_swap has been called. Any thread. */
uint64_t mvcc_swaps(const struct mvcc *mvcc);

/* Queues an empty record at `rev`, which is above the store's revision, and a compaction
 * up to it. The caller marks the store. Both take effect at the next mvcc_open; an mvcc
 * that is open on the store must not be written to again. */
void mvcc_bump_store(struct store *store, int64_t rev);

/* Returns whether `dir` has a checkpoint file, even one that does not match the
 * store. */
bool mvcc_has_checkpoint(const char *dir);
/* Removes the checkpoint file durably. A failure is only logged. */
void mvcc_drop_checkpoint(const char *dir);

/* Writes a checkpoint of the index. ERR_BUSY while a compaction is running. Blocks;
 * call it on a worker, and only if checkpoint_ns is 0. */
int mvcc_checkpoint(struct mvcc *mvcc, struct errmsg *msg);

/* Removes the flushed records from the tail, and waits until no reader uses their
 * memory. Call it from the store's `flushed` callback. */
void mvcc_flushed(struct mvcc *mvcc, uint64_t seq);

/* Returns the current revision, 1 before the first write. Any thread. */
int64_t mvcc_revision(const struct mvcc *mvcc);
/* Returns the compacted revision, -1 before the first compaction. Any thread. */
int64_t mvcc_compacted(const struct mvcc *mvcc);

/* Returns the pruned revision, which is at most the compacted one. Any thread. */
int64_t mvcc_pruned(const struct mvcc *mvcc);

/* Returns whether the latest compaction has failed. Later ones then fail too, until a
 * restart or mvcc_swap. Any thread. */
bool mvcc_compaction_failed(const struct mvcc *mvcc);

/* Returns whether a compaction has yet to delete its records, and none has failed. One
 * that shutdown has ended stays unfinished. Any thread. */
bool mvcc_is_compacting(const struct mvcc *mvcc);

/* Makes the compactions scheduled so far run without pauses, and without waiting for pins
 * that they may overtake. Calls `done` on the flush thread after them. Does nothing if
 * they are already expedited. The loop thread only. */
void mvcc_expedite_compactions(struct mvcc *mvcc,
                               void (*done)(void *arg, int err), void *arg);
/* Only ends the wait of those compactions for the pins of watchers. Any thread. */
void mvcc_overtake_watchers(struct mvcc *mvcc);

/* ---- pins: any thread ------------------------------------------------- */

struct mvcc_pin;

enum mvcc_pin_holder {
    MVCC_PIN_CLIENT,  /* its progress depends on a client */
    MVCC_PIN_WATCHER, /* the same, for a client that etcd would not wait for */
    MVCC_PIN_MEMBER,
};

/* Delays the pruning of `rev`, unless mvcc_pruned is above it when this returns. Reads
 * with `pinned` succeed until then. A compaction stops waiting for pins after pin_wait_ns,
 * or when the occupied pages have grown by 1 GiB or by half of their distance to 90 % of the quota.
 * It does not wait for a client's pin without progress for pin_stall_ns, or for 2 s if a
 * caller or a defragmentation awaits it. mvcc_swap ignores pins. */
struct mvcc_pin *mvcc_pin(struct mvcc *mvcc, int64_t rev,
                          enum mvcc_pin_holder holder);
void mvcc_pin_move(struct mvcc_pin *pin, int64_t rev);
void mvcc_pin_progress(struct mvcc_pin *pin);
/* Frees the pin, which may be NULL. Call it before mvcc_close. */
void mvcc_unpin(struct mvcc_pin *pin);

/* ---- reading ---------------------------------------------------------- */

/* A handle for reading. Each thread needs its own. */
struct mvcc_reader;

int mvcc_reader_open(struct mvcc *mvcc, struct mvcc_reader **out);
void mvcc_reader_close(struct mvcc_reader *reader);
struct mvcc *mvcc_of_reader(const struct mvcc_reader *reader);

/* The work that a reader may still do, to bound how long it occupies its thread. */
struct mvcc_budget {
    /* Index keys to scan; each takes a fraction of a microsecond. */
    int64_t keys;
    int64_t bytes; /* of records read, and MVCC_RECORD_COST for each */
};
/* The cost of finding a record, as the bytes that could be copied in that time. */
#define MVCC_RECORD_COST 128

/* Charges the reader's following ranges to `budget`. A range that exceeds it fails with
 * ERR_TOOBIG. NULL removes the limit. */
void mvcc_reader_bound(struct mvcc_reader *reader, struct mvcc_budget *budget);

enum mvcc_want {
    MVCC_COUNT, /* nothing is visited */
    MVCC_KEYS,  /* from the index alone: record and lease are empty */
    /* As MVCC_KEYS, with the lease. The index has it for a key's newest revision, so only
     * the records of older revisions are read. */
    MVCC_LEASES,
    MVCC_RECORDS, /* with the stored record */
    /* As MVCC_RECORDS for the first `bytes` bytes of records. Later records are only
     * measured, from the index: `record` has a length but no data. */
    MVCC_MEASURE,
};

struct mvcc_range {
    struct bytes key;
    /* Exclusive; empty: only `key`; "\0": all keys from `key` on; otherwise the range
     * is empty if end <= key. */
    struct bytes end;
    int64_t rev;   /* <= 0: the current one */
    int64_t limit; /* maximum number of keys to visit; <= 0: all */
    /* Counting may stop after this many keys; <= 0: count all. */
    int64_t enough;
    enum mvcc_want want;
    size_t bytes; /* with MVCC_MEASURE */
    /* It continues a response, so `rev` may be compacted as long as it is not pruned. */
    bool pinned;
    /* It also sees this many changes of revision rev + 1, as a read in the middle of that
     * transaction did. The result's count is then undefined. */
    uint32_t changes;
};

struct mvcc_kv {
    struct bytes key;
    int64_t create_rev;
    int64_t mod_rev;
    int64_t version;
    int64_t lease;       /* only with MVCC_LEASES */
    struct bytes record; /* the encoded mvccpb.KeyValue */
};

/* A visitor is called in key order, with bytes that are valid only during the call. It
 * returns 0 to continue. An error or MVCC_ENOUGH ends the range and becomes its
 * result. */
#define MVCC_ENOUGH 1
typedef int (*mvcc_visit_cb)(void *arg, const struct mvcc_kv *kv);

struct mvcc_range_result {
    int64_t rev; /* the current revision when the range began; set before
                      the first visit */
    /* Keys in the range at the requested revision, regardless of `limit`. */
    int64_t count;
};

/* Visits and counts the keys of a range. Returns 0, ERR_FUTURE_REV, ERR_COMPACTED,
 * ERR_CORRUPT, ERR_TOOBIG (see mvcc_reader_bound), or the result of `visit`. A long
 * range releases the lock between chunks and continues at the same revision. It fails
 * with ERR_COMPACTED if a compaction passes that revision meanwhile. */
int mvcc_range(struct mvcc_reader *reader, const struct mvcc_range *range,
               mvcc_visit_cb visit, void *arg,
               struct mvcc_range_result *result);

/* Finds the key's newest change at or before `rev`, which must not exceed the current
 * revision. out->key borrows `key`, and out->record is empty. For a deletion, version
 * and create_rev are 0. ERR_NOTFOUND. A change that a compaction removes may or may not
 * still be found. */
int mvcc_last_change(struct mvcc_reader *reader, struct bytes key, int64_t rev,
                     struct mvcc_kv *out);

/* The fields of an mvccpb.KeyValue. */
struct mvcc_fields {
    struct bytes key;
    struct bytes value;
    int64_t create_rev;
    int64_t mod_rev;
    int64_t version;
    int64_t lease;
};
/* Decodes a record; key and value point into it. ERR_MALFORMED. */
int mvcc_decode(struct bytes record, struct mvcc_fields *fields);
/* Decodes a key of the key bucket into its revision. ERR_MALFORMED. */
int mvcc_decode_rev(struct bytes key, struct mvcc_rev *rev, bool *tombstone);

/* A put or a deletion of one key. */
struct mvcc_change {
    struct mvcc_rev rev;
    bool tombstone;
    struct bytes key;
    struct bytes record; /* a tombstone's KeyValue has only the key */
    /* Only mvcc_txn_changes sets these. A key that did not exist has the version 0. */
    int64_t lease;
    int64_t previous_lease;
    int64_t previous_version;
};
typedef int (*mvcc_change_cb)(void *arg, const struct mvcc_change *change);

/* Selects the changes with from <= main <= to. */
struct mvcc_past {
    int64_t from;
    int64_t to;
    int64_t max_revs; /* maximum number of main revisions */
    /* No further revision is started after this many bytes of records; 0: no limit. The
     * first revision is always visited completely. */
    size_t max_bytes;
    int64_t from_sub; /* the changes of `from` before this one are skipped */
    bool pinned;      /* as in struct mvcc_range */
};

/* Visits the selected changes in revision order, for watchers that start in the past.
 * Sets *next to the first main revision not visited: min(to, current revision) + 1 if
 * all were. ERR_COMPACTED if `from` is below the compacted revision, or falls below it
 * during the call; the visited changes may then have gaps. If `visit` returns
 * MVCC_ENOUGH, so does this function, and *next is undefined. */
int mvcc_changes(struct mvcc_reader *reader, const struct mvcc_past *past,
                 mvcc_change_cb visit, void *arg, int64_t *next);

/* ---- usage: any thread ---- */

/* The bytes of some keys' records. A put's record has the key, the value and about 15 bytes
 * of revisions; a tombstone has the key. The store's own overhead is not included, so
 * members that have applied and compacted the same entries have the same usage. */
struct mvcc_usage {
    uint64_t keys;       /* live ones */
    uint64_t live_bytes; /* of their newest records */
    uint64_t
        history_bytes; /* of all other records, also those of deleted keys */
};

static inline uint64_t mvcc_usage_bytes(struct mvcc_usage usage)
{
    return usage.live_bytes + usage.history_bytes;
}

static inline void mvcc_usage_add(struct mvcc_usage *sum,
                                  struct mvcc_usage usage)
{
    sum->keys += usage.keys;
    sum->live_bytes += usage.live_bytes;
    sum->history_bytes += usage.history_bytes;
}

static inline void mvcc_usage_subtract(struct mvcc_usage *sum,
                                       struct mvcc_usage usage)
{
    sum->keys -= usage.keys;
    sum->live_bytes -= usage.live_bytes;
    sum->history_bytes -= usage.history_bytes;
}

/* Returns the usage of [key, end), at a cost that hardly depends on its size. An `end` that is
 * empty or "\0" means all keys from `key` on. It includes the open transaction, and
 * excludes the records that a running compaction is about to delete. */
struct mvcc_usage mvcc_usage(struct mvcc *mvcc, struct bytes key,
                             struct bytes end);

static inline struct mvcc_usage mvcc_total_usage(struct mvcc *mvcc)
{
    return mvcc_usage(mvcc, bytes_of("", 0), bytes_of("", 0));
}

/* As mvcc_usage, but for a range with fewer than `min_bytes` it may return no usage, which is
 * faster. */
struct mvcc_usage mvcc_usage_if_large(struct mvcc *mvcc, struct bytes key,
                                      struct bytes end, uint64_t min_bytes);

/* Appends the first key with which the usage of the keys from `from` on reaches `bytes`, which
 * must be from 1 to INT64_MAX. Returns false if those keys have fewer bytes. */
bool mvcc_key_at_bytes(struct mvcc *mvcc, struct bytes from, uint64_t bytes,
                       struct buf *key);

/* Returns a counter that only grows. Apart from the open transaction, the bytes of no range
 * grow by more than it does. Takes no lock. */
uint64_t mvcc_added_bytes(const struct mvcc *mvcc);

/* Calls `visit` in key order with the usage of each key that has a record, as for
 * mvcc_visit_cb. Of `range`, it uses the bounds, as mvcc_usage does, and `rev`: the
 * revision at which a record counts as live. Writes continue meanwhile. */
typedef int (*mvcc_usage_cb)(void *arg, struct bytes key,
                             struct mvcc_usage usage);
int mvcc_visit_usage(struct mvcc_reader *reader, const struct mvcc_range *range,
                     mvcc_usage_cb visit, void *arg);

/* Searches the index for the changes of one range with from <= main <= to. It reads no
 * record, and its cost does not depend on the changes of other ranges. */
struct mvcc_search {
    struct bytes key; /* as in struct mvcc_range */
    struct bytes end;
    /* May be raised at any time. The search itself keeps it above the pruned revision. */
    int64_t from;
    int64_t to;        /* at most the current revision */
    struct buf resume; /* the next key; empty at the start and at the end */
};
typedef void (*mvcc_found_cb)(void *arg, struct mvcc_rev rev);

/* Continues the search, and returns whether it is complete. Each key and each change
 * takes one from *budget, which must be positive; no further key is begun once it is
 * spent. `found` runs under the index lock, and gets each key's changes newest first. The
 * caller closes `resume`. */
bool mvcc_search_changes(struct mvcc_reader *reader, struct mvcc_search *search,
                         int64_t *budget, mvcc_found_cb found, void *arg);

/* Calls `visit` with each change that the index has for the search's range and revisions, in
 * key order. That includes the compacted revision in which a live key was last written. `visit`
 * runs under the index lock. `resume` is not used. */
typedef void (*mvcc_revision_cb)(void *arg, struct bytes key, int64_t rev,
                                 bool tombstone);
void mvcc_visit_revisions(struct mvcc_reader *reader,
                          const struct mvcc_search *search,
                          mvcc_revision_cb visit, void *arg);

/* ---- writing: the loop thread only ------------------------------------ */

/* Begins a write transaction; only one may be open. All its changes share main =
 * revision + 1, and readers see none before mvcc_txn_end. Ranges and deletes report
 * their work with fiber_spend, while they hold no lock. */
void mvcc_txn_begin(struct mvcc *mvcc);

/* As mvcc_range, but sees the transaction's own writes; range.rev > 0 reads the past.
 * result->rev is revision + 1 once the transaction has written. */
int mvcc_txn_range(struct mvcc *mvcc, const struct mvcc_range *range,
                   mvcc_visit_cb visit, void *arg,
                   struct mvcc_range_result *result);

void mvcc_txn_put(struct mvcc *mvcc, struct bytes key, struct bytes value,
                  int64_t lease);

/* Deletes the live keys of [key, end) in key order, and returns their number. `end` is
 * as in struct mvcc_range. */
int64_t mvcc_txn_delete(struct mvcc *mvcc, struct bytes key, struct bytes end);
/* As mvcc_txn_delete, and calls `deleted` with each key. */
int64_t mvcc_txn_delete_each(struct mvcc *mvcc, struct bytes key,
                             struct bytes end,
                             void (*deleted)(void *arg, struct bytes key),
                             void *arg);
/* The same as one mvcc_txn_delete for each of the keys, which are strictly ascending. */
void mvcc_txn_delete_keys(struct mvcc *mvcc, const struct bytes *keys,
                          size_t n);

/* A revision with more changes is large: they are not listed in memory. */
#define MVCC_LISTED_MAX 4096

/* Returns the transaction's changes so far, in order, and their number in *n. Their
 * bytes stay valid until they are flushed, and the array until the next mvcc_txn_begin.
 * Returns NULL for a large revision, whose changes mvcc_changes can read. */
const struct mvcc_change *mvcc_txn_changes(const struct mvcc *mvcc, size_t *n);

/* The lowest and the highest of some keys. */
struct mvcc_span {
    struct bytes first;
    struct bytes last;
};
/* Returns the lowest and highest key that the transaction has changed; there must be
 * one. The bytes stay valid until they are flushed. */
struct mvcc_span mvcc_txn_span(const struct mvcc *mvcc);

/* Publishes the transaction and returns the current revision, which has increased by
 * one if anything was written. The caller must call store_mark. */
int64_t mvcc_txn_end(struct mvcc *mvcc);

/* Compacts up to `rev`. Reads of older revisions fail at once, and their records are
 * deleted in the background. `done`, which may be NULL, is called on the flush thread
 * when they are gone from the disk. ERR_COMPACTED if rev <= compacted, ERR_FUTURE_REV
 * if rev > revision; `done` is not called then. */
int mvcc_compact(struct mvcc *mvcc, int64_t rev,
                 void (*done)(void *arg, int err), void *arg);

/* ---- hashes ----------------------------------------------------------- */

struct mvcc_hash {
    uint32_t hash;
    int64_t compact_rev; /* the compacted revision it was computed with */
    int64_t hash_rev;
    /* No key is live and a compaction is running. The hash of etcd and of older releases
     * then depends on its progress, so members must not compare theirs. */
    bool incomparable;
    /* If no key is live at hash_rev, a scan and a compaction hash different records, as
     * in etcd. `alternative` is then the result of the other method. */
    bool has_alternative;
    uint32_t alternative;
};

/* Returns whether a store with the same records can have reported `hash` for the same
 * two revisions. */
bool mvcc_hash_matches(const struct mvcc_hash *own, uint32_t hash);

/* Computes etcd's HashKV at `rev` (docs/reference/formats.md), or returns the hash that
 * a compaction at `rev` has stored. Otherwise rev 0 means the current revision, and a
 * negative one hashes no records. Flushes first. Blocks; call it on a worker. */
int mvcc_hash_kv(struct mvcc *mvcc, int64_t rev, struct mvcc_hash *out);

/* Copies the newest `max` stored compaction hashes (10 are kept), oldest first, and
 * returns their number. Any thread. */
size_t mvcc_hashes(struct mvcc *mvcc, struct mvcc_hash *out, size_t max);

/* Returns store_hash and the current revision for Maintenance.Hash, and records the
 * duration in a metric. Blocks; call it on a worker. */
int mvcc_hash(struct mvcc *mvcc, uint32_t *hash, int64_t *rev);

/* ---- statistics ---- */

struct mvcc_stats {
    /* Keys in the index, including deleted ones that are not yet compacted. */
    uint64_t keys;
    uint64_t index_bytes; /* memory of the index, estimated */
    uint64_t tail_records;
};
struct mvcc_stats mvcc_stats(struct mvcc *mvcc);

#endif
