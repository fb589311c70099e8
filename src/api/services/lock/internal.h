/* Defines the wait queues of a shard. Candidates wait until all keys of a
 * prefix that were created before their own are deleted. Observers follow the
 * value of the first key.
 *
 * A queue is what the shard knows of the keys of one prefix. It is made by a
 * scan of the store when the first waiter comes, kept true by the changes,
 * shared by all waiters, and gone with the last one. So a waiter costs memory
 * only, and a change costs what it means to a waiter: a candidate behind others
 * doesn't hear of it.
 *
 *   wait_queue_join --> pending --known up to the waiter's revision--> in queue
 *                          ^                                           |  |  |
 *                          '-------------- changes were left out ------'  |  |
 *   a candidate's key is the first: `first` <-----------------------------'  |
 *   a candidate's key is gone: `lost` <--------------------------------------'
 *
 * A queue is known up to the revision that it was scanned at, or what the shard
 * has seen since (services/changes.h). */
#ifndef CHORAD_SERVICES_LOCK_INTERNAL_H
#define CHORAD_SERVICES_LOCK_INTERNAL_H

#include "key_order.h"

#include "services/access.h"
#include "services/changes.h"
#include "services/lock.h"
#include "services/range_index.h"

struct wait_queue;

/* What the first key of a queue holds. */
struct queue_update {
    struct bytes key; /* lent */
    int64_t create_rev;
    int64_t mod_rev;
    uint64_t key_hash;      /* tells keys of one transaction apart */
    struct shared *message; /* an encoded v3electionpb.LeaderResponse */
};

/* Embedded in what a call waits with; its call lives at least until it has
 * left. Set by the caller: the callbacks, `rev` and, for a candidate, `key`. */
struct waiter {
    struct rpc_call *call;
    /* A candidate's key, created at `rev`; borrowed. Empty: an observer, who
     * wants to know the state of `rev` or later. */
    struct bytes key;
    int64_t rev;
    /* Candidates: the key is the first, or is gone. The waiter has left by
     * then. */
    void (*first)(struct waiter *waiter);
    void (*lost)(struct waiter *waiter);
    /* Observers: what the first key holds, once the queue is known and
     * whenever it may have changed; NULL: there is no key. The same may come
     * twice. The waiter may leave inside. */
    void (*update)(struct waiter *waiter, const struct queue_update *update);
    /* The store can't be read. The waiter has left by then. */
    void (*failed)(struct waiter *waiter, int err);

    struct access access;     /* as of when it joined */
    struct wait_queue *queue; /* NULL: has left */
    bool pending;
    bool waited; /* other keys stood before the candidate's when it came in */
    struct waiter_link link; /* of one of the queue's lists */
};

/* For a waiter whose caller may read [prefix, end), which is copied: else an
 * error as access_range's, and the waiter isn't in. That is asked here only:
 * what matters later on has to be asked again then. The callbacks may come
 * before this returns. */
int wait_queue_join(struct waiter *waiter, struct bytes prefix,
                    struct bytes end);
void wait_queue_leave(struct waiter *waiter);
/* Gives an observer the news once more. */
void wait_queue_ask(struct waiter *waiter);

/* ---- inside: the queues of a shard --------------------------------------- */

struct wait_queues {
    struct changes *changes;
    struct changes_follower follower; /* while there are queues */
    struct access access; /* of the first waiter: all have been asked */
    struct range_index *index;
    struct wait_queue *all;
    struct wait_queue *unsettled;
};

struct wait_queue {
    struct wait_queues *queues;
    struct wait_queue *next; /* of all */
    struct wait_queue **prev;
    struct wait_queue
        *unsettled_next; /* something came that may be waited for */
    struct wait_queue **unsettled_prev; /* NULL: nothing */
    struct range_link link;
    /* Where waiters are: with the place of their key, or here. */
    struct key_order keys;
    struct waiter_link *pending;
    struct waiter_link *observers;
    struct waiter_link *gone; /* candidates whose key is */
    size_t waiters;
    int64_t scanned_rev;
    bool first_changed; /* and the observers haven't been told */
    bool busy;          /* waiters are being told: it stays, also without any */
    struct queue_scan *scan; /* reads the keys; until then nothing is known */
};

static inline struct waiter *waiter_of(struct waiter_link *link)
{
    return container_of(link, struct waiter, link);
}

/* ---- wait_queue.c ---- */

/* Every candidate is pending again, no key is known. */
void wait_queue_forget(struct wait_queue *queue);
void wait_queue_fail(struct wait_queue *queue, int err);
/* The place and its candidates lose their key. */
void wait_queue_remove(struct wait_queue *queue, struct key_place *place);
/* Something may have come that is waited for. */
void wait_queue_unsettle(struct wait_queue *queue);
/* Tells the waiters what they wait for. The queue may be gone after it. */
void wait_queue_settle(struct wait_queue *queue);

/* ---- queue_keys.c: what is known of the keys ---- */

/* Reads them; at once where they are few, else by a worker. */
void wait_queue_read(struct wait_queue *queue);
/* To be settled after it: the queue may be without waiters. */
void wait_queue_take_event(struct wait_queue *queue,
                           const struct feed_batch *batch,
                           const struct feed_event *event);
/* While a worker reads: what it may not see. */
void wait_queue_keep_batch(struct wait_queue *queue, struct feed_batch *batch);

/* ---- queue_update.c: what the first key holds ---- */

/* Tells this observer, or all of them for NULL. */
void wait_queue_notify(struct wait_queue *queue, struct waiter *only);
/* Tells all of an event that has put the first key. */
void wait_queue_notify_event(struct wait_queue *queue,
                             const struct feed_batch *batch,
                             const struct feed_event *event);

#endif
