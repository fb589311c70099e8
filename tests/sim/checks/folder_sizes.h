/* Checks the sizes that folder limits use against a recount of the keys. */
#ifndef CHORAD_SIM_FOLDER_SIZES_H
#define CHORAD_SIM_FOLDER_SIZES_H

#include "chorad/mvcc.h"

struct stored_key {
    struct bytes key;
    struct mvcc_usage usage;
};

/* Returns whether each top-level folder has the sum of its keys, and a search for the large ones
 * finds exactly those. The keys are sorted. */
bool folder_sizes_match(struct mvcc *mvcc, const struct stored_key *keys,
                        size_t n);

#endif
