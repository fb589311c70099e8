/* Manages the waiters of wait queues and decides when to notify them.
 *
 * Each event of a batch is applied to the queues that contain its key
 * (queue_keys.c), which become unsettled. Settling a queue runs the callbacks
 * that are due. This happens only after the whole batch, because callbacks may
 * join and leave queues, and because a transaction must appear atomic. Only a
 * put of the first key is reported to observers immediately. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"

#include <stdlib.h>

/* ---- lists of waiters ---- */

static void move_waiters(struct list *from, struct list *to)
{
    LIST_FOR_EACH (link, from) {
        list_remove(link);
        list_add_first(to, link);
    }
}

/* Call this before the waiter's callback, which may finish the call and so free
 * the waiter. */
static void remove_waiter(struct waiter *waiter)
{
    access_guard_close(&waiter->guard);
    list_remove(&waiter->link);
    waiter->queue->waiters--;
    waiter->queue = NULL;
}

static bool is_candidate(const struct waiter *waiter)
{
    return waiter->key.len > 0;
}

/* ---- creating and freeing queues ---- */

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
        list_init(&queues->all);
        list_init(&queues->unsettled);
        local->queues = queues;
    }
    return local->queues;
}

void wait_queues_close(struct wait_queues *queues)
{
    if (queues == NULL)
        return;
    CHECK(list_is_empty(&queues->all));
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

/* Looks up the prefix as a key, because a queue's range contains its own
 * prefix. */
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

    if (list_is_empty(&queues->all))
        changes_follow(queues->changes, &queues->follower);
    queue->queues = queues;
    queue->keys.seed = random_u64();
    list_init(&queue->pending);
    list_init(&queue->observers);
    list_init(&queue->gone);
    list_init(&queue->in_unsettled);
    list_add_first(&queues->all, &queue->in_all);
    range_index_add(queues->index, prefix, end, &queue->link);
    return queue;
}

/* A queue is not freed while it has waiters, a scan in progress or running
 * callbacks. */
static void free_if_unused(struct wait_queue *queue)
{
    struct wait_queues *queues = queue->queues;

    if (queue->waiters > 0 || queue->busy || queue->scan != NULL)
        return;
    list_detach(&queue->in_unsettled);
    range_index_remove(queues->index, &queue->link);
    list_remove(&queue->in_all);
    key_order_clear(&queue->keys);
    free(queue);
    if (list_is_empty(&queues->all))
        changes_unfollow(queues->changes, &queues->follower);
}

/* ---- notifying waiters ---- */

void wait_queue_unsettle(struct wait_queue *queue)
{
    if (list_is_empty(&queue->in_unsettled))
        list_add_first(&queue->queues->unsettled, &queue->in_unsettled);
}

/* Returns the revision up to which the queue is current. A scan may be ahead of
 * the batches, which later overtake it. */
static int64_t known_rev(const struct wait_queue *queue)
{
    int64_t seen = queue->queues->changes->seen;

    return queue->scanned_rev > seen ? queue->scanned_rev : seen;
}

/* Admits a waiter once the queue is current up to waiter->rev. Only then does
 * a missing key, or one with another create revision, prove that the
 * candidate's key was deleted. */
static void admit_waiter(struct wait_queue *queue, struct waiter *waiter)
{
    struct key_place *place = key_order_find(&queue->keys, waiter->key);

    list_remove(&waiter->link);
    waiter->pending = false;
    if (!is_candidate(waiter)) {
        list_add_first(&queue->observers, &waiter->link);
        wait_queue_notify(queue, waiter);
    } else if (place != NULL && place->rev == waiter->rev) {
        waiter->waited = waiter->waited || place != queue->keys.first;
        if (waiter->cancel_err < 0 && waiter->waited)
            list_add_first(&queue->gone, &waiter->link);
        else
            list_add_first(&place->waiters, &waiter->link);
    } else {
        list_add_first(&queue->gone, &waiter->link);
    }
}

static void admit_pending(struct wait_queue *queue)
{
    int64_t rev = known_rev(queue);

    LIST_FOR_EACH (link, &queue->pending) {
        struct waiter *waiter = waiter_of(link);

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
    while (!list_is_empty(&queue->gone)) {
        struct waiter *waiter = waiter_of(queue->gone.next);
        remove_waiter(waiter);
        if (waiter->cancel_err < 0)
            waiter->failed(waiter, waiter->cancel_err);
        else
            waiter->lost(waiter);
    }
    /* Look up the first key again each time, because a callback may change the
     * queue. */
    while (queue->keys.first != NULL &&
           !list_is_empty(&queue->keys.first->waiters)) {
        struct waiter *waiter = waiter_of(queue->keys.first->waiters.next);
        remove_waiter(waiter);
        waiter->first(waiter);
    }
    queue->busy = false;
    list_detach(&queue->in_unsettled);
    if (!list_is_empty(&queue->pending))
        wait_queue_unsettle(queue);
    free_if_unused(queue);
}

/* wait_queue_settle adds a queue that still has pending waiters to `unsettled`
 * again. It adds it at the front, so this loop visits each queue only once. */
static void settle_all(struct wait_queues *queues)
{
    LIST_FOR_EACH (link, &queues->unsettled)
        wait_queue_settle(container_of(link, struct wait_queue, in_unsettled));
}

/* Observers stay in their list, and are notified once the keys have been read
 * again. */
void wait_queue_forget(struct wait_queue *queue)
{
    for (struct key_place *p = queue->keys.first; p != NULL; p = p->next) {
        LIST_FOR_EACH (link, &p->waiters)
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

static void fail_waiters(struct list *list, int err)
{
    while (!list_is_empty(list)) {
        struct waiter *waiter = waiter_of(list->next);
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

/* ---- changes from the feed ---- */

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
    LIST_FOR_EACH (link, &queues->all) {
        struct wait_queue *queue =
            container_of(link, struct wait_queue, in_all);

        if (span != NULL &&
            !range_link_overlaps(&queue->link, span->first, span->last))
            continue;
        wait_queue_read(queue);
        wait_queue_unsettle(queue);
    }
    settle_all(queues);
}

/* ---- joining and leaving ---- */

static bool may_read_queue(struct access_guard *guard,
                           const struct auth_who *who)
{
    const struct waiter *waiter = container_of(guard, struct waiter, guard);
    struct bytes prefix;
    struct bytes end;

    range_link_bounds(&waiter->queue->link, &prefix, &end);
    return access_guard_may_read(guard, who, prefix, end);
}

static void resume_waiter(struct access_guard *guard)
{
    struct waiter *waiter = container_of(guard, struct waiter, guard);

    if (!is_candidate(waiter))
        wait_queue_ask(waiter);
}

static void end_waiter(struct access_guard *guard, int err)
{
    struct waiter *waiter = container_of(guard, struct waiter, guard);

    wait_queue_leave(waiter);
    waiter->failed(waiter, err);
}

int wait_queue_join(struct waiter *waiter, struct bytes prefix,
                    struct bytes end)
{
    static const struct access_guard_kind guarded = {
        .may_read = may_read_queue, .resume = resume_waiter, .end = end_waiter};
    struct wait_queues *queues;
    struct wait_queue *queue;
    bool fresh;
    int err;

    access_guard_open(&waiter->guard, waiter->call, &guarded);
    err = access_range(waiter->call, prefix, end, &waiter->access);
    if (err < 0) {
        access_guard_close(&waiter->guard);
        return err;
    }
    queues = queues_of(waiter->call, &waiter->access);
    queue = find_queue(queues, prefix);
    fresh = queue == NULL;
    if (fresh)
        queue = new_queue(queues, prefix, end);
    waiter->queue = queue;
    waiter->pending = true;
    queue->waiters++;
    list_add_first(&queue->pending, &waiter->link);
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
