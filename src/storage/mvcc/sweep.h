/* Tells a sweep from other reading: ranges that pass quickly, and in their order,
 * over very many keys. That is one long range, the slices of its answer, the pieces
 * of a stream or the pages of a long list. The same page again and again is none,
 * nor are pages from here and there. Pure. */
#ifndef CHORAD_MVCC_SWEEP_H
#define CHORAD_MVCC_SWEEP_H

#include "chorad/base/mem.h"
#include <stdbool.h>
#include <stdint.h>

/* It is a sweep when it is so many keys ahead of this pace. */
#define SWEEP_KEYS 20000
#define SWEEP_KEYS_PER_MS 10

/* Of one reader. All zeros at first. */
struct sweep {
    struct buf front; /* the furthest key */
    uint64_t passed;  /* keys on the way there, less those of the pace */
    uint64_t stale;   /* keys that were read behind it since */
    uint64_t at_ms;
};

/* So many keys are read next, up to `last`. True: a sweep is under way. */
bool sweep_note(struct sweep *sweep, struct bytes last, size_t keys,
                uint64_t now_ms);
void sweep_close(struct sweep *sweep);

#endif
