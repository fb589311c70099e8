/* Checks a member's usage (mvcc.h) against two recounts. */
#ifndef SIM_SIZES_H
#define SIM_SIZES_H

#include "sim.h"

/* After each event of the life. After a startup, a snapshot and a compaction, it compares
 * the index's sums with the lengths of all revisions in the index. */
void sizes_step(const struct life *life);

/* Compares the usage of each key and of all keys with the records in the store. Blocks, so
 * call it in a task of that life. */
void sizes_check_store(const struct life *life);

#endif
