/* Collects the rests of a read-only transaction's long ranges. The response is encoded
 * with a hole for each rest, and the length of every message includes its holes. */
#ifndef CHORAD_QUERY_TXN_RESTS_H
#define CHORAD_QUERY_TXN_RESTS_H

#include "chorad/query.h"

struct txn_hole {
    struct txn_hole *earlier;
    size_t at; /* in the encoded bytes */
    struct apply_rest rest;
};

/* Zeroed except for `max`. */
struct txn_rests {
    size_t max; /* as in struct apply_rest */
    struct txn_hole *last;
};

/* Adds a hole at the end of `out`, and takes the rest over. */
void txn_rests_add(struct txn_rests *rests, const struct buf *out,
                   const struct apply_rest *rest);
/* encode_end for a message that may have holes. */
void txn_rests_end_message(struct txn_rests *rests, struct buf *out,
                           size_t mark);
/* `len` bytes were inserted at `at`. */
void txn_rests_shift(struct txn_rests *rests, size_t at, size_t len);
/* Cuts `out` at the first hole, and moves everything after it to the empty `rest`. */
void txn_rests_finish(struct txn_rests *rests, struct buf *out,
                      struct apply_rest *rest);

#endif
