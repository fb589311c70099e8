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
 *   A compaction rejects older reads at once. A job on the flush thread then prunes the
 *   index and deletes the records. If a crash interrupts it, startup resumes it.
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
 *      compaction overtakes it.
 *   4. The index can be rebuilt from the store, so losing a checkpoint loses no data.
 *   5. Members that applied the same entries have the same records and the same
 *      mvcc_hash_kv, which equals etcd's. */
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
    uint32_t compact_batch;    /* records a step; 0: 1000 */
    uint64_t compact_pause_ns; /* between steps; 0: 10 ms */
    bool only_reads; /* a compaction that was cut off isn't gone on with */
    bool aside;      /* only to be swapped in: no metrics, nothing is resumed */

    /* Where checkpoints of the index are kept, by which a start needn't read all
     * records: the store's directory; NULL: there are none. */
    const char *checkpoint_dir;
    uint64_t checkpoint_ns; /* how often one may be written; 0: only as asked */
    /* The process ends with mvcc_close, and the kernel takes the index's memory:
     * to free ten million keys one by one takes as long as to write them. */
    bool ends_process;
};

/* Called once per live key with a lease while the index is built, so that the
 * lessor can attach it. */
typedef void (*mvcc_lease_cb)(void *arg, int64_t lease, struct bytes key);

/* Builds the index, from its checkpoint and what came after it, or from all the
 * store has, and resumes a compaction that a crash cut
 * off. The store must outlive it. */
int mvcc_open(struct store *store, const struct mvcc_config *config,
              mvcc_lease_cb lease, void *arg, struct mvcc **out,
              struct errmsg *msg);

/* Between store_stop and store_close, with all readers closed: no callback of
 * the store may come here any more. A compaction that was running ended with
 * ERR_STOPPED and goes on at the next open. */
void mvcc_close(struct mvcc *mvcc);

/* Takes over what `with`, opened aside on the other store, has made of it, the
 * moment store_replaced puts that in this one's place (which this calls), and
 * resumes a compaction. Readers go on: those in the middle of a range finish
 * it, at the same revision. `with` then has what was here before, and is to be
 * closed, before its store, by a worker. The loop. */
void mvcc_swap(struct mvcc *mvcc, struct mvcc *with, struct store *with_store);

/* Queues an empty record at `rev`, which is above the store's revision, and a compaction
 * up to it. The caller marks the store. Both take effect at the next mvcc_open; an mvcc
 * that is open on the store must not be written to again. */
void mvcc_bump_store(struct store *store, int64_t rev);

/* Whether the directory has a checkpoint, fitting or not; and that it goes, for
 * good. */
bool mvcc_has_checkpoint(const char *dir);
void mvcc_drop_checkpoint(const char *dir);

/* Writes a checkpoint of the index. ERR_BUSY while a compaction is under way.
 * Blocks: a worker, and only where checkpoint_ns is 0. */
int mvcc_checkpoint(struct mvcc *mvcc, struct errmsg *msg);

/* To be called from the store's `flushed` callback. Returns when no reader
 * looks at the flushed records' memory any more. */
void mvcc_flushed(struct mvcc *mvcc, uint64_t seq);

/* Current revision (1 when nothing was ever written). Any thread. */
int64_t mvcc_revision(const struct mvcc *mvcc);
/* Compacted revision, -1 before the first compaction. Any thread. */
int64_t mvcc_compacted(const struct mvcc *mvcc);

/* ---- reading ---------------------------------------------------------- */

/* A thread's own way in; not shared between threads. */
struct mvcc_reader;

int mvcc_reader_open(struct mvcc *mvcc, struct mvcc_reader **out);
void mvcc_reader_close(struct mvcc_reader *reader);

/* How much more a reader may look at, where others wait for its thread. */
struct mvcc_budget {
    int64_t keys;  /* in the index; each is a fraction of a microsecond */
    int64_t bytes; /* of records read, and MVCC_RECORD_COST for each */
};
/* What finding a record takes, in bytes that could be copied meanwhile. */
#define MVCC_RECORD_COST 128

/* All ranges that are read together share it: the one that would need more
 * ends with ERR_TOOBIG. NULL: from now on there is no bound again. */
void mvcc_reader_bound(struct mvcc_reader *reader, struct mvcc_budget *budget);

enum mvcc_want {
    MVCC_COUNT,   /* nothing is visited */
    MVCC_KEYS,    /* from the index alone: record, lease and value are empty */
    MVCC_RECORDS, /* with the stored record */
    /* The same for the first `bytes` of them. Those behind are measured, by
     * the index alone: record has a length and no data. */
    MVCC_MEASURE,
};

struct mvcc_range {
    struct bytes key;
    struct bytes end; /* empty: that one key; "\0": key and all above;
                         else up to, not including. end <= key: nothing */
    int64_t rev;      /* <= 0: the current one */
    int64_t limit;    /* how many are visited; <= 0: all */
    int64_t enough;   /* counting may end behind so many keys; <= 0: never */
    enum mvcc_want want;
    size_t bytes; /* with MVCC_MEASURE */
};

struct mvcc_kv {
    struct bytes key;
    int64_t create_rev;
    int64_t mod_rev;
    int64_t version;
    struct bytes record; /* the encoded mvccpb.KeyValue */
};

/* Called in key order. The bytes are valid during the call only. 0 goes on, an
 * error or MVCC_ENOUGH ends the range and is what it returns. */
#define MVCC_ENOUGH 1
typedef int (*mvcc_visit_cb)(void *arg, const struct mvcc_kv *kv);

struct mvcc_range_result {
    int64_t rev;   /* the current revision when the range began; set before
                      the first visit */
    int64_t count; /* keys in the range at the revision asked for, whatever
                      the limit */
};

/* ERR_FUTURE_REV, ERR_COMPACTED, ERR_CORRUPT, ERR_TOOBIG (see
 * mvcc_reader_bound), or what visit returned. A long
 * range lets go of the lock between chunks and goes on at its revision; should
 * a compaction pass that revision meanwhile: ERR_COMPACTED. */
int mvcc_range(struct mvcc_reader *reader, const struct mvcc_range *range,
               mvcc_visit_cb visit, void *arg,
               struct mvcc_range_result *result);

/* The key's newest change up to rev, which is at most the current one; for a
 * deletion version and create_rev are 0. The key is the caller's, there is no
 * record. ERR_NOTFOUND. What a compaction has taken, or is about to, may be
 * missing or not. */
int mvcc_last_change(struct mvcc_reader *reader, struct bytes key, int64_t rev,
                     struct mvcc_kv *out);

/* Splits an encoded mvccpb.KeyValue; pieces borrowed. ERR_MALFORMED. */
struct mvcc_fields {
    struct bytes key;
    struct bytes value;
    int64_t create_rev;
    int64_t mod_rev;
    int64_t version;
    int64_t lease;
};
int mvcc_decode(struct bytes record, struct mvcc_fields *fields);
/* The revision that is a record's key in the store. ERR_MALFORMED. */
int mvcc_decode_rev(struct bytes key, struct mvcc_rev *rev, bool *tombstone);

/* A change, in revision order. */
struct mvcc_change {
    struct mvcc_rev rev;
    bool tombstone;
    struct bytes key;
    struct bytes record; /* a tombstone's KeyValue has only the key */
};
typedef int (*mvcc_change_cb)(void *arg, const struct mvcc_change *change);

/* A piece of the past: the changes with from <= main <= to. */
struct mvcc_past {
    int64_t from;
    int64_t to;
    int64_t max_revs; /* how many distinct main revisions at most */
    /* No revision begins behind as many bytes of records; 0: no bound. The first
     * one is visited whole in any case. */
    size_t max_bytes;
    int64_t from_sub; /* the changes of `from` before this one are skipped */
};

/* Visits them; sets *next to the first main revision not visited (to + 1 when
 * all were; those after the current one don't count). ERR_COMPACTED when `from`
 * is below the compacted revision, also if that happens meanwhile: then what
 * was visited may have gaps. If `visit` returns MVCC_ENOUGH, so does this, and *next
 * is undefined. For watchers that start in the past. */
int mvcc_changes(struct mvcc_reader *reader, const struct mvcc_past *past,
                 mvcc_change_cb visit, void *arg, int64_t *next);

/* ---- writing: the loop thread only ------------------------------------ */

/* One transaction at a time: all its changes share main = revision + 1.
 * Readers see nothing of it before mvcc_txn_end. Ranges and deletes report their
 * work with fiber_spend, while they hold no lock. */
void mvcc_txn_begin(struct mvcc *mvcc);

/* A range as the transaction sees it: earlier writes of its own included;
 * range.rev > 0 reads the past. result->rev is revision + 1 once something
 * was written. */
int mvcc_txn_range(struct mvcc *mvcc, const struct mvcc_range *range,
                   mvcc_visit_cb visit, void *arg,
                   struct mvcc_range_result *result);

/* As mvcc_reader_bound, for the ranges that the transaction reads. */
void mvcc_txn_bound(struct mvcc *mvcc, struct mvcc_budget *budget);

void mvcc_txn_put(struct mvcc *mvcc, struct bytes key, struct bytes value,
                  int64_t lease);

/* Deletes the live keys of [key, end) (forms as in struct mvcc_range) in key
 * order; returns how many. */
int64_t mvcc_txn_delete(struct mvcc *mvcc, struct bytes key, struct bytes end);
/* The same, and calls `deleted` with each key. */
int64_t mvcc_txn_delete_each(struct mvcc *mvcc, struct bytes key,
                             struct bytes end,
                             void (*deleted)(void *arg, struct bytes key),
                             void *arg);
/* The same as one mvcc_txn_delete for each of the keys, which are strictly ascending. */
void mvcc_txn_delete_keys(struct mvcc *mvcc, const struct bytes *keys,
                          size_t n);

/* A revision with more changes is large: they are not listed in memory. */
#define MVCC_LISTED_MAX 4096

/* The changes so far, in order; their bytes stay valid until the store
 * operation behind them is flushed, the array until the next begin. Returns NULL for
 * a large revision, whose changes mvcc_changes can read. */
const struct mvcc_change *mvcc_txn_changes(const struct mvcc *mvcc, size_t *n);

/* The lowest and the highest of some keys. */
struct mvcc_span {
    struct bytes first;
    struct bytes last;
};
/* Of the changes so far, of which there is at least one. Valid as their bytes are. */
struct mvcc_span mvcc_txn_span(const struct mvcc *mvcc);

/* Publishes; returns the current revision: one more than before if anything
 * was written. The store_mark is the caller's. */
int64_t mvcc_txn_end(struct mvcc *mvcc);

/* Compacts up to rev: from now on older revisions can't be read. Records go in
 * the background; `done` (may be NULL) is called on the flush thread when they
 * are gone from the disk. ERR_COMPACTED when rev <= compacted, ERR_FUTURE_REV
 * when rev > revision; nothing is called then. */
int mvcc_compact(struct mvcc *mvcc, int64_t rev,
                 void (*done)(void *arg, int err), void *arg);

/* ---- hashes ----------------------------------------------------------- */

struct mvcc_hash {
    uint32_t hash;
    int64_t compact_rev; /* the compacted revision it was computed with */
    int64_t hash_rev;
};

/* etcd's HashKV (docs/reference/formats.md), the stored compaction hashes
 * included. rev 0: the current one, unless a compaction at 0 has stored a
 * hash; below 0: of no records. Flushes first, then reads: blocks, a
 * worker's job. */
int mvcc_hash_kv(struct mvcc *mvcc, int64_t rev, struct mvcc_hash *out);

/* The newest stored compaction hashes, at most max (10 are kept), oldest
 * first; returns how many. Any thread. */
size_t mvcc_hashes(struct mvcc *mvcc, struct mvcc_hash *out, size_t max);

/* Maintenance.Hash: store_hash and the current revision, timed for the
 * metrics. Blocks, a worker's job. */
int mvcc_hash(struct mvcc *mvcc, uint32_t *hash, int64_t *rev);

/* ---- numbers ----------------------------------------------------------- */

struct mvcc_stats {
    uint64_t keys;        /* entries of the index, deleted ones that are not
                             yet compacted included */
    uint64_t index_bytes; /* memory of the index, estimated */
    uint64_t tail_records;
};
struct mvcc_stats mvcc_stats(struct mvcc *mvcc);

#endif
