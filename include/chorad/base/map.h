/* Declares intrusive hash tables. Several items may share a hash; the caller
 * picks the one it wants. A table grows with its content and never shrinks. */
#ifndef CHORAD_BASE_MAP_H
#define CHORAD_BASE_MAP_H

#include "chorad/base/mem.h"

#include <stddef.h>
#include <stdint.h>

/* Embedded in an item (see container_of). */
struct map_node {
    struct map_node *next; /* in its bucket */
    uint64_t hash;
};

/* Zeroed memory is an empty map. A scan that pauses may use an index into
 * `buckets` as its position: growth never moves a node to a lower index. */
struct map {
    struct map_node **buckets;
    size_t n_buckets; /* a power of two, or 0 */
    size_t n;
};

/* Returns the bucket for `hash`. The map must have buckets. */
static inline struct map_node **map_bucket(const struct map *map, uint64_t hash)
{
    return &map->buckets[(size_t)hash & (map->n_buckets - 1)];
}

/* Inserts the node. The low bits of `hash` select the bucket: a counter can be
 * used as it is, and other keys need map_hash. */
void map_add(struct map *map, struct map_node *node, uint64_t hash);
/* The node must be in the map. */
void map_remove(struct map *map, struct map_node *node);

/* Return the first node with `hash`, and the next node with the same hash; NULL
 * after the last. */
struct map_node *map_find(const struct map *map, uint64_t hash);
struct map_node *map_next(const struct map_node *node);

/* Iterates in no particular order: returns the first node if `node` is NULL,
 * else the next one, and NULL after the last. During the iteration the map must
 * not change, except by map_close. A node may be freed once the next one has been
 * returned, if the map is closed afterwards. */
struct map_node *map_each(const struct map *map, const struct map_node *node);

/* Returns SipHash-2-4, keyed with the 64 bits of `seed`. While the seed is random
 * and secret, clients that choose the bytes cannot choose the bucket. */
uint64_t map_hash(uint64_t seed, struct bytes bytes);

/* Frees the table, not the items. */
void map_close(struct map *map);

#endif
