/* Declares intrusive hash tables. Several items may share a hash; the caller
 * picks the one it wants. A table grows with its content and never shrinks. */
#ifndef CHORAD_BASE_MAP_H
#define CHORAD_BASE_MAP_H

#include "chorad/base/mem.h"

#include <stddef.h>
#include <stdint.h>

/* Inside an item (container_of leads back to it). */
struct map_node {
    struct map_node *next; /* in its bucket */
    uint64_t hash;
};

/* Zeroed memory is an empty map. */
struct map {
    struct map_node **buckets;
    size_t n_buckets; /* a power of two, or 0 */
    size_t n;
};

/* `hash` has to differ in its low bits: a counter as it is, everything else by
 * map_hash. */
void map_add(struct map *map, struct map_node *node, uint64_t hash);
/* The node is in the map. */
void map_remove(struct map *map, struct map_node *node);

/* The first node with that hash, and the next one with the same; NULL behind
 * the last. */
struct map_node *map_find(const struct map *map, uint64_t hash);
struct map_node *map_next(const struct map_node *node);

/* All of them, in no order: the first for NULL, NULL behind the last. The map
 * isn't changed meanwhile, but for map_close. */
struct map_node *map_each(const struct map *map, const struct map_node *node);

/* FNV-1a, with its high bits mixed into the low ones. With a random seed,
 * clients that choose the bytes don't choose the bucket. */
uint64_t map_hash(uint64_t seed, struct bytes bytes);

/* Frees the table, not the items. */
void map_close(struct map *map);

#endif
