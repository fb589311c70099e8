/* Manages the waiters of wait queues and decides when to notify them.
 *
 *   changes --batch--> the queues that have its keys: taken in (queue_keys.c)
 *                          \--> unsettled --all is taken in--> settled: told
 *
 * Waiters are told only when a whole batch is taken in, because their callbacks
 * may join and leave, and because what one transaction does is seen as one. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"

#include <stdlib.h>

/* ---- lists of waiters ---- */

static void put_waiter(struct waiter_link **list, struct waiter_link *link)
{
    link->next = *list;
    link->prev = list;
    if (link->next != NULL)
        link->next->prev = &link->next;
    *list = link;
}

static void take_waiter(struct waiter_link *link)
{
    *link->prev = link->next;
    if (link->next != NULL)
        link->next->prev = link->prev;
    link->next = NULL;
    link->prev = NULL;
}

static void move_waiters(struct waiter_link **from, struct waiter_link **to)
{
    while (*from != NULL) {
        struct waiter_link *link = *from;
        take_waiter(link);
        put_waiter(to, link);
    }
}

/* The queue is left before the callback: what it calls may join again. */
static void remove_waiter(struct waiter *waiter)
{
    take_waiter(&waiter->link);
    waiter->queue->waiters--;
    waiter->queue = NULL;
}

static bool is_candidate(const struct waiter *waiter)
{
    return waiter->key.len > 0;
}

/* ---- a queue's life ---- */

static void queues_on_batch(struct changes_follower *follower,
                            struct feed_batch *batch, int64_t from);
static void queues_on_gap(struct changes_follower *follower, int64_t from,
                          const struct mvcc_span *span);

static struct wait_queues *queues_of(const struct rpc_call *call,
                                     const struct access *access)
{
    struct service_local *local = local_of(call);

    if (local->queues == NULL) {
        struct wait_queues *queues = mem_zalloc(sizeof(*queues));
        queues->changes = changes_of(call);
        queues->follower.batch = queues_on_batch;
        queues->follower.gap = queues_on_gap;
        queues->access = *access;
        queues->index = range_index_new(random_u64());
        local->queues = queues;
    }
    return local->queues;
}

void wait_queues_close(struct wait_queues *queues)
{
    if (queues == NULL)
        return;
    CHECK(queues->all == NULL);
    range_index_free(queues->index);
    free(queues);
}

struct queue_search {
    struct bytes prefix;
    struct wait_queue *found;
};

static void match_prefix(void *arg, struct range_link *link)
{
    struct queue_search *search = arg;
    struct bytes prefix;
    struct bytes end;

    range_link_bounds(link, &prefix, &end);
    if (bytes_cmp(prefix, search->prefix) == 0)
        search->found = container_of(link, struct wait_queue, link);
}

/* A queue's range holds its prefix itself. */
static struct wait_queue *find_queue(const struct wait_queues *queues,
                                     struct bytes prefix)
{
    struct queue_search search = {.prefix = prefix};

    range_index_match(queues->index, prefix, match_prefix, &search);
    return search.found;
}

static struct wait_queue *new_queue(struct wait_queues *queues,
                                    struct bytes prefix, struct bytes end)
{
    struct wait_queue *queue = mem_zalloc(sizeof(*queue));

    if (queues->all == NULL)
        changes_follow(queues->changes, &queues->follower);
    queue->queues = queues;
    queue->keys.seed = random_u64();
    queue->next = queues->all;
    queue->prev = &queues->all;
    if (queue->next != NULL)
        queue->next->prev = &queue->next;
    queues->all = queue;
    range_index_add(queues->index, prefix, end, &queue->link);
    return queue;
}

static void end_unsettled(struct wait_queue *queue)
{
    if (queue->unsettled_prev == NULL)
        return;
    *queue->unsettled_prev = queue->unsettled_next;
    if (queue->unsettled_next != NULL)
        queue->unsettled_next->unsettled_prev = queue->unsettled_prev;
    queue->unsettled_next = NULL;
    queue->unsettled_prev = NULL;
}

/* A queue with a scan under way waits for it, and one whose waiters are being
 * told for the end of that. */
static void free_if_unused(struct wait_queue *queue)
{
    struct wait_queues *queues = queue->queues;

    if (queue->waiters > 0 || queue->busy || queue->scan != NULL)
        return;
    end_unsettled(queue);
    range_index_remove(queues->index, &queue->link);
    *queue->prev = queue->next;
    if (queue->next != NULL)
        queue->next->prev = queue->prev;
    key_order_clear(&queue->keys);
    free(queue);
    if (queues->all == NULL)
        changes_unfollow(queues->changes, &queues->follower);
}

/* ---- telling the waiters ---- */

void wait_queue_unsettle(struct wait_queue *queue)
{
    struct wait_queues *queues = queue->queues;

    if (queue->unsettled_prev != NULL)
        return;
    queue->unsettled_next = queues->unsettled;
    queue->unsettled_prev = &queues->unsettled;
    if (queue->unsettled_next != NULL)
        queue->unsettled_next->unsettled_prev = &queue->unsettled_next;
    queues->unsettled = queue;
}

/* Either is enough: a scan may be ahead of the batches, and they go on behind
 * it. */
static int64_t known_rev(const struct wait_queue *queue)
{
    int64_t seen = queue->queues->changes->seen;

    return queue->scanned_rev > seen ? queue->scanned_rev : seen;
}

/* A key that isn't there, or was created at another revision, has come and gone
 * meanwhile: only now that its revision is known can that be told from one that
 * is yet to come. */
static void admit_waiter(struct wait_queue *queue, struct waiter *waiter)
{
    struct key_place *place = key_order_find(&queue->keys, waiter->key);

    take_waiter(&waiter->link);
    waiter->pending = false;
    if (!is_candidate(waiter)) {
        put_waiter(&queue->observers, &waiter->link);
        wait_queue_notify(queue, waiter);
    } else if (place != NULL && place->rev == waiter->rev) {
        waiter->waited = waiter->waited || place != queue->keys.first;
        put_waiter(&place->waiters, &waiter->link);
    } else {
        put_waiter(&queue->gone, &waiter->link);
    }
}

static void admit_pending(struct wait_queue *queue)
{
    int64_t rev = known_rev(queue);
    struct waiter_link *next;

    for (struct waiter_link *link = queue->pending; link != NULL; link = next) {
        struct waiter *waiter = waiter_of(link);
        next = link->next;
        if (waiter->rev <= rev)
            admit_waiter(queue, waiter);
    }
}

void wait_queue_settle(struct wait_queue *queue)
{
    queue->busy = true;
    if (queue->first_changed) {
        queue->first_changed = false;
        wait_queue_notify(queue, NULL);
    }
    if (queue->scan == NULL)
        admit_pending(queue);
    while (queue->gone != NULL) {
        struct waiter *waiter = waiter_of(queue->gone);
        remove_waiter(waiter);
        waiter->lost(waiter);
    }
    /* Looked up anew for each: a callback may have changed the queue. */
    while (queue->keys.first != NULL && queue->keys.first->waiters != NULL) {
        struct waiter *waiter = waiter_of(queue->keys.first->waiters);
        remove_waiter(waiter);
        waiter->first(waiter);
    }
    queue->busy = false;
    end_unsettled(queue);
    if (queue->pending != NULL)
        wait_queue_unsettle(queue);
    free_if_unused(queue);
}

/* Those that still have to wait put themselves before the others again:
 * each is looked at once. */
static void settle_all(struct wait_queues *queues)
{
    struct wait_queue *next;

    for (struct wait_queue *queue = queues->unsettled; queue != NULL;
         queue = next) {
        next = queue->unsettled_next;
        wait_queue_settle(queue);
    }
}

/* Observers stay: they are told again when the first key is known again. */
void wait_queue_forget(struct wait_queue *queue)
{
    for (struct key_place *p = queue->keys.first; p != NULL; p = p->next) {
        for (struct waiter_link *link = p->waiters; link != NULL;
             link = link->next)
            waiter_of(link)->pending = true;
        move_waiters(&p->waiters, &queue->pending);
    }
    key_order_clear(&queue->keys);
}

void wait_queue_remove(struct wait_queue *queue, struct key_place *place)
{
    if (place == queue->keys.first)
        queue->first_changed = true;
    move_waiters(&place->waiters, &queue->gone);
    key_order_remove(&queue->keys, place);
}

static void fail_waiters(struct waiter_link **list, int err)
{
    while (*list != NULL) {
        struct waiter *waiter = waiter_of(*list);
        remove_waiter(waiter);
        waiter->failed(waiter, err);
    }
}

void wait_queue_fail(struct wait_queue *queue, int err)
{
    queue->busy = true;
    fail_waiters(&queue->pending, err);
    fail_waiters(&queue->observers, err);
    queue->busy = false;
}

/* ---- the changes ---- */

struct queue_match {
    struct feed_batch *batch;
    const struct feed_event *event;
};

static void match_queue(void *arg, struct range_link *link)
{
    struct queue_match *match = arg;
    struct wait_queue *queue = container_of(link, struct wait_queue, link);

    if (queue->scan != NULL)
        wait_queue_keep_batch(queue, match->batch);
    else
        wait_queue_take_event(queue, match->batch, match->event);
    wait_queue_unsettle(queue);
}

static void queues_on_batch(struct changes_follower *follower,
                            struct feed_batch *batch, int64_t from)
{
    struct wait_queues *queues =
        container_of(follower, struct wait_queues, follower);

    for (size_t i = 0; i < batch->n; i++) {
        const struct feed_event *event = &batch->events[i];
        struct queue_match match = {batch, event};
        if (event->rev >= from)
            range_index_match(queues->index, feed_event_key(batch, event),
                              match_queue, &match);
    }
    settle_all(queues);
}

static void queues_on_gap(struct changes_follower *follower, int64_t from,
                          const struct mvcc_span *span)
{
    struct wait_queues *queues =
        container_of(follower, struct wait_queues, follower);

    (void)from;
    for (struct wait_queue *queue = queues->all; queue != NULL;
         queue = queue->next) {
        if (span != NULL &&
            !range_link_overlaps(&queue->link, span->first, span->last))
            continue;
        wait_queue_read(queue);
        wait_queue_unsettle(queue);
    }
    settle_all(queues);
}

/* ---- joining and leaving ---- */

int wait_queue_join(struct waiter *waiter, struct bytes prefix,
                    struct bytes end)
{
    int err = access_range(waiter->call, prefix, end, &waiter->access);
    struct wait_queues *queues;
    struct wait_queue *queue;
    bool fresh;

    if (err < 0)
        return err;
    queues = queues_of(waiter->call, &waiter->access);
    queue = find_queue(queues, prefix);
    fresh = queue == NULL;
    if (fresh)
        queue = new_queue(queues, prefix, end);
    waiter->queue = queue;
    waiter->pending = true;
    queue->waiters++;
    put_waiter(&queue->pending, &waiter->link);
    if (fresh)
        wait_queue_read(queue);
    wait_queue_settle(queue);
    return 0;
}

void wait_queue_leave(struct waiter *waiter)
{
    struct wait_queue *queue = waiter->queue;

    remove_waiter(waiter);
    free_if_unused(queue);
}

void wait_queue_ask(struct waiter *waiter)
{
    if (!waiter->pending)
        wait_queue_notify(waiter->queue, waiter);
}
