/* Finds the snapshot records of a WAL that stand for a change of the data that is in no
 * entry. Entries after such a record must not be applied to a store that ends before it. */
#ifndef CHORAD_WAL_BREAKS_H
#define CHORAD_WAL_BREAKS_H

#include <stdint.h>

/* A founding and a restore write entries of this term. A leader's term is higher. */
#define WAL_RESTORE_TERM 1

/* Each field is an index, or 0. */
struct wal_breaks {
    uint64_t restore; /* the first record of WAL_RESTORE_TERM */
    /* The first record that has one voter, and that is directly followed by the first entry
     * of a new term. A recovery leaves such a record if it increases the revision. */
    uint64_t recovery;
    uint64_t last_read; /* the last entry that the search has seen */
};

/* Searches from the segment with entry `after` until the WAL ends or cannot be read. Only a
 * recovery later than `after` counts. Blocks. */
struct wal_breaks wal_find_breaks(const char *dir, uint64_t after);

#endif
