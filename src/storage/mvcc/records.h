/* Supplies the key bucket's records at startup. A separate thread reads and
 * validates them while the caller builds the index. */
#ifndef CHORAD_MVCC_RECORDS_H
#define CHORAD_MVCC_RECORDS_H

#include "chorad/mvcc.h"
#include "record.h"

struct records;

/* The fields of a record that the index needs. The key points into the store's pages
 * and is valid until records_close. */
struct record_head {
    struct rev_key at;
    struct bytes key;
    int64_t create_rev;
    int64_t version;
    int64_t lease;
    uint32_t bytes;
};

/* Starts a thread that reads from the main revision `from`. That thread owns the
 * reader's open transaction until records_close. */
struct records *records_open(struct store_reader *reader, int64_t from,
                             struct errmsg *msg);

/* Returns the next records in revision order, valid until the next call; *n is 0 at the
 * end. An error such as ERR_CORRUPT is returned, with its message, only after all valid
 * records before it. */
int records_next(struct records *records, const struct record_head **heads,
                 size_t *n);

/* Stops the thread, even if it has not finished, and frees `records`. */
void records_close(struct records *records);

#endif
