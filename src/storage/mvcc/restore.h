/* Declares the function that builds the index at startup. */
#ifndef CHORAD_MVCC_RESTORE_H
#define CHORAD_MVCC_RESTORE_H

#include "internal.h"

/* Fills the empty index, sets revision, compacted and finished, and calls `lease` for
 * every live key that has one. Sets *scheduled to the revision of the last scheduled
 * compaction, or -1. ERR_CORRUPT: `msg` names the revision. */
int restore_index(struct mvcc *mvcc, mvcc_lease_cb lease, void *arg,
                  int64_t *scheduled, struct errmsg *msg);

#endif
