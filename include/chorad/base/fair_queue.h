/* Orders the items of several flows so that each flow gets an equal share of
 * the cost (weighted fair queuing, with an estimated virtual time).
 *
 * An item's tag is its cost plus the later of its flow's previous tag and the virtual time.
 * The smallest tag is next. The virtual time is the cost that each flow would have been
 * served if all were served at once. So a flow's items keep their order, and a cheap item of
 * an idle flow overtakes the backlog of all others. Not thread-safe. */
#ifndef CHORAD_BASE_FAIR_QUEUE_H
#define CHORAD_BASE_FAIR_QUEUE_H

#include "chorad/base/heap.h"

#include <stdbool.h>
#include <stdint.h>

/* Zeroed memory is an idle flow. A flow is used with one queue, which keeps no
 * pointer to it. */
struct fair_flow {
    uint64_t tag;
};

/* Embedded in the queued object. */
struct fair_item {
    struct heap_node node;
    uint64_t cost;
};

/* Zeroed memory is an empty queue. */
struct fair_queue {
    struct heap items;
    uint64_t virtual_time;
    size_t peak_n; /* the most items since the queue was empty */
    uint64_t highest_tag;
};

/* `cost` is at least 1. */
void fair_queue_add(struct fair_queue *queue, struct fair_flow *flow,
                    struct fair_item *item, uint64_t cost);
/* Removes and returns the next item; NULL if the queue is empty. */
struct fair_item *fair_queue_take(struct fair_queue *queue);
/* The item must be in the queue. */
void fair_queue_remove(struct fair_queue *queue, struct fair_item *item);
bool fair_queue_is_empty(const struct fair_queue *queue);
/* Frees the queue's own memory, not the items. */
void fair_queue_close(struct fair_queue *queue);

#endif
