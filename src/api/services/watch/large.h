/* Delivers a large revision, one with many changes or long previous values, without
 * holding its events in memory.
 *
 * Its watchers fall behind, because the feed skips it or their round stops at it. When their
 * scan reaches it, the shard first measures it in steps (large.c): gRPC needs the length of a
 * message before its first byte. Each watcher then gets a response whose events are read
 * from the store as the client consumes them (large_response.c). */
#ifndef CHORAD_SERVICES_WATCH_LARGE_H
#define CHORAD_SERVICES_WATCH_LARGE_H

#include "internal.h"

#include "chorad/http2.h"

/* ---- large.c ---- */

/* Starts to measure `rev` for the watchers whose next revision it is, unless their
 * stream is over its send budget. They have `in_round` set until that ends, and the
 * shard runs no other scan. */
void watch_large_begin(struct watch_shard *shard, int64_t rev);
/* Does a bounded part of the work. A failed read abandons the delivery. */
void watch_large_step(struct watch_shard *shard);
/* Removes a watcher that is about to be freed from the delivery in progress. */
void watch_large_forget(struct watcher *watcher);
/* Abandons the delivery, if there is one. */
void watch_large_drop(struct watch_shard *shard);

/* ---- large_response.c ---- */

#define LARGE_CHUNK_EVENTS 1024

/* Consecutive changes of one revision. The caller sets the first three fields. */
struct large_chunk {
    int64_t rev;
    uint32_t from_sub;
    size_t
        max; /* at most LARGE_CHUNK_EVENTS; fewer are read if they are long */
    struct feed_builder builder;
    struct feed_batch
        *batch; /* the caller's; empty at the end of the revision */
    uint32_t subs[LARGE_CHUNK_EVENTS]; /* of the events */
};
int large_chunk_read(struct watch_shard *shard, struct large_chunk *chunk);

/* The events of one response, by their sub revisions. `source.left` is their size. */
struct large_response {
    struct http2_source source;
    struct large_response *next; /* fragment */
    struct watch_shard *shard;
    struct watch_pin_share share;
    int64_t rev;
    bool with_prev;
    size_t events;   /* that are left */
    struct buf runs; /* of struct large_run */
    size_t run_at;
    size_t skip; /* bytes of the next event that have been read */
};

struct large_response *large_response_new(const struct watcher *watcher,
                                          int64_t rev, bool with_prev);
void large_response_add(struct large_response *response, uint32_t sub,
                        size_t size);

#endif
