/* Delivers key changes from the loop thread to the threads that serve watches and lock
 * queues.
 *
 *   apply --feed_add--> feed --notify(batch)--> subscriber, on its own thread
 *
 * Terms
 *
 *   event       One change, encoded as the `events` field of a WatchResponse.
 *   batch       The events of consecutive revisions, in one shared buffer.
 *   subscriber  A thread that receives batches; see services/changes.h. It matches
 *               their keys to its own watchers.
 *   gap         Revisions that a subscriber has received no events for. It must
 *               read them from mvcc.
 *
 * Algorithm
 *
 *   feed_add encodes a revision's changes into the open batch. feed_flush, or a size
 *   of 1 MiB, closes the batch and passes a reference to each subscriber that has
 *   set `wanted`. While none has, no batch is opened and nothing is encoded.
 *
 *   A subscriber tracks the newest revision that it has seen. A watcher that starts
 *   after that revision only waits; one that starts earlier reads mvcc first.
 *   Revisions are consecutive, so a batch that starts later than the next revision
 *   reveals a gap.
 *
 *   Gaps have three causes: a revision that is too large to list (feed_skip), an
 *   installed snapshot (feed_jump), and a slow subscriber. The first two send an
 *   empty batch. For the third, the feed withholds batches and sets `missed`.
 *
 * Invariants
 *
 *   1. A batch holds whole revisions, in order and with none missing. It is
 *      immutable, so any thread may read it without a lock.
 *   2. A subscriber is notified of batches in revision order, and only after mvcc
 *      has published their revisions.
 *   3. A subscriber that sets `wanted` and then reads the current revision learns of
 *      every later revision: from a batch, or as a gap.
 *   4. The loop never waits for a subscriber. One with more than FEED_PENDING_MAX
 *      bytes pending gets no further events, which bounds the memory it holds.
 *   5. A batch is withheld only if an earlier one is still pending after `missed`
 *      is set. The subscriber checks `missed` after each feed_done, so it finds the
 *      gap even if no later batch arrives. */
#ifndef CHORAD_FEED_H
#define CHORAD_FEED_H

#include "chorad/base/mem.h"
#include "chorad/mvcc.h"
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* ---- batches ------------------------------------------------------------- */

struct feed_event {
    int64_t rev;
    size_t key_at; /* offset of the key in the batch's bytes */
    size_t at;     /* offset of the encoded `events` field */
    uint32_t len;  /* its length, including the tag and length prefix */
    uint32_t key_len;
    bool tombstone;
};

/* The changes of consecutive revisions, in order. Immutable and reference counted. An
 * empty batch that announces a gap has first_rev = last_rev + 1. */
struct feed_batch {
    atomic_uint refs;
    int64_t first_rev;
    int64_t last_rev;
    struct shared *bytes;
    struct mvcc_span
        skipped; /* set by feed_skip, within `bytes`; else zeroed */
    size_t n;
    struct feed_event events[];
};

struct feed_batch *feed_batch_ref(struct feed_batch *batch);
void feed_batch_unref(struct feed_batch *batch);

static inline struct bytes feed_event_key(const struct feed_batch *batch,
                                          const struct feed_event *event)
{
    return bytes_of(batch->bytes->data + event->key_at, event->key_len);
}

static inline struct bytes feed_event_bytes(const struct feed_batch *batch,
                                            const struct feed_event *event)
{
    return bytes_of(batch->bytes->data + event->at, event->len);
}

/* Returns the encoded KeyValue inside an event, or empty if there is none. Borrowed. */
struct bytes feed_event_record(struct bytes event);

/* Appends the encoded `events` field of one change to a buffer; `prev` is an
 * encoded KeyValue, or empty. */
void feed_encode_event(struct buf *out, bool tombstone, struct bytes record,
                       struct bytes prev);
/* Appends a copy of `event`, which has no prev_kv, with `prev` as its prev_kv. */
void feed_event_add_prev(struct buf *out, struct bytes event,
                         struct bytes prev);
/* Returns the bytes that feed_event_add_prev appends for a `prev` of that length. */
size_t feed_event_size_with_prev(struct bytes event, size_t prev_len);

/* Appends a tombstone's KeyValue as clients see it: key and mod_revision. */
void feed_tombstone_record(struct buf *out, struct bytes key, int64_t rev);

/* ---- building batches ---- */

/* A batch under construction. Zeroed memory is an empty builder. */
struct feed_builder {
    struct buf bytes;
    struct buf tombstone; /* scratch */
    struct feed_event *events;
    size_t n;
    size_t cap;
};

void feed_builder_add(struct feed_builder *builder, int64_t rev,
                      const struct mvcc_change *change);
/* Returns a batch of the added events and empties the builder. The caller owns the one
 * reference. */
struct feed_batch *feed_builder_finish(struct feed_builder *builder,
                                       int64_t first_rev, int64_t last_rev);
void feed_builder_close(struct feed_builder *builder);

/* ---- the feed: the loop thread, unless noted ---- */

struct feed;

struct feed_subscriber {
    /* Set by the owner. Called on the loop thread with a new reference, which it passes
     * to the subscriber's thread. That thread releases it with feed_done. */
    void (*notify)(struct feed_subscriber *subscriber,
                   struct feed_batch *batch);
    /* True while the subscriber needs batches. Set it with an atomic exchange before
     * reading the revision after which changes are needed (invariant 3). */
    atomic_bool wanted;
    /* Bytes of the batches that were passed to `notify` and not yet to feed_done. */
    atomic_size_t pending_bytes;
    /* Set when a batch is withheld. The subscriber must test and clear it after each
     * feed_done. */
    atomic_bool missed;
    size_t pending_max; /* feed_subscribe sets it to FEED_PENDING_MAX */
    struct feed_subscriber *next;
};

/* A subscriber with more pending bytes gets no events until it has caught up. */
#define FEED_PENDING_MAX ((size_t)64 << 20)

struct feed *feed_new(void);
void feed_free(struct feed *feed);

/* Registers a subscriber, once, before it sets `wanted`. The subscriber must stay valid
 * until feed_stop. Any thread. */
void feed_subscribe(struct feed *feed, struct feed_subscriber *subscriber);

/* Discards the open batch and ignores later changes, so that subscribers can be
 * freed. */
void feed_stop(struct feed *feed);

/* Adds the changes of one revision to the open batch, copying them. `rev` must directly
 * follow the batch's last revision. */
void feed_add(struct feed *feed, int64_t rev, const struct mvcc_change *changes,
              size_t n);
/* Announces a large revision, whose keys are within `span`, as a gap. Sends the open
 * batch first. */
void feed_skip(struct feed *feed, int64_t rev, struct mvcc_span span);
/* Sends the open batch, if any, to the subscribers. */
void feed_flush(struct feed *feed);
/* Announces the revisions up to `rev` as a gap, after a snapshot is installed. No batch
 * may be open. */
void feed_jump(struct feed *feed, int64_t rev);

/* Releases a batch that the subscriber has processed. Call it on the subscriber's
 * thread. */
void feed_done(struct feed_subscriber *subscriber, struct feed_batch *batch);

#endif
