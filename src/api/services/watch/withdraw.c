/* Holds the watchers whose permission is withdrawn, while the others of their stream continue.
 *
 * The stream's guard (access_guard.h) marks the forbidden watchers. It may do so in the middle of
 * a round or a scan, so it changes nothing else. A forbidden watcher falls behind at its next
 * event, and the scan that meets it holds it. If its permission returns, it catches up from the
 * store. Otherwise the guard ends the stream. */
#include "internal.h"

static struct watch_stream *stream_of_guard(struct access_guard *guard)
{
    return container_of(guard, struct watch_stream, guard);
}

static bool mark_forbidden(struct access_guard *guard,
                           const struct auth_who *who)
{
    const struct map *watchers = &stream_of_guard(guard)->watchers;
    bool may_read_all = true;

    for (struct map_node *node = map_each(watchers, NULL); node != NULL;
         node = map_each(watchers, node)) {
        struct watcher *watcher = watcher_of_node(node);
        struct bytes key;
        struct bytes end;

        range_link_bounds(&watcher->link, &key, &end);
        watcher->was_forbidden = watcher->state != WATCHER_DEAD &&
                                 !access_guard_may_read(guard, who, key, end);
        may_read_all = may_read_all && !watcher->was_forbidden;
    }
    return may_read_all;
}

static void resume_watching(struct access_guard *guard)
{
    struct watch_stream *stream = stream_of_guard(guard);

    LIST_FOR_EACH (link, &stream->held) {
        struct watcher *watcher = watcher_of_waiting(link);

        if (!watch_is_forbidden(watcher))
            watch_fall_behind(watcher, watcher->next_rev);
    }
    if (list_is_empty(&stream->held))
        watch_pin_end_held(stream->pin);
    /* A progress request waits for the watchers that fell behind meanwhile. */
    stream->in_gap = !list_is_empty(&stream->behind);
    watch_pin_progress(stream->pin);
    watch_schedule(stream->shard);
    if (stream->progress_rev != 0)
        watch_respond_progress(stream);
}

/* etcd's Go client logs in again after `err`, and resumes the watchers that it may still read.
 * The proxy would resume with the same token, and pass no error on. */
static void end_watching(struct access_guard *guard, int err)
{
    struct watch_stream *stream = stream_of_guard(guard);

    if (!guard->is_shared) {
        rpc_finish(stream->call, err);
        return;
    }
    watch_proxy_cancel_all(stream);
    watch_open_guard(stream);
}

void watch_open_guard(struct watch_stream *stream)
{
    static const struct access_guard_kind guarded = {.may_read = mark_forbidden,
                                                     .resume = resume_watching,
                                                     .end = end_watching,
                                                     .has_parts = true};

    access_guard_open(&stream->guard, stream->call, &guarded);
    stream->guard.is_shared = watch_proxy_matches_call(stream->call);
}
