/* Defines the wait queues of a shard. Candidates wait until all keys of a prefix
 * that were created before their own are deleted. Observers follow the value of the
 * first key.
 *
 * A queue is the shard's copy of the keys of one prefix. It is built by a scan of
 * the store when the first waiter joins, updated from the changes, shared by all
 * waiters, and freed with the last one. A waiter therefore costs only memory, and a
 * change notifies only the waiters that it affects.
 *
 *   wait_queue_join --> pending --current up to the waiter's rev--> in queue
 *                          ^                                         |  |  |
 *                          '------------ changes were skipped -------'  |  |
 *   a candidate's key is the first: `first` <---------------------------'  |
 *   a candidate's key is deleted: `lost` <---------------------------------'
 *
 * A queue is current up to the revision of its scan or the shard's `seen`
 * (services/changes.h), whichever is later. */
#ifndef CHORAD_SERVICES_LOCK_INTERNAL_H
#define CHORAD_SERVICES_LOCK_INTERNAL_H

#include "key_order.h"

#include "services/access.h"
#include "services/access_guard.h"
#include "services/changes.h"
#include "services/lock.h"
#include "services/range_index.h"

struct wait_queue;

/* The state of a queue's first key. */
struct queue_update {
    struct bytes key; /* borrowed */
    int64_t create_rev;
    int64_t mod_rev;
    uint64_t key_hash;      /* distinguishes keys of one transaction */
    struct shared *message; /* an encoded v3electionpb.LeaderResponse */
};

/* Embedded in a call's state. The call must live until the waiter has left the
 * queue. The caller sets `call`, the callbacks, `rev` and, for a candidate, `key`. */
struct waiter {
    struct rpc_call *call;
    /* A candidate's key, created at `rev`; borrowed. Empty for an observer, which
     * receives the state at `rev` or later. */
    struct bytes key;
    int64_t rev;
    /* For candidates: the key has become the first, or was deleted. The waiter has
     * already left the queue. */
    void (*first)(struct waiter *waiter);
    void (*lost)(struct waiter *waiter);
    /* For observers: receives the first key, or NULL if there is none, once the
     * queue is current and whenever that key may have changed. An update may repeat.
     * The waiter may leave inside the callback. */
    void (*update)(struct waiter *waiter, const struct queue_update *update);
    /* Reading the store failed, the caller has lost its access, or see `cancel_err`. The
     * waiter has already left the queue. */
    void (*failed)(struct waiter *waiter, int err);
    /* Set while a candidate is pending. Unless its key turns out to be the first, it
     * fails with this error instead of waiting. */
    int cancel_err;

    struct access access;      /* as of when it joined */
    struct access_guard guard; /* open until it leaves */
    struct wait_queue *queue;  /* NULL: has left */
    bool pending;
    bool waited;      /* the candidate's key was not the first when it joined */
    struct list link; /* of one of the queue's lists */
};

/* Adds the waiter to the queue of [prefix, end), which is copied. Fails like
 * access_range, without adding it, if its caller may not read that range.
 * `update` must ask the guard, and `first` must check the permissions again. The callbacks may run before this returns. */
int wait_queue_join(struct waiter *waiter, struct bytes prefix,
                    struct bytes end);
void wait_queue_leave(struct waiter *waiter);
/* Sends the current update to an observer again, unless it is pending. */
void wait_queue_ask(struct waiter *waiter);

/* ---- inside: the queues of a shard --------------------------------------- */

struct wait_queues {
    struct changes *changes;
    struct changes_follower follower; /* while there are queues */
    struct access access; /* the first waiter's; each waiter is checked */
    struct range_index *index;
    struct list all;
    struct list unsettled;
};

struct wait_queue {
    struct wait_queues *queues;
    struct list in_all;
    struct list in_unsettled; /* or detached */
    struct range_link link;
    /* A waiter is linked to its key's entry in `keys`, or to one of the three lists. */
    struct key_order keys;
    struct list pending;
    struct list observers;
    struct list gone; /* canceled candidates, or with a deleted key */
    size_t waiters;
    int64_t scanned_rev;
    bool first_changed; /* observers are not yet notified */
    /* Callbacks are running, so the queue must not be freed. */
    bool busy;
    /* The scan in progress; until it ends, the keys are unknown. */
    struct queue_scan *scan;
};

static inline struct waiter *waiter_of(const struct list *link)
{
    return container_of(link, struct waiter, link);
}

/* ---- wait_queue.c ---- */

/* Clears the keys and makes every candidate pending again. */
void wait_queue_forget(struct wait_queue *queue);
/* Fails all pending waiters and observers with `err`. */
void wait_queue_fail(struct wait_queue *queue, int err);
/* Removes a deleted key, and moves its candidates to `gone`. */
void wait_queue_remove(struct wait_queue *queue, struct key_place *place);
/* Marks the queue as needing wait_queue_settle. */
void wait_queue_unsettle(struct wait_queue *queue);
/* Runs the waiter callbacks that are due. May free the queue. */
void wait_queue_settle(struct wait_queue *queue);

/* ---- queue_keys.c: tracking the keys ---- */

/* Reads the keys from the store: synchronously if they are few, else on a worker. */
void wait_queue_read(struct wait_queue *queue);
/* Applies an event to the keys. Settle the queue afterwards: its last waiter may
 * have left. */
void wait_queue_take_event(struct wait_queue *queue,
                           const struct feed_batch *batch,
                           const struct feed_event *event);
/* Retains a batch that arrives during a worker's scan, which may not include it. */
void wait_queue_keep_batch(struct wait_queue *queue, struct feed_batch *batch);

/* ---- queue_update.c: updates for observers ---- */

/* Sends the first key to the observer `only`, or to all observers if it is NULL. */
void wait_queue_notify(struct wait_queue *queue, struct waiter *only);
/* Notifies all observers of an event that put the first key. */
void wait_queue_notify_event(struct wait_queue *queue,
                             const struct feed_batch *batch,
                             const struct feed_event *event);

#endif
