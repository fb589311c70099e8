/* Delivers the events of a batch to the shard's matching watchers, in rounds.
 *
 * A round first matches each event by key, and builds a list of deliveries for
 * each watcher. Then each watcher is sent its responses, or falls behind. */
#include "selective.h"

#include "chorad/base/clock.h"

#include <stdlib.h>

/* The arrays are kept for the next round if they hold at most this many
 * deliveries. */
#define KEPT_DELIVERIES 65536

void watch_deliver(struct watch_round *round, struct watcher *watcher,
                   bool tombstone, int64_t rev)
{
    uint32_t at;

    if (rev < watcher->next_rev ||
        (tombstone ? watcher->no_delete : watcher->no_put))
        return;
    round->deliveries = mem_grow(round->deliveries, &round->cap, round->n + 1,
                                 sizeof(*round->deliveries));
    at = (uint32_t)round->n++;
    round->deliveries[at] =
        (struct watch_delivery){round->event, WATCH_NO_DELIVERY};
    if (watcher->first != WATCH_NO_DELIVERY) {
        round->deliveries[watcher->last].next = at;
        watcher->last = at;
        return;
    }
    watcher->first = watcher->last = at;
    round->touched = mem_grow(round->touched, &round->cap_touched,
                              round->n_touched + 1, sizeof(struct watcher *));
    round->touched[round->n_touched++] = watcher;
}

void watch_round_end(struct watch_round *round)
{
    for (size_t i = 0; round->with_prev != NULL && i < round->batch->n; i++)
        shared_unref(round->with_prev[i]);
    free(round->with_prev);
    round->with_prev = NULL;
    round->prev_bytes = 0;
    round->batch = NULL;
    round->n = 0;
    round->n_touched = 0;
    /* Free oversized arrays, for example after a delete of many keys with many
     * watchers. */
    if (round->cap > KEPT_DELIVERIES) {
        free(round->deliveries);
        free(round->touched);
        *round = (struct watch_round){0};
    }
}

/* ---- batches from the main loop ---- */

struct match {
    struct watch_round *round;
    const struct feed_event *event;
};

static void match_live(void *arg, struct range_link *link)
{
    struct match *match = arg;
    struct watcher *watcher = container_of(link, struct watcher, link);

    if (watcher->state == WATCHER_LIVE)
        watch_deliver(match->round, watcher, match->event->tombstone,
                      match->event->rev);
}

/* Sends the round's events to the live watchers. A watcher whose stream is over
 * its budget falls behind instead, and reads the events from the store once the
 * stream has drained. Forbidden watchers, and those beyond the round_watchers
 * limit, also fall behind. */
static void send_live(struct watch_round *round)
{
    for (size_t i = 0; i < round->n_touched; i++) {
        struct watcher *watcher = round->touched[i];
        const struct watch_delivery *first = &round->deliveries[watcher->first];
        int64_t stopped_rev;

        if (i >= service_limits()->round_watchers ||
            !watch_may_send(watcher->stream) || watch_is_forbidden(watcher)) {
            watch_fall_behind(watcher, round->batch->events[first->event].rev);
            watcher->first = watcher->last = WATCH_NO_DELIVERY;
            continue;
        }
        stopped_rev = watch_send_deliveries(watcher, round, 0);
        if (stopped_rev != 0) {
            watch_fall_behind(watcher, stopped_rev);
            watcher->stream->in_gap = true;
        }
        /* Live events can keep the stream from ever draining, so its lagging
         * watchers cannot rely on stream_drained to schedule a scan. */
        if (!list_is_empty(&watcher->stream->behind))
            watch_schedule(watcher->stream->shard);
    }
}

static void respond_progress(struct watch_shard *shard)
{
    LIST_FOR_EACH (link, &shard->awaiting_progress)
        watch_respond_progress(
            container_of(link, struct watch_stream, progress_link));
}

/* Live watchers whose range may have changed in the skipped revisions catch up
 * from the store. The others stay live: if they lagged, a compaction could
 * cancel them although they have missed no event. */
void watch_gap(struct changes_follower *follower, int64_t from,
               const struct mvcc_span *span)
{
    struct watch_shard *shard =
        container_of(follower, struct watch_shard, follower);
    int64_t seen = shard->changes->seen;

    /* A snapshot may have replaced the store that the lists describe. */
    if (span == NULL)
        change_lists_clear(shard);
    LIST_FOR_EACH (link, &shard->streams) {
        struct watch_stream *s = container_of(link, struct watch_stream, link);

        for (struct map_node *node = map_each(&s->watchers, NULL); node != NULL;
             node = map_each(&s->watchers, node)) {
            struct watcher *w = watcher_of_node(node);

            if (w->state != WATCHER_LIVE || w->next_rev > seen ||
                (span != NULL &&
                 !range_link_overlaps(&w->link, span->first, span->last)))
                continue;
            watch_fall_behind(w, w->next_rev > from ? w->next_rev : from);
            s->in_gap = true;
        }
    }
    watch_schedule(shard);
    respond_progress(shard);
}

/* All events are matched before any is sent, so that each watcher receives the
 * events of a revision together. */
void watch_batch(struct changes_follower *follower, struct feed_batch *batch,
                 int64_t from)
{
    struct watch_shard *shard =
        container_of(follower, struct watch_shard, follower);
    struct watch_round *round = &shard->round;

    round->batch = batch;
    for (size_t i = 0; i < batch->n; i++) {
        const struct feed_event *event = &batch->events[i];
        struct match match = {round, event};
        if (event->rev < from)
            continue;
        round->event = (uint32_t)i;
        range_index_match(shard->index, feed_event_key(batch, event),
                          match_live, &match);
    }
    send_live(round);
    if (round->n_touched > service_limits()->round_watchers)
        watch_schedule(shard);
    watch_round_end(round);
    respond_progress(shard);
}
