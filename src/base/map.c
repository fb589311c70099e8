/* Implements intrusive hash tables. */
#include "chorad/base/map.h"

#include <sodium/crypto_shorthash_siphash24.h>
#include <stdlib.h>

/* The initial size is small, because there may be many maps with few items
 * each. */
#define BUCKETS_FIRST 4

static void put_node(struct map *map, struct map_node *node)
{
    struct map_node **bucket = map_bucket(map, node->hash);

    node->next = *bucket;
    *bucket = node;
}

static void grow_map(struct map *map)
{
    struct map old = *map;

    map->n_buckets = old.n_buckets > 0 ? old.n_buckets * 2 : BUCKETS_FIRST;
    map->buckets = mem_zalloc(map->n_buckets * sizeof(map->buckets[0]));
    for (size_t i = 0; i < old.n_buckets; i++) {
        struct map_node *next;

        for (struct map_node *node = old.buckets[i]; node != NULL;
             node = next) {
            next = node->next;
            put_node(map, node);
        }
    }
    free(old.buckets);
}

void map_add(struct map *map, struct map_node *node, uint64_t hash)
{
    /* Keep the load factor at or below 1. */
    if (map->n >= map->n_buckets)
        grow_map(map);
    node->hash = hash;
    put_node(map, node);
    map->n++;
}

void map_remove(struct map *map, struct map_node *node)
{
    struct map_node **at = map_bucket(map, node->hash);

    while (*at != node)
        at = &(*at)->next;
    *at = node->next;
    map->n--;
}

static struct map_node *skip_others(struct map_node *node, uint64_t hash)
{
    while (node != NULL && node->hash != hash)
        node = node->next;
    return node;
}

struct map_node *map_find(const struct map *map, uint64_t hash)
{
    return map->n > 0 ? skip_others(*map_bucket(map, hash), hash) : NULL;
}

struct map_node *map_next(const struct map_node *node)
{
    return skip_others(node->next, node->hash);
}

struct map_node *map_each(const struct map *map, const struct map_node *node)
{
    size_t bucket = 0;

    if (node != NULL && node->next != NULL)
        return node->next;
    if (node != NULL)
        bucket = (size_t)(map_bucket(map, node->hash) - map->buckets) + 1;
    for (; bucket < map->n_buckets; bucket++) {
        if (map->buckets[bucket] != NULL)
            return map->buckets[bucket];
    }
    return NULL;
}

uint64_t map_hash(uint64_t seed, struct bytes bytes)
{
    const uint64_t key[2] = {seed, ~seed};
    uint64_t hash;

    _Static_assert(sizeof(key) == crypto_shorthash_siphash24_KEYBYTES,
                   "the key must have SipHash's size");
    /* This function cannot fail. It has no state and only one implementation,
     * so it does not need sodium_init. */
    (void)crypto_shorthash_siphash24((uint8_t *)&hash, bytes.data, bytes.len,
                                     (const uint8_t *)key);
    return hash;
}

void map_close(struct map *map)
{
    free(map->buckets);
    *map = (struct map){0};
}
