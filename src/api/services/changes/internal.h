/* Defines the internals of the range index: groups of links with the same
 * range. */
#ifndef CHORAD_SERVICES_CHANGES_INTERNAL_H
#define CHORAD_SERVICES_CHANGES_INTERNAL_H

#include "services/range_index.h"

#include "chorad/base/clock.h"
#include "chorad/base/map.h"

/* All links of one range. Single keys are found by hash, ranges in a treap
 * ordered by (from, to), each node knowing the largest `to` below it. */
struct range_group {
    struct list links; /* never empty */
    union {
        struct map_node by_key; /* single keys */
        struct {                /* ranges */
            struct range_group *left;
            struct range_group *right;
            /* The group with the subtree's largest end. */
            const struct range_group *farthest;
            uint64_t priority;
        };
    };
    uint32_t n_links;
    uint32_t key_len;
    uint32_t end_len;
    bool to_end;     /* key and all above */
    uint8_t bytes[]; /* key, end */
};

struct range_index {
    struct map keys;
    struct range_group *root;
    struct prng prng;
    uint64_t seed; /* of `keys` */
};

static inline struct bytes group_key(const struct range_group *g)
{
    return bytes_of(g->bytes, g->key_len);
}

static inline struct bytes group_end(const struct range_group *g)
{
    return bytes_of(g->bytes + g->key_len, g->end_len);
}

/* Returns whether the range ends after `key`. An unbounded range always does. */
static inline bool group_ends_after(const struct range_group *g,
                                    struct bytes key)
{
    return g->to_end || bytes_cmp(key, group_end(g)) < 0;
}

/* treap.c: equal (key, end) is the same group. */
struct range_group *treap_find(struct range_group *root,
                               const struct range_group *like);
struct range_group *treap_insert(struct range_group *root,
                                 struct range_group *group);
struct range_group *treap_remove(struct range_group *root,
                                 const struct range_group *group);
/* Calls `visit` for each range that contains the key. Stops and returns false as soon as
 * `visit` does. */
bool treap_stab(const struct range_group *root, struct bytes key,
                bool (*visit)(void *arg, const struct range_group *group),
                void *arg);

#endif
