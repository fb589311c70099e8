/* Declares a set of key intervals, which decides whether a user's permissions cover a
 * range. Pure.
 *
 * The set is a red-black tree, ordered by begin and end, in which each node stores the
 * greatest end in its subtree (Cormen et al., Introduction to Algorithms, 13 and 14.3).
 *
 * A sorted list of the union would not do. A client may request a range that ends
 * before it begins, and whether etcd permits that depends on the shape of its tree. All
 * members of a cluster must decide alike, so insertion, balancing and search produce
 * the same shape and visit the same nodes as in etcd 3.7. (3.5 and 3.6 order
 * by begin alone.) */
#ifndef CHORAD_AUTH_INTERVALS_H
#define CHORAD_AUTH_INTERVALS_H

#include "chorad/base/mem.h"

/* [begin, end); an empty end means unbounded. Borrowed. */
struct interval {
    struct bytes begin;
    struct bytes end;
};

struct interval_node;

/* Zeroed memory is an empty set. */
struct intervals {
    struct interval_node *nodes; /* [0] is the sentinel leaf */
    size_t cap;
    uint32_t n;
    uint32_t root;
};

void intervals_close(struct intervals *set);

/* Adds an interval. Its bytes must live as long as the set. */
void intervals_add(struct intervals *set, struct interval interval);

/* Returns whether an interval of the set contains the key. */
bool intervals_hit(const struct intervals *set, struct bytes key);

/* Returns whether the set covers all of `interval`. */
bool intervals_cover(const struct intervals *set, struct interval interval);

/* Calls `visit` with each interval, in insertion order. */
void intervals_visit(const struct intervals *set,
                     void (*visit)(void *arg, struct bytes begin,
                                   struct bytes end),
                     void *arg);

#endif
