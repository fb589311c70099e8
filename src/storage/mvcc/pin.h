/* Declares the part of pins (chorad/mvcc.h) that only mvcc uses. */
#ifndef CHORAD_MVCC_PIN_H
#define CHORAD_MVCC_PIN_H

#include "internal.h"

struct mvcc_pin {
    struct mvcc *mvcc;
    struct list link; /* in `pins`; pin_lock guards it and `rev` */
    int64_t rev;
    bool strict; /* no bound applies */
    bool may_stall;
    bool is_watcher;
    _Atomic uint64_t progress_ns;
};

/* Pins the compacted revision strictly, for a hash or a checkpoint. A compaction up to
 * pin->rev may still be running. */
void pin_add_strict(struct mvcc *mvcc, struct mvcc_pin *pin);
void pin_remove(struct mvcc_pin *pin);

/* The wait of one compaction for pins. */
struct pin_wait {
    int64_t rev;
    uint64_t began_ns;
    uint64_t size_bytes; /* it ends when this much is in use */
    bool is_urgent;      /* a caller waits for the compaction */
    bool is_logged;
};
/* Returns the wait of a compaction that is requested now. */
struct pin_wait pin_begin_wait(const struct mvcc *mvcc, int64_t rev,
                               bool is_urgent);
/* Makes wait->rev the pruned revision and returns true, unless a pin below it holds. */
bool pin_try_prune(struct mvcc *mvcc, struct pin_wait *wait);

#endif
