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

/* A lock rather than a list without one: it is held for four stores, and the
 * consumer takes all there is at once. */
bool queue_push(struct queue *q, struct queue_node *node)
{
    bool was_empty;

    node->next = NULL;
    lock_queue(q);
    /* Only the push that makes it non-empty wakes the consumer: one wake-up a
     * batch. */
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
