/* Implements the loop's side of watches. Each change is encoded at most once,
 * and subscribers share the batch that contains it by reference. */
#include "chorad/feed.h"

#include "chorad/base/check.h"
#include "chorad/base/pb.h"
#include <stdlib.h>
#include <string.h>

/* The open batch is sent as soon as it reaches this size. */
#define BATCH_BYTES ((size_t)1 << 20)

struct feed {
    _Atomic(struct feed_subscriber *) subscribers; /* this list only grows */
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
    /* The subscribers are about to be freed, so changes applied from now on are
     * not delivered. */
    feed->stopped = true;
    feed->builder.n = 0;
    feed->builder.bytes.len = 0;
}

/* Reads `wanted` after the revision has been published. The compare-exchange
 * changes nothing, but it is ordered with the exchange by which the subscriber
 * sets `wanted`. So either this function sees the flag, or the subscriber sees
 * the revision. */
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
        /* Encode nothing if no subscriber wants changes. This is checked only
         * when a batch is opened, because a batch must not skip revisions. */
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

/* Returns whether to withhold the batch from a slow subscriber, to bound
 * memory. The subscriber then reads the missed revisions from the store. It
 * checks `missed` only after each batch. If no batch is pending any more, it
 * may have checked before the flag was set, so this batch must be sent. */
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

/* Sends an empty batch whose first revision is rev + 1, so that subscribers
 * detect a gap up to `rev`. */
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
