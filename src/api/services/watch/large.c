/* Delivers a large revision (large.h) to the shard's watchers that have reached
 * it, unless their stream is over its send budget. One pass computes the sizes
 * of their responses, and then the responses are queued. */
#include "large.h"

#include <stdlib.h>

/* A measuring step ends once its events have matched this many watchers in
 * total. */
#define STEP_MATCHES 65536

/* A watcher that has events in the revision. watcher->first is its index in
 * `targets`. */
struct large_target {
    struct watcher *watcher; /* NULL: canceled */
    struct large_response *first;
    struct large_response *last;
};

struct watch_large {
    struct watch_shard *shard;
    int64_t rev;
    bool has_prev; /* revision `rev` - 1 is not pruned */
    bool measured;
    uint32_t next_sub;
    struct large_target *targets;
    size_t n;
    size_t cap;
    size_t sent;
};

void watch_large_begin(struct watch_shard *shard, int64_t rev)
{
    struct watch_large *large = mem_zalloc(sizeof(*large));

    large->shard = shard;
    large->rev = rev;
    large->has_prev = mvcc_pruned(node_mvcc(shard->node)) < rev;
    shard->large = large;
    LIST_FOR_EACH (at, &shard->behind) {
        struct watch_stream *s = stream_of_behind(at);

        if (!watch_may_send(s))
            continue;
        LIST_FOR_EACH (link, &s->behind) {
            struct watcher *w = watcher_of_waiting(link);

            w->in_round = w->next_rev == rev && rev >= w->compacted &&
                          !watch_is_forbidden(w);
        }
    }
}

void watch_large_forget(struct watcher *watcher)
{
    if (watcher->first != WATCH_NO_DELIVERY)
        watcher->stream->shard->large->targets[watcher->first].watcher = NULL;
}

static void release_responses(struct large_target *target)
{
    while (target->first != NULL) {
        struct large_response *response = target->first;

        target->first = response->next;
        response->source.release(&response->source);
    }
}

/* Ends the delivery. The watchers that still take part in it continue at
 * `next_rev`. */
static void end_large(struct watch_large *large, int64_t next_rev)
{
    struct watch_shard *shard = large->shard;

    LIST_FOR_EACH (at, &shard->behind) {
        LIST_FOR_EACH (link, &stream_of_behind(at)->behind) {
            struct watcher *w = watcher_of_waiting(link);

            if (w->in_round)
                w->next_rev = next_rev;
            w->in_round = false;
            w->first = WATCH_NO_DELIVERY;
        }
    }
    for (size_t i = large->sent; i < large->n; i++)
        release_responses(&large->targets[i]);
    free(large->targets);
    free(large);
    shard->large = NULL;
}

void watch_large_drop(struct watch_shard *shard)
{
    if (shard->large != NULL)
        end_large(shard->large, shard->large->rev);
}

/* ---- measuring ---- */

struct large_match {
    struct watch_large *large;
    const struct feed_batch *batch;
    const struct feed_event *event;
    uint32_t sub;
    size_t size_with_prev; /* 0: not measured yet */
    size_t matches;
};

static bool gets_prev(const struct watch_large *large,
                      const struct watcher *watcher)
{
    return large->has_prev && watcher_wants_prev(watcher, large->rev);
}

static struct large_target *target_of(struct watch_large *large,
                                      struct watcher *watcher)
{
    if (watcher->first != WATCH_NO_DELIVERY)
        return &large->targets[watcher->first];
    large->targets = mem_grow(large->targets, &large->cap, large->n + 1,
                              sizeof(*large->targets));
    watcher->first = (uint32_t)large->n++;
    large->targets[watcher->first] = (struct large_target){.watcher = watcher};
    return &large->targets[watcher->first];
}

/* Returns the response or fragment for the watcher's next event, which has
 * `size` bytes. */
static struct large_response *response_for(struct watch_large *large,
                                           struct watcher *watcher, size_t size)
{
    struct large_target *target = target_of(large, watcher);
    struct large_response *last = target->last;

    if (last != NULL && (!watcher->fragment ||
                         last->source.left + size <= large->shard->max_message))
        return last;
    target->last =
        large_response_new(watcher, large->rev, gets_prev(large, watcher));
    if (last != NULL)
        last->next = target->last;
    else
        target->first = target->last;
    return target->last;
}

static void match_large(void *arg, struct range_link *link)
{
    struct large_match *match = arg;
    struct watch_large *large = match->large;
    struct watcher *watcher = container_of(link, struct watcher, link);
    size_t size = match->event->len;

    match->matches++;
    if (!watcher->in_round ||
        (match->event->tombstone ? watcher->no_delete : watcher->no_put))
        return;
    if (gets_prev(large, watcher)) {
        if (match->size_with_prev == 0)
            match->size_with_prev =
                watch_size_with_prev(large->shard, match->batch, match->event);
        size = match->size_with_prev;
    }
    large_response_add(response_for(large, watcher, size), match->sub, size);
}

static int measure_chunk(struct watch_large *large)
{
    struct watch_shard *shard = large->shard;
    struct large_chunk chunk = {.rev = large->rev,
                                .from_sub = large->next_sub,
                                .max = LARGE_CHUNK_EVENTS};
    struct large_match match = {.large = large};
    int err = large_chunk_read(shard, &chunk);

    if (err < 0)
        return err;
    match.batch = chunk.batch;
    for (size_t i = 0; i < chunk.batch->n && match.matches < STEP_MATCHES;
         i++) {
        match.event = &chunk.batch->events[i];
        match.sub = chunk.subs[i];
        match.size_with_prev = 0;
        range_index_match(shard->index,
                          feed_event_key(chunk.batch, match.event), match_large,
                          &match);
        large->next_sub = match.sub + 1;
    }
    large->measured = chunk.batch->n == 0;
    feed_batch_unref(chunk.batch);
    /* The previous values were pruned meanwhile, so the measurement must
     * restart. */
    if (large->has_prev && mvcc_pruned(node_mvcc(shard->node)) >= large->rev)
        return ERR_COMPACTED;
    return 0;
}

/* ---- sending ---- */

static void send_to_target(struct large_target *target)
{
    struct watcher *watcher = target->watcher;

    while (watcher != NULL && target->first != NULL) {
        struct large_response *response = target->first;
        struct watch_response head = {.id = watcher->id,
                                      .revision = response->rev,
                                      .fragment = response->next != NULL};

        target->first = response->next;
        metric_add(watcher->stream->shard->metrics.events,
                   (double)response->events);
        watcher->quiet = false;
        watch_response_with(watcher, &head, &response->source);
    }
    release_responses(target);
}

void watch_large_step(struct watch_shard *shard)
{
    struct watch_large *large = shard->large;

    if (list_is_empty(&shard->behind)) {
        watch_large_drop(shard);
        return;
    }
    if (!large->measured) {
        int64_t rev = large->rev;
        int err = measure_chunk(large);

        if (err < 0) {
            watch_large_drop(shard);
            watch_read_failed(shard, rev, err);
        }
        return;
    }
    for (size_t i = 0; i < WATCH_CATCH_UP_MAX && large->sent < large->n; i++)
        send_to_target(&large->targets[large->sent++]);
    if (large->sent == large->n)
        end_large(large, large->rev + 1);
}
