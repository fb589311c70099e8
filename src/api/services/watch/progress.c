/* Sends progress notifications for idle watchers, on request or
 * periodically. */
#include "internal.h"

#include "chorad/base/clock.h"

/* Returns whether the stream has watchers, all of them are live, and none has a
 * start revision after `seen`. It takes amortized constant time, which matters
 * for a stream with a million watchers. */
static bool all_synced(struct watch_stream *stream)
{
    int64_t seen = stream->shard->changes->seen;

    LIST_FOR_EACH (link, &stream->unsynced) {
        const struct watcher *w = watcher_of_waiting(link);

        if (w->state != WATCHER_LIVE || w->start_rev > seen)
            return false;
        list_detach(link);
    }
    return list_is_empty(&stream->behind) && stream->watchers.n > 0;
}

void watch_respond_progress(struct watch_stream *stream)
{
    struct watch_response response = {.id = -1,
                                      .revision = stream->shard->changes->seen};

    /* As in etcd, a request gets no response if a watcher lags. While `in_gap`
     * is set, however, watchers lag because of a revision that the feed skipped
     * or that has many previous values. etcd would respond in these cases, so
     * the request stays pending. It also stays pending until the shard has seen
     * its revision, and while a watcher is forbidden or refused, because the
     * response speaks for all watchers of the stream. */
    if (stream->shard->changes->seen < stream->progress_rev || stream->in_gap ||
        stream->refusals != NULL || !access_guard_permits(&stream->guard))
        return;
    stream->progress_rev = 0;
    list_detach(&stream->progress_link);
    if (all_synced(stream))
        watch_response(stream, &response);
}

void watch_request_progress(struct watch_stream *stream)
{
    struct watch_shard *shard = stream->shard;

    stream->progress_rev = mvcc_revision(node_mvcc(shard->node));
    list_detach(&stream->progress_link);
    list_add_first(&shard->awaiting_progress, &stream->progress_link);
    watch_respond_progress(stream);
}

/* Notifies the idle watchers of one hash bucket. A watcher that was sent events
 * since its bucket was last visited needs no notification. */
static void notify_bucket(struct watch_stream *stream, size_t bucket)
{
    int64_t seen = stream->shard->changes->seen;

    for (struct map_node *node = stream->watchers.buckets[bucket]; node != NULL;
         node = node->next) {
        struct watcher *w = watcher_of_node(node);
        struct watch_response response = {.id = w->id, .revision = seen};
        if (!w->progress)
            continue;
        if (w->quiet && w->state == WATCHER_LIVE && seen >= w->start_rev &&
            !watch_is_forbidden(w))
            watch_response(stream, &response);
        w->quiet = true;
    }
}

/* Starts or continues a pass over the stream's watchers. Visits at most `max`
 * hash buckets, and returns how many it visited. A stream that is over its send
 * budget continues at a later tick. If the table grows meanwhile, some watchers
 * are notified twice, which is harmless. */
static size_t notify_progress(struct watch_stream *stream, uint64_t now_ns,
                              size_t max)
{
    size_t n = 0;

    for (; n < max && watch_may_send(stream); n++) {
        if (stream->progress_at == 0) {
            if (now_ns < stream->progress_due_ns)
                break;
            stream->progress_due_ns =
                now_ns + stream->shard->progress_interval_ns;
        }
        notify_bucket(stream, stream->progress_at);
        stream->progress_at =
            (stream->progress_at + 1) % stream->watchers.n_buckets;
    }
    return n;
}

static void run_progress_tick(struct loop_task *task)
{
    struct watch_shard *shard = container_of(task, struct watch_shard, tick);
    uint64_t now_ns = clock_mono_ns();
    size_t left = service_limits()->round_watchers;

    atomic_store(&shard->ticking, false);
    LIST_FOR_EACH (link, &shard->streams) {
        struct watch_stream *s = container_of(link, struct watch_stream, link);

        if (s->progress_count > 0 &&
            (s->progress_at > 0 || now_ns >= s->progress_due_ns))
            left -= notify_progress(s, now_ns, left);
        if (left == 0) {
            watch_tick(shard);
            return;
        }
    }
}

void watch_tick(struct watch_shard *shard)
{
    if (atomic_load(&shard->progress_watchers) == 0 ||
        atomic_exchange(&shard->ticking, true))
        return;
    shard->tick.run = run_progress_tick;
    rpc_post(shard->rpc, &shard->tick);
}
