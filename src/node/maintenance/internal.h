/* Declares the functions that the files of src/node/maintenance share. */
#ifndef CHORAD_NODE_MAINTENANCE_INTERNAL_H
#define CHORAD_NODE_MAINTENANCE_INTERNAL_H

#include "node/maintenance.h"

/* ---- auto_compact.c ---- */

void maintenance_auto_compact(struct maintenance *maintenance, uint64_t now_ns);

/* ---- compactor.c: pure ---- */

struct compactor *compactor_new(enum node_compact_mode mode, int64_t retention,
                                uint64_t now_ns);
void compactor_free(struct compactor *compactor);
/* Returns the revision to compact to now, or 0. Call it periodically with the
 * current revision, which it records. */
int64_t compactor_due(struct compactor *compactor, uint64_t now_ns,
                      int64_t revision);
/* Records the result of the compaction that compactor_due requested last. */
void compactor_done(struct compactor *compactor, bool ok);

/* ---- corrupt.c: compares the members' hashes ---- */

#define CORRUPT_PATH "/members/hashkv"
#define CORRUPT_RESPONSE_MAX ((size_t)4096)

void maintenance_check_corruption(struct maintenance *maintenance,
                                  uint64_t now_ns);

/* A member's response to a hash request. */
struct corrupt_response {
    uint64_t id;
    bool is_learner;
    bool known; /* false if it did not respond or lacks that revision */
    int64_t revision;
    struct mvcc_hash hash;
};

/* ---- corrupt_compare.c: pure ---- */

/* Appends the body of a request for the hash at a revision. */
void corrupt_put_request(struct buf *out, int64_t revision);
/* Parses a response. ERR_INVALID if it is malformed. */
int corrupt_read_response(struct bytes body, struct corrupt_response *response);

/* Returns whether the response has a hash with the compact revision of `own`. */
bool corrupt_is_comparable(const struct mvcc_hash *own,
                           const struct corrupt_response *response);
/* Returns whether the response is comparable and contradicts `own`, a hash of the same
 * revision. */
bool corrupt_differs(const struct mvcc_hash *own,
                     const struct corrupt_response *response);

/* The leader's own state: its hash before it queried the others, and its hash
 * and revision after a read barrier. */
struct corrupt_view {
    uint64_t self;
    struct mvcc_hash before;
    struct mvcc_hash after;
    int64_t revision;
};
/* Returns true if it finds corruption, and sets *id to the corrupt member. *id
 * is 0 if the hashes differ and no majority agrees. */
bool corrupt_find(const struct corrupt_view *own,
                  const struct corrupt_response *responses, size_t n,
                  uint64_t *id);

enum corrupt_verdict {
    CORRUPT_UNDECIDED, /* not all were comparable; try an older revision */
    CORRUPT_ALL_EQUAL,
    CORRUPT_SOME, /* the members in `ids` are corrupt */
    CORRUPT_ANY,  /* hashes differ, and no majority agrees */
};

/* Compares the hashes of one revision. Only voters count towards the majority,
 * but a learner can differ from it. `ids` must have n + 1 elements. */
enum corrupt_verdict corrupt_compare(const struct corrupt_response *own,
                                     const struct corrupt_response *responses,
                                     size_t n, uint64_t *ids, size_t *n_ids);

#endif
