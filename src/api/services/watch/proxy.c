/* Ends the watchers of `etcd grpc-proxy` in the only way that its clients notice.
 *
 * The proxy (server/proxy/grpcproxy in etcd) checks each client's permission with a Range, and
 * then puts the watchers of all its clients on one stream. That stream has the token of the first
 * client, also after a reconnect, until its last watcher has ended. The proxy drops every refusal,
 * cancellation and stream error, except a cancellation with a compaction revision.
 *
 * So a watcher that the token does not allow is canceled as compacted. Its clients read the keys
 * and watch again. If the token's user has lost access, or the token is invalid, all watchers are
 * canceled together. The proxy then closes the stream, and opens the next with a token that it
 * has just checked. The member must not close the stream itself, because the proxy may then drop
 * the cancellations that it has not passed on yet. */
#include "internal.h"

#include "chorad/base/units.h"

#include <stdlib.h>

/* A refused watcher is reported as created, and canceled within this time. The pause throttles
 * clients that watch again at once, and lets the stream become empty between their attempts. */
#define REFUSAL_PAUSE_NS NS_PER_S
/* Bounds the memory that a caller without any permission can hold. */
#define REFUSALS_MAX 4096

/* The proxy adds new clients to a canceled watcher for as long as an old one remains, unless they
 * start at or before the header's revision. They would never get an event. The proxy adds 1. */
#define UNJOINABLE_REV (INT64_MAX - 1)

struct refusal {
    int64_t id;
    int64_t last_rev; /* the revision before its first */
    bool has_invalid_token;
};

struct watch_refusals {
    struct watch_stream *stream;
    struct shard_timer timer;
    struct refusal *items;
    size_t n;
    size_t cap;
};

/* The proxy replaces the interceptor with which etcd's Go client sends its version. */
bool watch_proxy_matches_call(const struct rpc_call *call)
{
    return call->is_grpc_go && !call_is_from_go_client(call);
}

/* The proxy asks for all that any of its clients may want, and filters by itself. */
bool watch_proxy_matches_request(const Etcdserverpb__WatchCreateRequest *req)
{
    return req->prev_kv && req->progress_notify && req->n_filters == 0 &&
           !req->fragment && req->watch_id == 0;
}

/* The watcher has all its events up to `last_rev`. A client that does not read the keys again, and
 * resumes at or just after the compaction revision, therefore misses nothing. */
static void cancel_as_compacted(struct watch_stream *stream, int64_t id,
                                int64_t last_rev)
{
    int64_t current = mvcc_revision(node_mvcc(stream->shard->node));
    struct watch_response response = {
        .id = id,
        .revision = UNJOINABLE_REV,
        .compact_rev = last_rev < current ? last_rev : current,
        .canceled = true};

    if (response.compact_rev < 1)
        response.compact_rev = 1;
    watch_response(stream, &response);
}

void watch_proxy_close(struct watch_stream *stream)
{
    struct watch_refusals *refusals = stream->refusals;

    if (refusals == NULL)
        return;
    shard_timer_clear(rpc_shard_thread(stream->call->shard), &refusals->timer);
    free(refusals->items);
    free(refusals);
    stream->refusals = NULL;
}

static void cancel_refused(struct watch_stream *stream)
{
    const struct watch_refusals *refusals = stream->refusals;

    for (size_t i = 0; refusals != NULL && i < refusals->n; i++)
        cancel_as_compacted(stream, refusals->items[i].id,
                            refusals->items[i].last_rev);
    watch_proxy_close(stream);
}

static int64_t last_sent_rev(const struct watcher *watcher)
{
    int64_t seen = watcher->stream->shard->changes->seen;

    return watcher->state == WATCHER_LIVE && watcher->next_rev <= seen
               ? seen
               : watcher->next_rev - 1;
}

void watch_proxy_cancel_all(struct watch_stream *stream)
{
    cancel_refused(stream);
    for (size_t i = 0; stream->watchers.n > 0; i++) {
        while (stream->watchers.buckets[i] != NULL) {
            struct watcher *watcher =
                watcher_of_node(stream->watchers.buckets[i]);

            if (watcher->state != WATCHER_DEAD)
                cancel_as_compacted(stream, watcher->id,
                                    last_sent_rev(watcher));
            watch_free_watcher(watcher);
        }
    }
}

/* A valid token keeps its other watchers. Otherwise users with different prefixes would take the
 * stream from each other forever. */
static void end_refusal_pause(struct shard_timer *timer)
{
    struct watch_refusals *refusals =
        container_of(timer, struct watch_refusals, timer);
    struct watch_stream *stream = refusals->stream;
    bool has_invalid_token = false;

    for (size_t i = 0; i < refusals->n; i++)
        has_invalid_token |= refusals->items[i].has_invalid_token;
    if (has_invalid_token && stream->guard.is_shared)
        watch_proxy_cancel_all(stream);
    else
        cancel_refused(stream);
}

static struct watch_refusals *refusals_of(struct watch_stream *stream)
{
    if (stream->refusals == NULL) {
        stream->refusals = mem_zalloc(sizeof(*stream->refusals));
        stream->refusals->stream = stream;
        shard_timer_init(&stream->refusals->timer, end_refusal_pause);
        shard_timer_set(rpc_shard_thread(stream->call->shard),
                        &stream->refusals->timer,
                        clock_mono_ns() + REFUSAL_PAUSE_NS);
    }
    return stream->refusals;
}

void watch_proxy_refuse(struct watch_stream *stream, int64_t start_rev, int err)
{
    struct watch_refusals *refusals = refusals_of(stream);
    struct watch_response response = {
        .id = watch_take_id(stream),
        .revision = mvcc_revision(node_mvcc(stream->shard->node)),
        .created = true};

    watch_response(stream, &response);
    refusals->items = mem_grow(refusals->items, &refusals->cap, refusals->n + 1,
                               sizeof(*refusals->items));
    refusals->items[refusals->n++] = (struct refusal){
        .id = response.id,
        .last_rev = start_rev > 0 ? start_rev - 1 : response.revision,
        .has_invalid_token = err != ERR_PERMISSION_DENIED};
    if (refusals->n == REFUSALS_MAX)
        end_refusal_pause(&refusals->timer);
}

/* The proxy cancels a refused watcher if another of the same range can serve its clients. */
bool watch_proxy_forget(struct watch_stream *stream, int64_t id)
{
    struct watch_refusals *refusals = stream->refusals;

    for (size_t i = 0; refusals != NULL && i < refusals->n; i++) {
        if (refusals->items[i].id == id) {
            refusals->items[i] = refusals->items[--refusals->n];
            return true;
        }
    }
    return false;
}
