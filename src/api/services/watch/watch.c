/* Implements the Watch service: its streams, and their requests to create and
 * cancel watchers.
 *
 * A stream may have any number of watchers. The shard's range index finds them
 * by key, and the stream's own table finds them by id. */
#include "large.h"
#include "selective.h"
#include "services/access.h"
#include "services/refusals.h"

#include "chorad/base/clock.h"
#include "chorad/codec.h"

#include <stdlib.h>
#include <string.h>

/* ---- watchers by id ---- */

/* The hash has a random seed, because a client may choose ids in order to cause
 * collisions. */
static uint64_t watcher_hash(const struct watch_stream *stream, int64_t id)
{
    return map_hash(stream->shard->seed, bytes_of(&id, sizeof(id)));
}

static struct watcher *find_watcher(const struct watch_stream *stream,
                                    int64_t id)
{
    struct map_node *node =
        map_find(&stream->watchers, watcher_hash(stream, id));

    for (; node != NULL; node = map_next(node))
        if (watcher_of_node(node)->id == id)
            return watcher_of_node(node);
    return NULL;
}

static void insert_watcher(struct watch_stream *stream, struct watcher *watcher)
{
    map_add(&stream->watchers, &watcher->by_id,
            watcher_hash(stream, watcher->id));
    metric_add(stream->shard->metrics.watchers, 1);
}

void watch_free_watcher(struct watcher *watcher)
{
    struct watch_stream *stream = watcher->stream;

    if (watcher->in_round)
        watch_large_forget(watcher);
    if (watcher->state == WATCHER_BEHIND)
        watch_leave_behind(watcher);
    if (watcher->state == WATCHER_HELD)
        watch_leave_held(watcher);
    list_detach(&watcher->waiting);
    if (watcher->progress) {
        stream->progress_count--;
        atomic_fetch_sub(&stream->shard->progress_watchers, 1);
    }
    range_index_remove(stream->shard->index, &watcher->link);
    map_remove(&stream->watchers, &watcher->by_id);
    metric_add(stream->shard->metrics.watchers, -1);
    free(watcher);
}

/* ---- requests ---- */

int64_t watch_take_id(struct watch_stream *stream)
{
    while (find_watcher(stream, stream->next_id) != NULL)
        stream->next_id++;
    return stream->next_id++;
}

/* Returns the cancel reason for the error of a permission check. As in
 * etcd, the reason is the full text of a gRPC status. */
static const char *why_forbidden(int err)
{
    switch (err) {
    case ERR_AUTH_TOKEN:
        return "rpc error: code = Unauthenticated desc = etcdserver: invalid "
               "auth token";
    case ERR_AUTH_OLD_REVISION:
        return "rpc error: code = InvalidArgument desc = etcdserver: revision "
               "of auth store is old";
    case ERR_USER_EMPTY:
        return "rpc error: code = InvalidArgument desc = etcdserver: user name "
               "is empty";
    default:
        return "rpc error: code = PermissionDenied desc = etcdserver: "
               "permission denied";
    }
}

static const char *why_invalid(const struct watch_stream *stream,
                               const Etcdserverpb__WatchCreateRequest *req,
                               struct bytes key, struct bytes end)
{
    bool to_end = end.len == 1 && end.data[0] == 0;

    if (req->start_revision < 0)
        return err_text(ERR_COMPACTED);
    if (!to_end && end.len > 0 && bytes_cmp(key, end) >= 0)
        return "mvcc: watcher range is empty";
    if (req->watch_id != 0 && find_watcher(stream, req->watch_id) != NULL)
        return "mvcc: duplicate watch ID provided on the WatchStream";
    return NULL;
}

/* Returns whether the watcher may be created, and otherwise responds with the refusal. */
static bool admit_watcher(struct watch_stream *stream,
                          const Etcdserverpb__WatchCreateRequest *req,
                          struct bytes key, struct bytes end,
                          struct access *access)
{
    struct watch_response refusal = {
        .id = -1, .created = true, .canceled = true};
    int err = 0;

    if (!watch_proxy_matches_request(req))
        stream->guard.is_shared = false;
    access_guard_identify(&stream->guard);
    if (req->start_revision >= 0)
        err = access_range(stream->call, key, end, access);
    if (err < 0)
        call_audit_refused_watch(stream->call, key, end, err);
    if (err < 0)
        call_note_failure(stream->call, err_text(err));
    if (err < 0 && stream->guard.is_shared) {
        watch_proxy_refuse(stream, req->start_revision, err);
        return false;
    }
    refusal.cancel_reason =
        err < 0 ? why_forbidden(err) : why_invalid(stream, req, key, end);
    if (refusal.cancel_reason == NULL)
        return true;
    refusal.revision = mvcc_revision(node_mvcc(stream->shard->node));
    watch_response(stream, &refusal);
    return false;
}

static void set_filters(struct watcher *watcher,
                        const Etcdserverpb__WatchCreateRequest *req)
{
    for (size_t i = 0; i < req->n_filters; i++) {
        if (req->filters[i] ==
            ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT)
            watcher->no_put = true;
        if (req->filters[i] ==
            ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE)
            watcher->no_delete = true;
    }
}

static void start_progress(struct watch_stream *stream)
{
    struct watch_shard *shard = stream->shard;
    uint64_t interval_ns = shard->progress_interval_ns;

    atomic_fetch_add(&shard->progress_watchers, 1);
    if (stream->progress_count++ > 0)
        return;
    /* Add up to 10% of jitter, so that the streams are not all notified at
     * once. */
    stream->progress_due_ns = clock_mono_ns() + interval_ns +
                              prng_below(&shard->prng, interval_ns / 10 + 1);
}

/* A watch_id of 0 makes the server choose the id, so a client cannot request id
 * 0. */
static struct watcher *new_watcher(struct watch_stream *stream,
                                   const Etcdserverpb__WatchCreateRequest *req)
{
    struct watcher *watcher = mem_zalloc(sizeof(*watcher));

    watcher->stream = stream;
    list_init(&watcher->waiting);
    watcher->id = req->watch_id ? req->watch_id : watch_take_id(stream);
    watcher->start_rev = req->start_revision;
    watcher->compacted = mvcc_compacted(node_mvcc(stream->shard->node));
    watcher->first = watcher->last = WATCH_NO_DELIVERY;
    watcher->prev_kv = req->prev_kv;
    watcher->fragment = req->fragment;
    watcher->progress = req->progress_notify;
    watcher->quiet = true;
    set_filters(watcher, req);
    if (watcher->progress)
        start_progress(stream);
    return watcher;
}

/* Opens the shard's reader with the first watcher's access. Later watchers
 * share it, and each has its own permission check. */
static void open_reader(struct watch_shard *shard, const struct access *access)
{
    if (shard->reader == NULL && access_open_reader(access, &shard->reader) < 0)
        abort();
}

static void create_watcher(struct watch_stream *stream,
                           const Etcdserverpb__WatchCreateRequest *req)
{
    static const uint8_t zero[1] = {0};
    struct watch_shard *shard = stream->shard;
    struct bytes key = {req->key.data, req->key.len};
    struct bytes end = {req->range_end.data, req->range_end.len};
    int64_t current = mvcc_revision(node_mvcc(shard->node));
    struct watch_response response = {.revision = current, .created = true};
    struct watcher *watcher;
    struct access access;

    if (key.len == 0)
        key = bytes_of(zero, 1);
    rpc_load_set_key(stream->call, key);
    if (!admit_watcher(stream, req, key, end, &access))
        return;
    open_reader(shard, &access);
    watcher = new_watcher(stream, req);
    insert_watcher(stream, watcher);
    range_index_add(shard->index, key, end, &watcher->link);
    response.id = watcher->id;
    watch_response(stream, &response);
    /* Start the watcher after the response is queued, so that the client knows
     * the id before the first event. A watcher without a start revision starts
     * after the revision in the response's header, even if the shard has not
     * seen that revision yet. */
    if (watcher->start_rev == 0) {
        watcher->next_rev = current + 1;
    } else if (watcher->start_rev > shard->changes->seen) {
        watcher->next_rev = watcher->start_rev;
        list_add_first(&stream->unsynced, &watcher->waiting);
    } else {
        watch_fall_behind(watcher, watcher->start_rev);
        watch_schedule(shard);
    }
}

static void cancel_watcher(struct watch_stream *stream, int64_t id)
{
    struct watcher *watcher = find_watcher(stream, id);
    struct watch_response response = {
        .id = id,
        .revision = mvcc_revision(node_mvcc(stream->shard->node)),
        .canceled = true,
    };

    /* As in etcd, an unknown id gets no response. */
    if (watcher != NULL)
        watch_free_watcher(watcher);
    else if (!watch_proxy_forget(stream, id))
        return;
    watch_response(stream, &response);
}

/* Requests cause responses, so stop reading from a client that does not read
 * them. */
static void pause_when_full(struct watch_stream *stream)
{
    if (stream->paused || !watch_over_budget(stream))
        return;
    stream->paused = true;
    rpc_pause(stream->call);
}

static void on_message(struct rpc_call *call, struct bytes message)
{
    struct watch_stream *stream = call->state;
    struct arena arena = {0};
    Etcdserverpb__WatchRequest *req =
        (Etcdserverpb__WatchRequest *)(void *)codec_unpack(
            &etcdserverpb__watch_request__descriptor, &arena, message);

    if (req == NULL) {
        rpc_finish(call, ERR_MALFORMED);
        arena_close(&arena);
        return;
    }
    switch (req->request_union_case) {
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST:
        create_watcher(stream, req->create_request);
        break;
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST:
        cancel_watcher(stream, req->cancel_request->watch_id);
        break;
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST:
        watch_request_progress(stream);
        break;
    default:
        break; /* requests of newer clients are ignored, as etcd does */
    }
    pause_when_full(stream);
    arena_close(&arena);
}

/* ---- the stream ---- */

static void open_stream(struct rpc_call *call)
{
    struct watch_shard *shard = watch_shard_of(call);
    struct watch_stream *stream = mem_zalloc(sizeof(*stream));

    if (list_is_empty(&shard->streams))
        changes_follow(shard->changes, &shard->follower);
    stream->call = call;
    stream->shard = shard;
    stream->pin = watch_pin_new(node_mvcc(shard->node));
    list_init(&stream->behind);
    list_init(&stream->held);
    list_init(&stream->unsynced);
    list_init(&stream->progress_link);
    list_add_first(&shard->streams, &stream->link);
    call->state = stream;
    watch_open_guard(stream);
    metric_add(shard->metrics.streams, 1);
    call_end_if_leader_lost(call);
}

size_t watch_count_watchers(const struct rpc_call *call)
{
    const struct watch_stream *stream = call->state;

    return stream->watchers.n;
}

struct bytes watch_user(const struct rpc_call *call)
{
    const struct watch_stream *stream = call->state;

    return stream->guard.holder.name;
}

/* Schedules a scan for the watchers that fell behind while the stream was full,
 * and resumes reading requests. */
static void stream_drained(struct rpc_call *call)
{
    struct watch_stream *stream = call->state;

    stream->was_full = !list_is_empty(&stream->behind);
    watch_pin_progress(stream->pin);
    watch_schedule(stream->shard);
    if (!stream->paused)
        return;
    stream->paused = false;
    rpc_resume(call);
}

/* A stream that requires a leader ends at NODE_OUTAGE_LEADER_LOST. Any other
 * stream ends at NODE_OUTAGE_LONG, with the same error as at shutdown, but only
 * for the Go client, which is known to resume it. For other clients it stays
 * open, as on etcd. */
static void redirect_stream(struct rpc_call *call)
{
    if (call->has_leader)
        call_end_if_leader_lost(call);
    else if (call_is_from_go_client(call) &&
             node_health(services_of(call)->node).ends_watches)
        rpc_finish(call, ERR_STOPPED);
}

static void free_stream(struct watch_stream *stream)
{
    struct watch_shard *shard = stream->shard;

    list_remove(&stream->link);
    list_detach(&stream->progress_link);
    if (list_is_empty(&shard->streams)) {
        changes_unfollow(shard->changes, &shard->follower);
        change_lists_clear(shard);
    }
    metric_add(shard->metrics.streams, -1);
    rpc_release(stream->call);
    watch_pin_close(stream->pin);
    map_close(&stream->watchers);
    free(stream);
}

/* Frees the watchers in steps, between which the shard's other calls run,
 * because a proxy's stream may have a million. Watchers that are not yet freed
 * get no events, because the guard is closed. */
static void end_stream(struct loop_task *task)
{
    struct watch_stream *stream = container_of(task, struct watch_stream, end);

    for (size_t n = 0; n < WATCH_END_MAX && stream->watchers.n > 0; n++) {
        struct map_node **bucket = &stream->watchers.buckets[stream->emptied++];

        while (*bucket != NULL)
            watch_free_watcher(watcher_of_node(*bucket));
    }
    if (stream->watchers.n > 0)
        rpc_post(stream->shard->rpc, task);
    else
        free_stream(stream);
}

static void on_done(struct rpc_call *call)
{
    struct watch_stream *stream = call->state;

    access_guard_close(&stream->guard);
    watch_proxy_close(stream);
    rpc_hold(call);
    stream->end.run = end_stream;
    end_stream(&stream->end);
}

static const struct rpc_method methods[] = {
    {
        .name = "Watch",
        .kind = RPC_BIDI,
        .open = open_stream,
        .on_message = on_message,
        .on_drained = stream_drained,
        .on_redirect = redirect_stream,
        .on_done = on_done,
        .on_learner = call_stream_on_learner,
    },
};

const struct rpc_service service_watch = {
    .name = "etcdserverpb.Watch",
    .methods = methods,
    .n = 1,
    .preset_metrics = true,
};
