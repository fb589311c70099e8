/* Implements the multi-producer, single-consumer queue. */
#include "chorad/base/queue.h"

#include "chorad/base/check.h"

static void lock_queue(struct queue *q)
{
    int err = pthread_mutex_lock(&q->lock);

    CHECK(err == 0);
}

static void unlock_queue(struct queue *q)
{
    int err = pthread_mutex_unlock(&q->lock);

    CHECK(err == 0);
}

void queue_init(struct queue *q)
{
    int err = pthread_mutex_init(&q->lock, NULL);

    CHECK(err == 0);
    q->head = NULL;
    q->tail = &q->head;
}

void queue_close(struct queue *q)
{
    int err = pthread_mutex_destroy(&q->lock);

    CHECK(err == 0);
}

/* A mutex suffices instead of a lock-free list: it is held for only a few
 * stores, and the consumer takes all nodes at once. */
bool queue_push(struct queue *q, struct queue_node *node)
{
    bool was_empty;

    node->next = NULL;
    lock_queue(q);
    /* Only a push onto an empty queue must wake the consumer, so one wakeup per
     * batch is enough. */
    was_empty = q->head == NULL;
    *q->tail = node;
    q->tail = &node->next;
    unlock_queue(q);
    return was_empty;
}

struct queue_node *queue_take_all(struct queue *q)
{
    struct queue_node *all;

    lock_queue(q);
    all = q->head;
    q->head = NULL;
    q->tail = &q->head;
    unlock_queue(q);
    return all;
}
