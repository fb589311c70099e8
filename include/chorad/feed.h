/* Watching: how changes get from the loop to the threads that serve streams,
 * and which watchers of a thread a change concerns.
 *
 *   apply --feed_add--> feed --one batch for all--> subscriber (thread)
 *                                                            |
 *                                                   watch_index: key ->
 * watchers
 *
 * A change is encoded once, as an event of a WatchResponse, into one buffer
 * that all streams send from. Each subscriber is one thread with its own index
 * and no locks. A subscriber has seen everything up to some revision; a
 * watcher that starts later than that only waits, one that starts earlier
 * reads the store first. Batches that a slow subscriber can't take are left
 * out: it finds the gap by the revisions, which have none, and reads the store
 * as well. */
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
    size_t key_at; /* the key's place in the batch's bytes */
    size_t at;     /* the encoded `events` field of a WatchResponse, */
    uint32_t len;  /* its field key and length included */
    uint32_t key_len;
    bool tombstone;
};

/* Changes of consecutive revisions, in order. Immutable, counted. */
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

/* The encoded KeyValue inside an encoded `events` field; borrowed. Empty if
 * there is none. */
struct bytes feed_event_record(struct bytes event);

/* Appends the encoded `events` field of one change to a buffer; `prev` is an
 * encoded KeyValue, or empty. */
void feed_encode_event(struct buf *out, bool tombstone, struct bytes record,
                       struct bytes prev);
/* Appends an event that feed_encode_event made without `prev` once more, with
 * it. */
void feed_event_add_prev(struct buf *out, struct bytes event,
                         struct bytes prev);
/* How many bytes that appends for a `prev` of that length. */
size_t feed_event_size_with_prev(struct bytes event, size_t prev_len);

/* A tombstone's record as clients see it: key and mod_revision. */
void feed_tombstone_record(struct buf *out, struct bytes key, int64_t rev);

/* ---- making batches --------------------------------------------------- */

/* A batch being made; zeroed memory is an empty one. */
struct feed_builder {
    struct buf bytes;
    struct buf tombstone; /* scratch */
    struct feed_event *events;
    size_t n;
    size_t cap;
};

void feed_builder_add(struct feed_builder *builder, int64_t rev,
                      const struct mvcc_change *change);
/* One reference to a batch of what was added; the builder is empty again. */
struct feed_batch *feed_builder_finish(struct feed_builder *builder,
                                       int64_t first_rev, int64_t last_rev);
void feed_builder_close(struct feed_builder *builder);

/* ---- the feed: the loop ---- */

struct feed;

struct feed_subscriber {
    /* Set by the owner. Called on the loop with a reference of its own;
     * hands the batch to the subscriber's thread, which reports with
     * feed_done. */
    void (*notify)(struct feed_subscriber *subscriber,
                   struct feed_batch *batch);
    /* Batches are made only while somebody wants them. Set by an exchange,
     * before the revision is looked at from which on they are wanted. */
    atomic_bool wanted;
    /* Bytes handed over and not reported as done. */
    atomic_size_t pending_bytes;
    /* Something was left out since the last look, which comes behind each
     * feed_done. */
    atomic_bool missed;
    struct feed_subscriber *next;
};

/* A subscriber with more than this waiting is left out until it has caught
 * up. */
#define FEED_PENDING_MAX ((size_t)64 << 20)

struct feed *feed_new(void);
void feed_free(struct feed *feed);

/* Any thread, once per subscriber, before it is wanted. */
void feed_subscribe(struct feed *feed, struct feed_subscriber *subscriber);

/* The loop: subscribers are about to go, nothing is handed out any more. */
void feed_stop(struct feed *feed);

/* The changes of one revision. */
void feed_add(struct feed *feed, int64_t rev, const struct mvcc_change *changes,
              size_t n);
/* A large revision, whose keys are within `span`. Subscribers see a gap, and read it
 * from the store. */
void feed_skip(struct feed *feed, int64_t rev, struct mvcc_span span);
/* Hands out what was added. */
void feed_flush(struct feed *feed);
/* The revision has jumped to `rev`: subscribers find what came in between in
 * the store. Nothing may be left that wasn't handed out. */
void feed_jump(struct feed *feed, int64_t rev);

/* The subscriber's thread: the batch is dealt with; gives the reference back.
 */
void feed_done(struct feed_subscriber *subscriber, struct feed_batch *batch);

#endif
