/* Defines the byte format of the key bucket's records.
 *
 *     key    main i64 BE | '_' | sub i64 BE [| 't' on a tombstone]
 *     value  mvccpb.KeyValue: 1 key, 2 create_revision, 3 mod_revision,
 *            4 version, 5 value, 6 lease; in this order, zeros left out */
#ifndef CHORAD_MVCC_RECORD_H
#define CHORAD_MVCC_RECORD_H

#include "chorad/mvcc.h"

#define REV_KEY_LEN 17
#define REV_KEY_MAX 18

struct rev_key {
    struct mvcc_rev rev;
    bool tombstone;
};

/* Encodes the key into `out`, which must have REV_KEY_MAX bytes, and returns it. */
struct bytes rev_encode(struct rev_key key, uint8_t *out);
/* Decodes a key. ERR_MALFORMED: a wrong length, separator or tombstone mark, or a
 * negative number. */
int rev_decode(struct bytes key, struct rev_key *out);

/* Compares two struct mvcc_rev, as qsort expects. */
int rev_compare(const void *a, const void *b);

/* A struct record is an encoded KeyValue in pieces, which borrow the key and the
 * value. */
#define RECORD_PIECES 5
struct record {
    struct bytes pieces[RECORD_PIECES];
    size_t n;
    size_t len; /* of all pieces */
    uint8_t scratch[64];
};

/* Encodes the fields. `record` must not be moved afterwards: its pieces point into
 * it. */
void record_encode(struct record *record, const struct mvcc_fields *fields);

/* Returns the length of a tombstone's record. */
size_t record_tombstone_bytes(size_t key_len);

/* Returns the key of an encoded KeyValue, which must already be validated. */
struct bytes record_key(struct bytes record);

#endif
