/* Builds WatchResponses: each has its own small header around events that are
 * encoded once for all watchers. */
#include "internal.h"

#include "chorad/apply.h"
#include "chorad/base/pb.h"

#include <stdlib.h>
#include <string.h>

/* etcdserverpb.WatchResponse (proto/rpc_watch.proto). */
enum {
    WATCH_ID = 2,
    CREATED = 3,
    CANCELED = 4,
    COMPACT_REVISION = 5,
    CANCEL_REASON = 6,
    FRAGMENT = 7,
};

static void encode_response(struct watch_shard *shard, struct buf *out,
                            const struct watch_response *response)
{
    struct apply_header header = node_header(shard->node);
    struct bytes reason = {NULL, 0};
    uint8_t *at;

    if (response->cancel_reason != NULL)
        reason =
            bytes_of(response->cancel_reason, strlen(response->cancel_reason));
    header.revision = response->revision;
    apply_put_header(out, &header);
    at = buf_reserve(out, 64 + reason.len);
    at = pb_put_u64(at, WATCH_ID, (uint64_t)response->id);
    at = pb_put_u64(at, CREATED, response->created);
    at = pb_put_u64(at, CANCELED, response->canceled);
    at = pb_put_u64(at, COMPACT_REVISION, (uint64_t)response->compact_rev);
    at = pb_put_bytes(at, CANCEL_REASON, reason);
    at = pb_put_u64(at, FRAGMENT, response->fragment);
    out->len = (size_t)(at - out->data);
}

void watch_response(struct watch_stream *stream,
                    const struct watch_response *response)
{
    struct buf *out = rpc_scratch(stream->call->shard);

    encode_response(stream->shard, out, response);
    rpc_send_copy(stream->call, bytes_of(out->data, out->len));
}

/* Counts the stream's next response under the watched key's prefix in the load
 * statistics (grpc_load.h). */
static void attribute_to_watcher(const struct watcher *watcher)
{
    struct bytes key;
    struct bytes end;

    range_link_bounds(&watcher->link, &key, &end);
    rpc_load_set_key(watcher->stream->call, key);
}

void watch_response_with(const struct watcher *watcher,
                         const struct watch_response *response,
                         struct http2_source *source)
{
    struct buf head = {0};

    encode_response(watcher->stream->shard, &head, response);
    attribute_to_watcher(watcher);
    rpc_send_source(watcher->stream->call, &head, source);
}

bool watch_over_budget(const struct watch_stream *stream)
{
    /* While the connection has more than WATCH_BACKLOG_BYTES unsent, a stream
     * is over budget as soon as call_is_full is true. call_is_full uses the
     * thresholds that trigger on_drained, so the stream is notified when it
     * drains. */
    return rpc_queued_bytes(stream->call) > service_limits()->stream_bytes ||
           rpc_queued_messages(stream->call) >
               service_limits()->stream_messages ||
           (call_is_full(stream->call) &&
            rpc_backlog(stream->call) > WATCH_BACKLOG_BYTES);
}

bool watch_may_send(struct watch_stream *stream)
{
    return access_guard_permits_parts(&stream->guard) &&
           !watch_over_budget(stream);
}

bool watch_is_forbidden(const struct watcher *watcher)
{
    return !access_guard_permits(&watcher->stream->guard) &&
           watcher->was_forbidden;
}

/* ---- events ---- */

/* Returns whether the event creates its key. Such an event has no previous
 * value, even if the same transaction deleted an older version of the key. */
static bool is_create(struct bytes event)
{
    struct mvcc_fields kv;

    return mvcc_decode(feed_event_record(event), &kv) == 0 &&
           kv.create_rev == kv.mod_rev;
}

/* Visits the key's previous record, if there is one. If a compaction has
 * removed that record despite the pin, the event is sent without a previous
 * value, as in etcd. */
static int visit_prev_record(struct watch_shard *shard, struct mvcc_range range,
                             struct bytes event, mvcc_visit_cb visit, void *arg)
{
    struct mvcc_range_result result;
    int err = 0;

    if (range.rev > 0 && !is_create(event))
        err = mvcc_range(shard->reader, &range, visit, arg, &result);
    return err < 0 && err != ERR_COMPACTED ? err : 0;
}

static struct mvcc_range prev_range(const struct feed_batch *batch,
                                    const struct feed_event *event,
                                    enum mvcc_want want)
{
    return (struct mvcc_range){.key = feed_event_key(batch, event),
                               .rev = event->rev - 1,
                               .want = want,
                               .pinned = true};
}

struct with_prev {
    struct bytes event;
    struct buf *out;
};

static int put_event_and_prev(void *arg, const struct mvcc_kv *kv)
{
    const struct with_prev *with = arg;

    feed_event_add_prev(with->out, with->event, kv->record);
    return 0;
}

int watch_put_with_prev(struct watch_shard *shard,
                        const struct feed_batch *batch,
                        const struct feed_event *event, struct buf *out)
{
    struct with_prev with = {feed_event_bytes(batch, event), out};
    size_t before = out->len;
    int err = visit_prev_record(shard, prev_range(batch, event, MVCC_RECORDS),
                                with.event, put_event_and_prev, &with);

    if (out->len == before)
        buf_append(out, with.event.data, with.event.len);
    return err;
}

static int note_record_len(void *len, const struct mvcc_kv *kv)
{
    *(size_t *)len = kv->record.len;
    return 0;
}

size_t watch_size_with_prev(struct watch_shard *shard,
                            const struct feed_batch *batch,
                            const struct feed_event *event)
{
    struct bytes bytes = feed_event_bytes(batch, event);
    size_t len = 0;

    (void)visit_prev_record(shard, prev_range(batch, event, MVCC_MEASURE),
                            bytes, note_record_len, &len);
    return feed_event_size_with_prev(bytes, len);
}

/* Encodes the event with its previous value, once for all watchers with
 * prev_kv. Returns false if the round has reached its prev_bytes limit, or if
 * the read fails. The watcher then stops before the event's revision, and a
 * catch-up scan tries again. If that fails at the scan's first revision, the
 * revision is delivered as a large one (large.h). */
static bool encode_with_prev(struct watch_shard *shard,
                             struct watch_round *round, uint32_t index)
{
    const struct feed_batch *batch = round->batch;
    struct buf out = {0};

    if (round->with_prev == NULL)
        round->with_prev = mem_zalloc(batch->n * sizeof(struct shared *));
    if (round->with_prev[index] != NULL)
        return true;
    if (round->prev_bytes >= service_limits()->prev_bytes)
        return false;
    if (watch_put_with_prev(shard, batch, &batch->events[index], &out) < 0) {
        buf_close(&out);
        return false;
    }
    round->with_prev[index] = shared_new(out.len);
    memcpy(round->with_prev[index]->data, out.data, out.len);
    round->prev_bytes += out.len;
    buf_close(&out);
    return true;
}

/* Reads the previous values for the watcher's deliveries. If encode_with_prev
 * fails, drops the deliveries from that event's revision on, and returns the
 * revision. Otherwise returns 0. */
static int64_t read_previous_values(struct watcher *watcher,
                                    struct watch_round *round)
{
    uint32_t *revision_start = &watcher->first;
    int64_t last_rev = 0;

    for (uint32_t *at = &watcher->first; *at != WATCH_NO_DELIVERY;
         at = &round->deliveries[*at].next) {
        uint32_t index = round->deliveries[*at].event;
        int64_t rev = round->batch->events[index].rev;

        if (rev != last_rev)
            revision_start = at;
        last_rev = rev;
        if (watcher_wants_prev(watcher, rev) &&
            !encode_with_prev(watcher->stream->shard, round, index)) {
            *revision_start = WATCH_NO_DELIVERY;
            return rev;
        }
    }
    return 0;
}

static struct rpc_piece piece_of(const struct watcher *watcher,
                                 const struct watch_round *round,
                                 uint32_t index)
{
    const struct feed_batch *batch = round->batch;
    const struct feed_event *event = &batch->events[index];
    struct shared *shared;

    if (!watcher_wants_prev(watcher, event->rev))
        return (struct rpc_piece){feed_event_bytes(batch, event), batch->bytes};
    shared = round->with_prev[index];
    return (struct rpc_piece){bytes_of(shared->data, shared->len), shared};
}

/* pieces[0] is left for the header. */
static void send_pieces(struct watcher *watcher, int64_t revision,
                        bool fragment, struct rpc_piece *pieces, size_t n)
{
    struct watch_stream *stream = watcher->stream;
    struct watch_response response = {
        .id = watcher->id, .revision = revision, .fragment = fragment};
    struct buf *out = rpc_scratch(stream->call->shard);

    encode_response(stream->shard, out, &response);
    pieces[0] = (struct rpc_piece){bytes_of(out->data, out->len), NULL};
    attribute_to_watcher(watcher);
    rpc_send(stream->call, pieces, n);
}

#define FEW_PIECES 64

/* Returns the last delivery of the response that begins at `at`. A response
 * normally covers one revision. It covers all remaining deliveries if the
 * stream still has an unsent response, or with `all`, which is set for a
 * watcher that catches up. */
static uint32_t response_end(const struct watcher *watcher,
                             const struct watch_round *round, uint32_t at,
                             bool all)
{
    const struct watch_delivery *d = round->deliveries;
    const struct feed_event *events = round->batch->events;
    int64_t rev = events[d[at].event].rev;
    bool busy = rpc_queued_messages(watcher->stream->call) > 0;

    while (d[at].next != WATCH_NO_DELIVERY &&
           (all || busy || events[d[d[at].next].event].rev == rev))
        at = d[at].next;
    return at;
}

/* Pieces that are adjacent in the same buffer can be merged into one. */
static bool is_adjacent(const struct rpc_piece *first,
                        const struct rpc_piece *second)
{
    return first->shared == second->shared &&
           first->bytes.data + first->bytes.len == second->bytes.data;
}

static void send_response(struct watcher *watcher, struct watch_round *round,
                          uint32_t from, uint32_t to, int64_t revision)
{
    size_t limit = watcher->stream->shard->max_message;
    struct rpc_piece few[FEW_PIECES];
    struct rpc_piece *pieces = few;
    size_t cap = FEW_PIECES;
    size_t bytes = 0;
    size_t n = 1;

    for (uint32_t at = from;; at = round->deliveries[at].next) {
        struct rpc_piece piece =
            piece_of(watcher, round, round->deliveries[at].event);
        if (watcher->fragment && n > 1 && bytes + piece.bytes.len > limit) {
            send_pieces(watcher, revision, true, pieces, n);
            n = 1;
            bytes = 0;
        }
        metric_inc(watcher->stream->shard->metrics.events);
        bytes += piece.bytes.len;
        if (n == cap) {
            struct rpc_piece *more = mem_alloc(cap * 2 * sizeof(*more));
            memcpy(more, pieces, n * sizeof(*more));
            if (pieces != few)
                free(pieces);
            pieces = more;
            cap *= 2;
        }
        if (n > 1 && is_adjacent(&pieces[n - 1], &piece))
            pieces[n - 1].bytes.len += piece.bytes.len;
        else
            pieces[n++] = piece;
        /* A message above RPC_MESSAGE_MAX ends the stream, so the remaining
         * events are not needed. */
        if (at == to || bytes > RPC_MESSAGE_MAX)
            break;
    }
    send_pieces(watcher, revision, false, pieces, n);
    if (pieces != few)
        free(pieces);
}

int64_t watch_send_deliveries(struct watcher *watcher,
                              struct watch_round *round, int64_t revision)
{
    int64_t stopped_rev =
        watcher->prev_kv ? read_previous_values(watcher, round) : 0;
    uint32_t at = watcher->first;

    while (at != WATCH_NO_DELIVERY) {
        uint32_t to = response_end(watcher, round, at, revision != 0);
        const struct feed_event *last =
            &round->batch->events[round->deliveries[to].event];
        send_response(watcher, round, at, to, revision ? revision : last->rev);
        at = round->deliveries[to].next;
    }
    watcher->first = WATCH_NO_DELIVERY;
    watcher->last = WATCH_NO_DELIVERY;
    watcher->quiet = false;
    return stopped_rev;
}
