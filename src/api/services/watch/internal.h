/* Defines the state of the Watch service on one shard.
 *
 * A shard has seen all changes up to `seen` (changes.h). A watcher is
 *
 *   live      events after `seen` reach it by the batches;
 *   behind    lagging, and must read the store from next_rev: it starts in the
 *             past, or its stream was too slow;
 *   held      lagging, and waits for a withdrawn permission to return (withdraw.c);
 *   dead      its next revision is no longer available; the id stays reserved until the
 *             client cancels.
 *
 *      create --> behind <--- stream over its budget --- live
 *         \          \------- caught up with `seen` -----^ ^
 *          \---------------------------------------------/ |
 *                    start revision not seen yet, or none -'
 */
#ifndef CHORAD_SERVICES_WATCH_INTERNAL_H
#define CHORAD_SERVICES_WATCH_INTERNAL_H

#include "services/access_guard.h"
#include "services/changes.h"
#include "services/range_index.h"
#include "services/watch.h"

#include "chorad/base/clock.h"
#include "chorad/base/list.h"
#include "chorad/base/map.h"
#include "chorad/base/metrics.h"
#include "chorad/grpc.h"
#include "rpc.pb-c.h"

/* As service_limits.stream_bytes, but for all streams of a connection together. */
#define WATCH_BACKLOG_BYTES ((size_t)4 << 20)
/* Watchers that catch up in one scan of the store. */
#define WATCH_CATCH_UP_MAX 512

/* Buckets of an ended stream's watchers that are freed at a time. */
#define WATCH_END_MAX 1024

#define WATCH_NO_DELIVERY UINT32_MAX

enum watcher_state { WATCHER_LIVE, WATCHER_BEHIND, WATCHER_HELD, WATCHER_DEAD };

struct watcher {
    struct range_link link;
    struct watch_stream *stream;
    struct map_node by_id;
    /* In the stream's `behind`, `held` or `unsynced`, or detached. */
    struct list waiting;
    int64_t id;
    int64_t start_rev; /* as asked for; 0: from now on */
    int64_t next_rev;  /* nothing older is sent */
    /* The compacted revision at its creation. It never gets older records, although a
     * pin may keep them. */
    int64_t compacted;
    uint32_t first; /* first delivery in the round, or WATCH_NO_DELIVERY */
    uint32_t last;
    uint8_t state; /* enum watcher_state */
    bool in_round; /* catches up in this scan */
    bool no_put;
    bool no_delete;
    bool prev_kv;
    bool fragment;
    bool progress;
    bool quiet;         /* nothing sent since the last progress tick */
    bool was_forbidden; /* at the guard's last check; see watch_is_forbidden */
};

struct watch_stream {
    struct rpc_call *call;
    struct watch_shard *shard;
    struct access_guard guard;
    struct list link;   /* in the shard's `streams` */
    struct list behind; /* newest first */
    struct list held;
    struct watch_refusals *refusals; /* see proxy.c; NULL: none */
    /* Its turn to lead scans (schedule.c): the revisions that are left of it, and the
     * oldest at which its next scan may begin. */
    int64_t turn_revs;
    int64_t turn_from;
    bool was_full; /* since its longest-waiting watcher was last served */
    struct watch_pin *pin;
    /* Other watchers that may hold back a progress response: dead ones, and those that
     * were created with a future start revision. */
    struct list unsynced;
    struct list behind_link; /* in the shard's `behind`, while a watcher lags */
    struct map watchers;     /* by id */
    int64_t next_id;
    int64_t progress_rev;      /* a progress request waits for it; 0: none */
    struct list progress_link; /* in `awaiting_progress`, while one waits */
    uint64_t progress_due_ns;
    size_t
        progress_at; /* the next bucket to get notifications; 0 between rounds */
    unsigned progress_count;
    bool paused; /* no requests are read */
    bool in_gap; /* watchers are behind because the feed skipped revisions */
    /* For freeing the watchers after the call has finished. */
    struct loop_task end;
    size_t emptied; /* buckets freed so far */
};

/* One event for one watcher. */
struct watch_delivery {
    uint32_t event;
    uint32_t next; /* of the same watcher */
};

/* The deliveries that result from one batch or one scan of the store. */
struct watch_round {
    const struct feed_batch *batch;
    struct shared **with_prev; /* per event, made on demand */
    size_t prev_bytes;         /* of those */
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

/* The changes of the ranges that watchers have lagged on (change_list.c). */
struct change_lists {
    struct map by_range;
    struct list by_use; /* most recent first */
    size_t bytes;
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
    struct list streams;
    /* The streams with a pending progress request. A batch visits only these, so that
     * the cost of a write does not grow with the number of idle streams. */
    struct list awaiting_progress;
    struct list
        behind; /* streams with lagging watchers; the last has the turn */
    struct change_lists lists;
    struct watch_round round;
    struct watch_large *large; /* see large.h; NULL: none is being delivered */
    struct loop_task catch_up;
    bool catching_up;
    /* The last scan was for the watchers within service_limits.near_revs. */
    bool was_near;
    struct loop_task tick;
    atomic_bool ticking;
    atomic_uint progress_watchers;
    uint64_t progress_interval_ns;
    size_t max_message;
    uint64_t seed; /* of its hash tables */
    struct prng prng;
};

static inline struct watcher *watcher_of_node(const struct map_node *node)
{
    return container_of(node, struct watcher, by_id);
}

static inline struct watcher *watcher_of_waiting(const struct list *link)
{
    return container_of(link, struct watcher, waiting);
}

static inline struct watch_stream *stream_of_behind(const struct list *link)
{
    return container_of(link, struct watch_stream, behind_link);
}

static inline bool watcher_wants_prev(const struct watcher *watcher,
                                      int64_t rev)
{
    return watcher->prev_kv && rev > watcher->compacted;
}

/* ---- a shard's part (shard.c) ---- */

/* Returns the Watch state of the call's shard, and creates it on first use. Shard
 * thread only. */
struct watch_shard *watch_shard_of(const struct rpc_call *call);

/* ---- watchers (watch.c) ---- */

/* Returns the next unused id. The client may have chosen some ids itself. */
int64_t watch_take_id(struct watch_stream *stream);
/* Does not notify the client. */
void watch_free_watcher(struct watcher *watcher);

/* ---- withdrawn access (withdraw.c) ---- */

void watch_open_guard(struct watch_stream *stream);

/* ---- streams of etcd's gRPC proxy (proxy.c) ---- */

/* Return whether the proxy may have sent the call's headers, or the request. A stream is the
 * proxy's, and has guard.is_shared set, while both have always been true. */
bool watch_proxy_matches_call(const struct rpc_call *call);
bool watch_proxy_matches_request(const Etcdserverpb__WatchCreateRequest *req);
/* Responds to a create request whose permission check has failed with `err`. */
void watch_proxy_refuse(struct watch_stream *stream, int64_t start_rev,
                        int err);
/* Forgets the refused watcher with this id. Returns false if there is none. */
bool watch_proxy_forget(struct watch_stream *stream, int64_t id);
/* Cancels and frees all watchers, so that the proxy's clients watch again. */
void watch_proxy_cancel_all(struct watch_stream *stream);
/* Forgets all refused watchers. */
void watch_proxy_close(struct watch_stream *stream);

/* ---- responses (send.c) ---- */

/* Returns whether the stream has too much unsent data to accept new events. */
bool watch_over_budget(const struct watch_stream *stream);
/* Returns whether the stream accepts events: it is within its budget, and its caller is not
 * lost (access_guard.h). Each watcher must also pass watch_is_forbidden. */
bool watch_may_send(struct watch_stream *stream);
/* Returns whether nothing may be sent to the watcher. */
bool watch_is_forbidden(const struct watcher *watcher);

struct watch_response {
    int64_t id;
    int64_t revision; /* of the header */
    int64_t compact_rev;
    bool created;
    bool canceled;
    bool fragment;
    const char *cancel_reason;
};
/* Sends a response without events. */
void watch_response(struct watch_stream *stream,
                    const struct watch_response *response);
/* Sends a response whose events come from `source`, and takes ownership of that. */
void watch_response_with(const struct watcher *watcher,
                         const struct watch_response *response,
                         struct http2_source *source);

/* Appends the event with the key's previous value, unless that is compacted. After an
 * error, the appended bytes must not be sent. */
int watch_put_with_prev(struct watch_shard *shard,
                        const struct feed_batch *batch,
                        const struct feed_event *event, struct buf *out);
/* Returns how many bytes watch_put_with_prev appends. Reads only the index. */
size_t watch_size_with_prev(struct watch_shard *shard,
                            const struct feed_batch *batch,
                            const struct feed_event *event);

/* Sends the watcher's deliveries of the round, in order. `revision` is for the
 * header; 0: the revision of each response's last event. Returns 0, or the revision at
 * which it has stopped because the round has read service_limits.prev_bytes, or because
 * a previous value is damaged. */
int64_t watch_send_deliveries(struct watcher *watcher,
                              struct watch_round *round, int64_t revision);

/* ---- rounds (deliver.c) ---- */

/* Adds a delivery of round->event to the watcher, if its filters accept the event. */
void watch_deliver(struct watch_round *round, struct watcher *watcher,
                   bool tombstone, int64_t rev);
/* Frees the round's cached events and clears its deliveries. */
void watch_round_end(struct watch_round *round);

/* Delivers the batch's events from revision `from` on to the live watchers that match. */
void watch_batch(struct changes_follower *follower, struct feed_batch *batch,
                 int64_t from);
/* Makes the live watchers that overlap `span` (NULL: all) catch up from the store, because
 * the feed has skipped the revisions from `from` on. */
void watch_gap(struct changes_follower *follower, int64_t from,
               const struct mvcc_span *span);

/* ---- progress (progress.c) ---- */

/* Handles a progress request. It stays pending if no response is possible yet. */
void watch_request_progress(struct watch_stream *stream);
/* Responds to the stream's progress request, if that is possible now. */
void watch_respond_progress(struct watch_stream *stream);
/* Sends the progress notifications that are due. Any thread. */
void watch_tick(struct watch_shard *shard);

/* ---- a stream's pin (pin.c) ---- */

struct watch_pin *watch_pin_new(struct mvcc *mvcc);
/* Frees the pin once its responses have ended. No watcher of the stream may lag. */
void watch_pin_close(struct watch_pin *pin);
/* Extends the pin to a watcher that has fallen behind. */
void watch_pin_watcher(const struct watcher *watcher);
/* Extends the pin to a held watcher, until watch_pin_end_held. */
void watch_pin_held(const struct watcher *watcher);
void watch_pin_end_held(struct watch_pin *pin);
/* Releases what no lagging watcher needs any more, at most ten times a second while
 * there are some. */
void watch_pin_advance(const struct watch_stream *stream);
/* A large response's share of the pin. */
struct watch_pin_share {
    struct watch_pin *pin;
    struct list link;
    int64_t rev;
};
/* Extends the pin to a large response for `rev`, until watch_pin_end_response. */
void watch_pin_response(struct watch_pin_share *share,
                        const struct watcher *watcher, int64_t rev);
void watch_pin_end_response(struct watch_pin_share *share);
void watch_pin_progress(struct watch_pin *pin);

/* ---- the order of lagging watchers (schedule.c) ---- */

/* The watchers that one scan serves. They have `in_round` set. */
struct watch_group {
    struct watcher *members[WATCH_CATCH_UP_MAX];
    size_t n;
    bool is_led;  /* by the first member */
    int64_t from; /* their oldest next revision; 0: there is no member */
};

/* Chooses the members of the next scan into a zeroed group. Cancels the watchers that it
 * meets whose next revision is gone. */
void watch_choose_group(struct watch_shard *shard, struct watch_group *group);
/* Records that the scan has covered the revisions before `next`. */
void watch_end_group(const struct watch_group *group, int64_t next);
/* Records that a scan has sent events to the watcher, which still lags. */
void watch_note_served(struct watcher *watcher);

/* ---- lagging watchers (catch_up.c) ---- */

/* Marks the watcher as lagging, to be served from the store from `next_rev`. */
void watch_fall_behind(struct watcher *watcher, int64_t next_rev);
/* Removes the watcher from the lagging list. Does not change its state. */
void watch_leave_behind(struct watcher *watcher);
/* Takes a forbidden watcher that lags out of the scans. */
void watch_hold(struct watcher *watcher);
/* Removes the watcher from the held list. Does not change its state. */
void watch_leave_held(struct watcher *watcher);
/* Makes a lagging watcher dead. The caller notifies the client. */
void watch_mark_dead(struct watcher *watcher);
/* Handles a failed read of the changes from `rev` on. Unless `err` is ERR_COMPACTED, it
 * ends the streams of the lagging watchers at `rev` with that error. */
void watch_read_failed(struct watch_shard *shard, int64_t rev, int err);
/* Posts watch_catch_up to the shard, if a watcher lags and it is not already posted. */
void watch_schedule(struct watch_shard *shard);
void watch_catch_up(struct loop_task *task);

#endif
