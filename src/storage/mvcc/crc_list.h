/* Defines the CRC list: the revision, length and CRC-32C of records, in revision order.
 *
 * The CRC of concatenated records follows from their CRCs and lengths. A compaction
 * therefore hashes the records that earlier ones have kept without reading them. Entries
 * are stored in blocks with a combined CRC, so a removal recomputes only one block. An
 * entry takes about 11 bytes.
 *
 * A zeroed list is empty. It has no lock. */
#ifndef CHORAD_MVCC_CRC_LIST_H
#define CHORAD_MVCC_CRC_LIST_H

#include "chorad/mvcc.h"

struct crc_entry {
    struct mvcc_rev rev;
    uint64_t len; /* of the record's key and value */
    uint32_t crc;
};

struct crc_list {
    struct crc_block *blocks;
    size_t len;
    size_t cap;

    /* How far crc_list_move has emptied the list. */
    size_t next_block;
    size_t next_offset; /* in that block's data */
    int64_t last_main;  /* of the entry before that offset; 0 at offset 0 */
};

/* Frees the entries and leaves an empty list. */
void crc_list_clear(struct crc_list *list);

/* Appends an entry, whose revision must be above all others. */
void crc_list_append(struct crc_list *list, const struct crc_entry *entry);

/* Moves the entries below `rev` from the start of `from` to the end of `to`, and discards
 * the one at `rev`. Returns that one's `len`, or 0 if there is none. Afterwards, `from`
 * may only be moved from or cleared. */
uint64_t crc_list_move(struct crc_list *to, struct crc_list *from,
                       struct mvcc_rev rev);

/* Continues `crc` over the records of all entries. */
uint32_t crc_list_sum(const struct crc_list *list, uint32_t crc);

#endif
