/* Declares the background part of compaction. */
#ifndef CHORAD_MVCC_COMPACT_H
#define CHORAD_MVCC_COMPACT_H

#include "internal.h"

#define META_SCHEDULED "scheduledCompactRev"
#define META_FINISHED "finishedCompactRev"

struct compact_request {
    int64_t rev;
    int64_t prev; /* the compacted revision before */
    /* That compaction had finished, so that this one's hash may be stored. */
    bool complete;
    void (*done)(void *arg, int err); /* the flush thread; or NULL */
    void *arg;
};

/* Queues the background part. */
void compact_start(struct mvcc *mvcc, const struct compact_request *request);

#endif
