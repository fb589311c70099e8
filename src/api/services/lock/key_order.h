/* Keeps keys in creation order, each with the waiters that own it. */
#ifndef CHORAD_SERVICES_LOCK_KEY_ORDER_H
#define CHORAD_SERVICES_LOCK_KEY_ORDER_H

#include "chorad/base/list.h"
#include "chorad/base/map.h"
#include "chorad/base/mem.h"

#include <stdint.h>

/* One key. */
struct key_place {
    struct key_place *next; /* created later */
    struct key_place *prev;
    struct map_node by_key;
    struct list waiters; /* maintained by the user of the key_order */
    int64_t rev;         /* of its creation */
    uint32_t key_len;
    uint8_t key[];
};

/* Zero it and set `seed`, which must be random because clients choose the keys.
 * It may be moved by assignment, so the order is not a struct list. */
struct key_order {
    struct key_place *first;
    struct key_place *last;
    struct map by_key;
    uint64_t seed;
};

/* Adds a key, which must not be present. Fast if `rev` is the newest. */
struct key_place *key_order_add(struct key_order *order, struct bytes key,
                                int64_t rev);
struct key_place *key_order_find(const struct key_order *order,
                                 struct bytes key);
/* Removes the key and frees `place`. */
void key_order_remove(struct key_order *order, struct key_place *place);
/* Removes all keys. The order remains usable. */
void key_order_clear(struct key_order *order);

#endif
