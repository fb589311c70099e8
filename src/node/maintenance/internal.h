/* Declares what the files of src/node/maintenance share. */
#ifndef CHORAD_NODE_MAINTENANCE_INTERNAL_H
#define CHORAD_NODE_MAINTENANCE_INTERNAL_H

#include "node/maintenance.h"

/* ---- auto_compact.c ---- */

void maintenance_auto_compact(struct maintenance *maintenance, uint64_t now_ns);

/* ---- compactor.c: pure ---- */

struct compactor *compactor_new(enum node_compact_mode mode, int64_t retention,
                                uint64_t now_ns);
void compactor_free(struct compactor *compactor);
/* The revision to compact to now, or 0. Called every so often with the current
 * revision; pure but for its memory of revisions. */
int64_t compactor_due(struct compactor *compactor, uint64_t now_ns,
                      int64_t revision);
/* How the last one went. */
void compactor_done(struct compactor *compactor, bool ok);

/* ---- corrupt.c: do all members store the same? ---- */

#define CORRUPT_PATH "/members/hashkv"
#define CORRUPT_RESPONSE_MAX ((size_t)4096)

void maintenance_check_corruption(struct maintenance *maintenance,
                                  uint64_t now_ns);

/* What a member has answered. */
struct corrupt_response {
    uint64_t id;
    bool is_learner;
    bool known; /* else it didn't answer, or doesn't have that revision */
    int64_t revision;
    struct mvcc_hash hash;
};

/* ---- corrupt_compare.c: pure ---- */

/* The body of a request for the hash at a revision. */
void corrupt_put_request(struct buf *out, int64_t revision);
/* ERR_INVALID: it isn't one. */
int corrupt_read_response(struct bytes body, struct corrupt_response *response);

/* Does the answer contradict the hash of the same revision? Hashes of members
 * that have been compacted differently can't be compared. */
bool corrupt_differs(const struct mvcc_hash *own,
                     const struct corrupt_response *response);

/* The leader's own: its hash before the others were asked, and its hash and
 * revision after a read barrier. */
struct corrupt_view {
    uint64_t self;
    struct mvcc_hash before;
    struct mvcc_hash after;
    int64_t revision;
};
/* True: `*id` is corrupt. It is 0 if hashes differ and no majority agrees. */
bool corrupt_find(const struct corrupt_view *own,
                  const struct corrupt_response *responses, size_t n,
                  uint64_t *id);

enum corrupt_verdict {
    CORRUPT_UNDECIDED, /* not all could be compared: an older one may do */
    CORRUPT_ALL_EQUAL,
    CORRUPT_SOME, /* those in `ids` */
    CORRUPT_ANY,  /* there is no majority to tell who */
};

/* Compares the hashes of one revision. Only voters count towards the majority, but a
 * learner can differ from it. `ids` has room for n + 1. */
enum corrupt_verdict corrupt_compare(const struct corrupt_response *own,
                                     const struct corrupt_response *responses,
                                     size_t n, uint64_t *ids, size_t *n_ids);

#endif
