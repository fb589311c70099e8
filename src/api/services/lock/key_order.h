/* Keeps keys in creation order, each with the waiters that own it. */
#ifndef CHORAD_SERVICES_LOCK_KEY_ORDER_H
#define CHORAD_SERVICES_LOCK_KEY_ORDER_H

#include "chorad/base/map.h"
#include "chorad/base/mem.h"

#include <stdint.h>

/* Embedded in a waiter; a list that is the owner's to keep. */
struct waiter_link {
    struct waiter_link *next;
    struct waiter_link **prev;
};

/* One key. */
struct key_place {
    struct key_place *next; /* created later */
    struct key_place *prev;
    struct map_node by_key;
    struct waiter_link *waiters;
    int64_t rev; /* of its creation */
    uint32_t key_len;
    uint8_t key[];
};

/* `seed` is to be chosen at random, since clients choose the keys; all else
 * zeroed. */
struct key_order {
    struct key_place *first;
    struct key_place *last;
    struct map by_key;
    uint64_t seed;
};

/* The key must not be there yet. Cheap for what was created last. */
struct key_place *key_order_add(struct key_order *order, struct bytes key,
                                int64_t rev);
struct key_place *key_order_find(const struct key_order *order,
                                 struct bytes key);
/* Frees the place. */
void key_order_remove(struct key_order *order, struct key_place *place);
/* Removes all; the order can be used again. */
void key_order_clear(struct key_order *order);

#endif
