/* Collects the remainders of a transaction's long ranges and previous values. The
 * response is encoded with a hole for each remainder, and the length of every message
 * includes its holes. */
#ifndef CHORAD_QUERY_TXN_REMAINDERS_H
#define CHORAD_QUERY_TXN_REMAINDERS_H

#include "chorad/query.h"

struct txn_hole {
    struct txn_hole *earlier;
    size_t at; /* offset in the encoded bytes */
    struct query_remainder rest;
};

/* Zeroed except for `max`. */
struct txn_remainders {
    size_t max; /* as in struct query_remainder */
    struct txn_hole *last;
};

/* Adds a hole at the end of `out`, and takes ownership of `rest`. */
void txn_remainders_add(struct txn_remainders *rests, const struct buf *out,
                        const struct query_remainder *rest);
/* encode_end for a message that may have holes. */
void txn_remainders_end_message(struct txn_remainders *rests, struct buf *out,
                                size_t mark);
/* Moves the holes after `len` bytes were inserted at offset `at`. */
void txn_remainders_shift(struct txn_remainders *rests, size_t at, size_t len);
/* Cuts `out` at the first hole, and moves everything after it to the empty `rest`. */
void txn_remainders_finish(struct txn_remainders *rests, struct buf *out,
                           struct query_remainder *rest);

#endif
