/* Indexes key ranges to find the watchers and wait queues that a change
 * affects. Belongs to one thread. */
#ifndef CHORAD_SERVICES_RANGE_INDEX_H
#define CHORAD_SERVICES_RANGE_INDEX_H

#include "chorad/base/list.h"
#include "chorad/base/mem.h"

struct range_index;
struct range_group;

/* Embedded in each indexed object. */
struct range_link {
    struct range_group *group;
    struct list in_group;
};

/* `seed` must be random, because clients choose the keys. */
struct range_index *range_index_new(uint64_t seed);
void range_index_free(struct range_index *index);

/* Adds the link for [key, end). As in struct mvcc_range, an empty `end` means only
 * `key`, and "\0" means no upper bound. Both are copied, once for all links with the
 * same range. */
void range_index_add(struct range_index *index, struct bytes key,
                     struct bytes end, struct range_link *link);
void range_index_remove(struct range_index *index, struct range_link *link);

/* Calls `visit` for each link whose range contains the key. `visit` may remove the
 * link that it receives, but no other. */
void range_index_match(const struct range_index *index, struct bytes key,
                       void (*visit)(void *arg, struct range_link *link),
                       void *arg);
/* As range_index_match, unless more than `max` links match. It then visits none and
 * returns false, in a time that `max` bounds. */
bool range_index_match_few(const struct range_index *index, struct bytes key,
                           size_t max,
                           void (*visit)(void *arg, struct range_link *link),
                           void *arg);

/* Whether the range of a link that is in the index holds the key. */
bool range_link_holds(const struct range_link *link, struct bytes key);
/* Whether it holds any key from `first` to `last`, both included. */
bool range_link_overlaps(const struct range_link *link, struct bytes first,
                         struct bytes last);

/* The range of a link that is in the index; borrowed. */
void range_link_bounds(const struct range_link *link, struct bytes *key,
                       struct bytes *end);

#endif
