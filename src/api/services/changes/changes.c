/* Passes batches of changes from the main loop to the services that follow them
 * on this shard. This file is exempt from closed.h, because it takes all
 * changes from the feed without a permission check. Each of those services must
 * check which clients may see a change. */
#define SERVICES_UNCHECKED_ACCESS
#include "services/changes.h"

#include <stdlib.h>

static void notify_gap(struct changes *changes, int64_t from,
                       const struct mvcc_span *span)
{
    LIST_FOR_EACH (link, &changes->followers) {
        struct changes_follower *f =
            container_of(link, struct changes_follower, link);

        f->gap(f, from, span);
    }
}

static void take_changes(struct changes *changes, struct feed_batch *batch)
{
    int64_t from = changes->seen + 1;

    if (batch->last_rev < from)
        return;
    changes->seen = batch->last_rev;
    if (batch->first_rev > from) {
        /* `skipped` has the key span of one revision, so it describes the gap
         * only if that is the only missing revision. */
        bool known =
            batch->skipped.first.data != NULL && batch->last_rev == from;

        notify_gap(changes, from, known ? &batch->skipped : NULL);
        return;
    }
    LIST_FOR_EACH (link, &changes->followers) {
        struct changes_follower *f =
            container_of(link, struct changes_follower, link);

        f->batch(f, batch, from);
    }
}

struct batch_task {
    struct loop_task task;
    struct changes *changes;
    struct feed_batch *batch;
};

static void run_batch_task(struct loop_task *task)
{
    struct batch_task *t = container_of(task, struct batch_task, task);
    struct changes *changes = t->changes;

    take_changes(changes, t->batch);
    feed_done(&changes->subscriber, t->batch);
    free(t);
    /* If the feed withheld batches while this one was queued, report the gap
     * now. There may be no later batch to reveal it. */
    if (atomic_exchange(&changes->subscriber.missed, false)) {
        int64_t from = changes->seen + 1;
        changes->seen = mvcc_revision(node_mvcc(changes->node));
        notify_gap(changes, from, NULL);
    }
    if (changes->pin != NULL)
        mvcc_pin_move(changes->pin, changes->seen);
}

/* Runs on the main loop. */
static void notify_shard(struct feed_subscriber *subscriber,
                         struct feed_batch *batch)
{
    struct changes *changes =
        container_of(subscriber, struct changes, subscriber);
    struct batch_task *t = mem_alloc(sizeof(*t));

    t->task.run = run_batch_task;
    t->changes = changes;
    t->batch = batch;
    rpc_post(changes->rpc, &t->task);
}

struct changes *changes_of(const struct rpc_call *call)
{
    struct services *services = services_of(call);
    struct service_local *local = local_of(call);
    struct changes *changes = local->changes;

    if (changes != NULL)
        return changes;
    changes = mem_zalloc(sizeof(*changes));
    changes->node = services->node;
    changes->rpc = call->shard;
    changes->subscriber.notify = notify_shard;
    list_init(&changes->followers);
    local->changes = changes;
    /* Shards add themselves concurrently. The list is freed only after all of
     * them have exited. */
    changes->next = atomic_load(&services->changes);
    while (!atomic_compare_exchange_weak(&services->changes, &changes->next,
                                         changes))
        continue;
    return changes;
}

void changes_close_all(struct services *services)
{
    struct changes *changes = atomic_load(&services->changes);

    while (changes != NULL) {
        struct changes *next = changes->next;

        atomic_store(&changes->subscriber.wanted, false);
        mvcc_unpin(changes->pin);
        free(changes);
        changes = next;
    }
}

/* The shard receives changes only while it has followers. `wanted` is set
 * before the revision is read, so no change is missed: either the main loop
 * sees `wanted`, or `seen` includes the change. */
void changes_follow(struct changes *changes, struct changes_follower *follower)
{
    if (!changes->subscribed)
        feed_subscribe(node_feed(changes->node), &changes->subscriber);
    changes->subscribed = true;
    if (list_is_empty(&changes->followers)) {
        (void)atomic_exchange(&changes->subscriber.wanted, true);
        changes->seen = mvcc_revision(node_mvcc(changes->node));
        changes->pin =
            mvcc_pin(node_mvcc(changes->node), changes->seen, MVCC_PIN_MEMBER);
    }
    list_add_first(&changes->followers, &follower->link);
}

void changes_unfollow(struct changes *changes,
                      struct changes_follower *follower)
{
    list_remove(&follower->link);
    if (!list_is_empty(&changes->followers))
        return;
    atomic_store(&changes->subscriber.wanted, false);
    mvcc_unpin(changes->pin);
    changes->pin = NULL;
}
