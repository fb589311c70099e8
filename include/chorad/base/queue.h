/* Declares an intrusive multi-producer, single-consumer queue: a mutex around a
 * list that the consumer takes whole. */
#ifndef CHORAD_BASE_QUEUE_H
#define CHORAD_BASE_QUEUE_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>

/* Embedded in the queued object; owned by the queue from push to take. */
struct queue_node {
    struct queue_node *next;
};

struct queue {
    pthread_mutex_t lock;
    struct queue_node *head;
    struct queue_node **tail;
};

void queue_init(struct queue *q);
void queue_close(struct queue *q);

/* Appends the node. Returns true if the queue was empty, in which case the
 * caller must wake the consumer. */
bool queue_push(struct queue *q, struct queue_node *node);

/* Removes and returns all nodes, oldest first, linked by `next`; NULL if
 * empty. */
struct queue_node *queue_take_all(struct queue *q);

#define container_of(ptr, type, member)                                        \
    ((type *)(void *)((char *)(ptr)-offsetof(type, member)))

#endif
