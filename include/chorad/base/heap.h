/* Declares an intrusive binary min-heap with a 64-bit key, usually a time. */
#ifndef CHORAD_BASE_HEAP_H
#define CHORAD_BASE_HEAP_H

#include <stddef.h>
#include <stdint.h>

#define HEAP_NONE SIZE_MAX

/* Embedded in the element. `index` is HEAP_NONE while it is not in a heap. */
struct heap_node {
    uint64_t key;
    size_t index;
};

/* One array slot. It duplicates the key, so that sifting reads no other node's
 * memory. */
struct heap_place {
    uint64_t key;
    struct heap_node *node;
};

/* Zeroed memory is a valid empty heap; free with heap_close. */
struct heap {
    struct heap_place *places;
    size_t len;
    size_t cap;
};

void heap_close(struct heap *heap);
void heap_node_init(struct heap_node *node);
/* Inserts the node, or changes its key if it is already in the heap. */
void heap_set(struct heap *heap, struct heap_node *node, uint64_t key);
/* Does nothing if the node is not in the heap. */
void heap_remove(struct heap *heap, struct heap_node *node);
/* Returns the node with the smallest key, or NULL. */
struct heap_node *heap_min(const struct heap *heap);

#endif
