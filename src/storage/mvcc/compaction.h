/* Defines the state of a running compaction, which only the flush thread uses. */
#ifndef CHORAD_MVCC_COMPACTION_H
#define CHORAD_MVCC_COMPACTION_H

#include "compact.h"
#include "pin.h"

enum compaction_phase {
    COMPACTION_PINS,
    COMPACTION_INDEX,
    COMPACTION_LISTED,
    COMPACTION_SCAN,
};

struct compaction {
    struct mvcc *mvcc;
    struct compact_request request;
    struct pin_wait wait;
    enum compaction_phase phase;
    uint64_t began_ns; /* of the work on the index, then of that on the store */
    uint64_t written;  /* counters.records when it was scheduled */
    bool lags;         /* behind the writes, in the current step */
    int err;

    bool resumes;      /* a chunk of the index is done */
    struct buf resume; /* the last key of that chunk */
    struct buf gone;   /* the keys that a chunk removes */
    struct buf scratch;
    bool any_kept;
    bool any_live; /* unlike any_kept, ignores keys that `rev` has deleted */
    uint32_t
        noted; /* revisions of the key `resume` in `dropped`; 0: it is done */
    /* The revisions that the index has dropped, except a key's last tombstone. Sorted
     * once the index is done. */
    struct mvcc_rev *dropped;
    size_t n_dropped;
    size_t cap_dropped;

    size_t past;            /* entries of `dropped` that are done */
    struct crc_list listed; /* the rest of the previous compaction's list */
    struct crc_list kept;   /* the list for the next compaction */
    struct mvcc_rev next;   /* where the scan continues */
    struct hasher hasher;
    uint64_t visited; /* records that were deleted or read */
    uint64_t deleted;
    uint64_t deleted_before_batch;
};

/* compact_index.c: compacts the next part of the index, until it has dropped about
 * `budget` revisions. Returns true at the end of the index. */
bool compaction_step_index(struct compaction *c, size_t budget);

/* compact_store.c: takes over the CRC list, and starts the first phase in the store. */
void compaction_begin_store(struct compaction *c);
/* Deletes up to `budget` records. Returns true if the compaction is complete
 * once `txn` commits, or has failed. */
bool compaction_step_store(struct compaction *c, struct store_txn *txn,
                           size_t budget);

#endif
