/* Declares the background part of compaction. */
#ifndef CHORAD_MVCC_COMPACT_H
#define CHORAD_MVCC_COMPACT_H

#include "internal.h"

#define META_SCHEDULED "scheduledCompactRev"
#define META_FINISHED "finishedCompactRev"

struct compact_request {
    int64_t rev;
    int64_t prev; /* the previous compacted revision */
    /* The previous compaction had finished, so this one's hash may be stored. */
    bool complete;
    /* Runs on the flush thread; may be NULL. */
    void (*done)(void *arg, int err);
    void *arg;
};

/* Queues the store job that prunes the index and deletes the records. */
void compact_start(struct mvcc *mvcc, const struct compact_request *request);

#endif
