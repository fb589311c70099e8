/* Defines the state of the Watch service on one shard.
 *
 * A shard has seen all changes up to `seen` (changes.h). A watcher is
 *
 *   live      events after `seen` reach it by the batches;
 *   behind    it has to read the store from next_rev on: it starts in the
 *             past, or its stream was too slow;
 *   dead      its past has been compacted away; the id stays taken until the
 *             client cancels.
 *
 *      create --> behind <--- stream over its budget --- live
 *         \          \------- caught up with `seen` -----^ ^
 *          \---------------------------------------------/ |
 *                    start revision not seen yet, or none -'
 */
#ifndef CHORAD_SERVICES_WATCH_INTERNAL_H
#define CHORAD_SERVICES_WATCH_INTERNAL_H

#include "services/changes.h"
#include "services/range_index.h"
#include "services/watch.h"

#include "chorad/base/clock.h"
#include "chorad/base/metrics.h"
#include "chorad/grpc.h"

/* A stream with that much unsent gets nothing new: its watchers fall behind
 * and read the store later. */
#define WATCH_BUDGET_BYTES ((size_t)1 << 20)
#define WATCH_BUDGET_MESSAGES ((size_t)4096)
/* The same where all streams of a connection have that much together. */
#define WATCH_BACKLOG_BYTES ((size_t)4 << 20)
/* Distinct revisions in one response of a watcher that catches up (source:
 * etcd's watchBatchMaxRevs). */
#define WATCH_CATCH_UP_REVS 1000
/* Bytes of changes that are read for it, all but the last revision: the shard's
 * other calls wait. */
#define WATCH_CATCH_UP_BYTES ((size_t)256 * 1024)
/* Who has read the store and watches from there on, or comes back after a short
 * while, is no further behind, and isn't kept waiting by who reads all of the
 * past. */
#define WATCH_NEAR_REVS 10000
/* Watchers that catch up in one scan of the store. */
#define WATCH_CATCH_UP_MAX 512
/* Watchers that are sent something in one turn of the shard. The others fall
 * behind, and catch up in turns of their own. */
#define WATCH_ROUND_MAX 8192
/* A change that so many others watch is matched with those who catch up one by
 * one. */
#define WATCH_CROWD ((size_t)8 * WATCH_CATCH_UP_MAX)

/* Buckets of an ended stream's watchers that are freed at a time. */
#define WATCH_END_MAX 1024

#define WATCH_NOBODY UINT32_MAX

enum watcher_state { WATCHER_LIVE, WATCHER_BEHIND, WATCHER_DEAD };

struct watcher {
    struct range_link link;
    struct watch_stream *stream;
    struct watcher *id_next;     /* of the stream's table */
    struct watcher *behind_next; /* of the stream's `behind` or `unsynced` */
    struct watcher **behind_prev;
    int64_t id;
    int64_t start_rev; /* as asked for; 0: from now on */
    int64_t next_rev;  /* nothing older is sent */
    uint32_t first;    /* its deliveries of the round, WATCH_NOBODY */
    uint32_t last;
    uint8_t state; /* enum watcher_state */
    bool in_round; /* catches up in this scan */
    bool no_put;
    bool no_delete;
    bool prev_kv;
    bool fragment;
    bool progress;
    bool quiet; /* nothing sent since the last progress tick */
};

struct watch_stream {
    struct rpc_call *call;
    struct watch_shard *shard;
    struct watch_stream *next;
    struct watch_stream **prev;
    struct watcher *behind;
    /* Other watchers that may hold back a progress response: dead ones, and those that
     * were created with a future start revision. */
    struct watcher *unsynced;
    struct watch_stream *behind_next; /* of those that have such watchers */
    struct watch_stream **behind_prev;
    struct watcher **ids; /* hash table by id */
    size_t n_buckets;
    size_t n_watchers;
    int64_t next_id;
    int64_t progress_rev; /* a progress request waits for it; 0: none */
    uint64_t progress_due_ns;
    size_t
        progress_at; /* the next bucket to get notifications; 0 between rounds */
    unsigned progress_count;
    bool paused; /* no requests are read */
    bool in_gap; /* watchers are behind because the feed skipped revisions */
    /* Once its call is done. */
    struct rpc_task end;
    size_t emptied; /* buckets */
};

/* One event for one watcher. */
struct watch_delivery {
    uint32_t event;
    uint32_t next; /* of the same watcher */
};

/* What one batch, or one scan of the store, brings to whom. */
struct watch_round {
    const struct feed_batch *batch;
    struct shared **with_prev; /* per event, made on demand */
    struct watch_delivery *deliveries;
    size_t n;
    size_t cap;
    struct watcher **touched;
    size_t n_touched;
    size_t cap_touched;
    uint32_t event; /* being matched */
};

struct watch_metrics {
    struct metric *watchers;
    struct metric *streams;
    struct metric *slow;
    struct metric *events;
};

struct watch_shard {
    struct watch_shard *next; /* of the services' list */
    struct node *node;
    struct watch_metrics metrics;
    struct rpc_shard *rpc;
    struct changes *changes;
    struct changes_follower follower; /* while there are streams */
    struct mvcc_reader *reader;       /* made with the first watcher */
    struct range_index *index;
    struct watch_stream *streams;
    struct watch_stream *behind;
    struct watch_round round;
    struct watch_large *large; /* see large.h; NULL: none is being delivered */
    struct rpc_task catch_up;
    bool catching_up;
    bool near_turn; /* the last scan was for those who are near, if any were */
    bool crowded;   /* see WATCH_CROWD; until nobody is behind */
    struct rpc_task tick;
    atomic_bool ticking;
    atomic_uint progress_watchers;
    uint64_t progress_interval_ns;
    size_t max_message;
    uint64_t seed; /* of the streams' tables */
    struct prng prng;
};

/* ---- a shard's part (shard.c) ---- */

/* The shard's, made with its first stream, on its thread. */
struct watch_shard *watch_shard_of(const struct rpc_call *call);

/* ---- responses (send.c) ---- */

/* The stream gets nothing new for now. */
bool watch_over_budget(const struct watch_stream *stream);

struct watch_response {
    int64_t id;
    int64_t revision; /* of the header */
    int64_t compact_rev;
    bool created;
    bool canceled;
    bool fragment;
    const char *cancel_reason;
};
void watch_response(struct watch_stream *stream,
                    const struct watch_response *response);
/* The same with the events that the source makes; takes the source over. */
void watch_response_with(const struct watcher *watcher,
                         const struct watch_response *response,
                         struct http2_source *source);

/* Appends the event with the key's previous value, if that can still be read. */
void watch_put_with_prev(struct watch_shard *shard,
                         const struct feed_batch *batch,
                         const struct feed_event *event, struct buf *out);
/* How many bytes that appends; reads only the index. */
size_t watch_size_with_prev(struct watch_shard *shard,
                            const struct feed_batch *batch,
                            const struct feed_event *event);

/* The watcher's deliveries of the round, in order. `revision`: of the header,
 * or 0 for that of the events. */
void watch_send_deliveries(struct watcher *watcher, struct watch_round *round,
                           int64_t revision);

/* ---- rounds (deliver.c) ---- */

/* Notes the event for the watcher if its filters let it through. */
void watch_deliver(struct watch_round *round, struct watcher *watcher,
                   bool tombstone, int64_t rev);
/* Frees what a round made on demand, forgets its deliveries. */
void watch_round_end(struct watch_round *round);

/* As a follower of the changes. */
void watch_batch(struct changes_follower *follower, struct feed_batch *batch,
                 int64_t from);
void watch_gap(struct changes_follower *follower, int64_t from,
               const struct mvcc_span *span);

/* ---- progress (progress.c) ---- */

/* Adds the watcher to one of its stream's lists, or removes it from the one it is in. */
void watch_link(struct watcher **list, struct watcher *watcher);
void watch_unlink(struct watcher *watcher);

/* Answers the stream's progress request, if that can be done now. */
void watch_respond_progress(struct watch_stream *stream);
/* Sends the progress notifications that are due. Any thread. */
void watch_tick(struct watch_shard *shard);

/* ---- the past (catch_up.c) ---- */

void watch_fall_behind(struct watcher *watcher, int64_t next_rev);
void watch_leave_behind(struct watcher *watcher);
/* Goes on catching up soon. */
void watch_schedule(struct watch_shard *shard);
void watch_catch_up(struct rpc_task *task);

#endif
