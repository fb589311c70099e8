/* Implements the loop's side of watches. Each change is encoded once, and every
 * subscriber gets a reference to the batch that contains it. */
#include "chorad/feed.h"

#include "chorad/base/check.h"
#include "chorad/base/pb.h"
#include <stdlib.h>
#include <string.h>

/* A batch goes out at the latest when it is that large. */
#define BATCH_BYTES ((size_t)1 << 20)

struct feed {
    _Atomic(struct feed_subscriber *)
        subscribers; /* added to, up to the stop */
    struct feed_builder builder;
    bool stopped;
    int64_t first_rev;
    int64_t last_rev;
};

struct feed *feed_new(void)
{
    return mem_zalloc(sizeof(struct feed));
}

void feed_free(struct feed *feed)
{
    if (feed == NULL)
        return;
    feed_builder_close(&feed->builder);
    free(feed);
}

void feed_subscribe(struct feed *feed, struct feed_subscriber *subscriber)
{
    subscriber->pending_max = FEED_PENDING_MAX;
    subscriber->next = atomic_load(&feed->subscribers);
    while (!atomic_compare_exchange_weak(&feed->subscribers, &subscriber->next,
                                         subscriber))
        continue;
}

void feed_stop(struct feed *feed)
{
    /* The subscribers are about to go: what is still applied reaches nobody. */
    feed->stopped = true;
    feed->builder.n = 0;
    feed->builder.bytes.len = 0;
}

/* The revision has been published. The exchange, which changes nothing, and the
 * one that a subscriber begins with, come one after the other: either the
 * subscriber is seen here as wanting the change, or it sees the revision. */
static bool wants(struct feed_subscriber *subscriber)
{
    bool idle = false;

    return !atomic_compare_exchange_strong(&subscriber->wanted, &idle, false);
}

static bool anybody(const struct feed *feed)
{
    for (struct feed_subscriber *s = atomic_load(&feed->subscribers); s != NULL;
         s = s->next)
        if (wants(s))
            return true;
    return false;
}

void feed_add(struct feed *feed, int64_t rev, const struct mvcc_change *changes,
              size_t n)
{
    if (feed->stopped)
        return;
    if (feed->builder.n == 0) {
        /* Nothing is encoded for nobody. Within a batch it isn't asked again:
         * revisions have no gaps. */
        if (!anybody(feed))
            return;
        feed->first_rev = rev;
    }
    CHECK(feed->builder.n == 0 || rev == feed->last_rev + 1);
    feed->last_rev = rev;
    for (size_t i = 0; i < n; i++)
        feed_builder_add(&feed->builder, rev, &changes[i]);
    if (feed->builder.bytes.len >= BATCH_BYTES)
        feed_flush(feed);
}

/* A subscriber that is slow reads what it has missed from the store; memory is
 * bounded. It looks whether it has missed something behind each batch. If none is
 * left by now, it may have looked too early, and nobody would tell it. */
static bool leave_out(struct feed_subscriber *subscriber)
{
    if (atomic_load(&subscriber->pending_bytes) <= subscriber->pending_max)
        return false;
    atomic_store(&subscriber->missed, true);
    return atomic_load(&subscriber->pending_bytes) > 0;
}

void feed_flush(struct feed *feed)
{
    struct feed_batch *batch;

    if (feed->builder.n == 0)
        return;
    batch =
        feed_builder_finish(&feed->builder, feed->first_rev, feed->last_rev);
    for (struct feed_subscriber *s = atomic_load(&feed->subscribers); s != NULL;
         s = s->next) {
        if (!atomic_load(&s->wanted) || leave_out(s))
            continue;
        atomic_fetch_add(&s->pending_bytes, batch->bytes->len);
        s->notify(s, feed_batch_ref(batch));
    }
    feed_batch_unref(batch);
}

/* Sends an empty batch: whatever a subscriber has seen, there is a gap before it. */
static void announce_gap(struct feed *feed, int64_t rev,
                         const struct mvcc_span *span)
{
    struct feed_batch *batch;

    CHECK(feed->builder.n == 0);
    if (feed->stopped || !anybody(feed))
        return;
    if (span != NULL) {
        buf_append(&feed->builder.bytes, span->first.data, span->first.len);
        buf_append(&feed->builder.bytes, span->last.data, span->last.len);
    }
    batch = feed_builder_finish(&feed->builder, rev + 1, rev);
    if (span != NULL)
        batch->skipped = (struct mvcc_span){
            bytes_of(batch->bytes->data, span->first.len),
            bytes_of(batch->bytes->data + span->first.len, span->last.len)};
    for (struct feed_subscriber *s = atomic_load(&feed->subscribers); s != NULL;
         s = s->next) {
        if (!atomic_load(&s->wanted))
            continue;
        atomic_fetch_add(&s->pending_bytes, batch->bytes->len);
        s->notify(s, feed_batch_ref(batch));
    }
    feed_batch_unref(batch);
}

void feed_skip(struct feed *feed, int64_t rev, struct mvcc_span span)
{
    feed_flush(feed);
    announce_gap(feed, rev, &span);
}

void feed_jump(struct feed *feed, int64_t rev)
{
    announce_gap(feed, rev, NULL);
}

void feed_done(struct feed_subscriber *subscriber, struct feed_batch *batch)
{
    atomic_fetch_sub(&subscriber->pending_bytes, batch->bytes->len);
    feed_batch_unref(batch);
}
