/* Watches the missing keys of a batch for deletes (see later.h).
 *
 * A watch does not mark the end of the past events. The response to a progress request does:
 * it follows all events up to its revision. A server ignores that request while a watcher
 * lags, so it is repeated. */
#include "later.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "rpc_watch.pb-c.h"

#include <stdlib.h>

#define PROGRESS_REQUEST_NS ((int64_t)(50 * NS_PER_MS))
/* A server sends nothing while it searches, so each revision extends the timeout. etcd passes
 * at most 10,000 revisions per second to a lagging watcher. */
#define SEARCH_NS_PER_REVISION 200000
#define SHORT_SEARCH_REVISIONS 10000
/* The ID in the response to a progress request. */
#define ALL_WATCHERS (-1)

static int compare_key_with_change(const void *key, const void *change)
{
    return bytes_cmp(*(const struct bytes *)key,
                     ((const struct undo_change *)change)->kv.key);
}

void undo_watch_mark(struct undo_watch *watch, struct bytes key)
{
    struct undo_change *change =
        bsearch(&key, watch->changes, watch->count, sizeof(*change),
                compare_key_with_change);

    if (change != NULL && change->action == UNDO_RESTORE)
        change->action = UNDO_CHANGED_SINCE;
}

void undo_watch_close(struct undo_watch *watch)
{
    if (watch->stream != NULL)
        client_stream_close(watch->stream);
    watch->stream = NULL;
}

static int send_watch_request(struct undo_watch *watch,
                              const Etcdserverpb__WatchRequest *request,
                              struct errmsg *msg)
{
    const struct client_call call = {.method = "/etcdserverpb.Watch/Watch",
                                     .request = &request->base,
                                     .timeout_ns = watch->cluster->timeout_ns};

    return watch->stream != NULL
               ? client_stream_send(watch->stream, &call, msg)
               : client_stream_open(watch->cluster->client, &call,
                                    &watch->stream, msg);
}

static int take_watch_response(struct undo_watch *watch,
                               const Etcdserverpb__WatchResponse *response,
                               struct errmsg *msg)
{
    if (response->compact_revision > 0) {
        watch->compact_revision = response->compact_revision;
        if (response->compact_revision > watch->revision + 1)
            return err_set(msg, ERR_COMPACTED, "%s", err_text(ERR_COMPACTED));
    }
    if (response->canceled)
        return err_set(msg, ERR_IO, "the server canceled it: %s",
                       response->cancel_reason);
    for (size_t i = 0; i < response->n_events; i++)
        if (response->events[i]->kv != NULL)
            undo_watch_mark(watch, codec_bytes(response->events[i]->kv->key));
    if (response->watch_id == ALL_WATCHERS && !response->created &&
        response->header != NULL &&
        response->header->revision > watch->revision)
        watch->revision = response->header->revision;
    return 0;
}

/* Handles one response. ERR_AGAIN: none arrived in time. */
static int receive_watch_response(struct undo_watch *watch, int64_t timeout_ns,
                                  bool *created, struct errmsg *msg)
{
    struct arena arena = {0};
    const struct client_call call = {
        .response_type = &etcdserverpb__watch_response__descriptor,
        .timeout_ns = timeout_ns,
        .arena = &arena};
    ProtobufCMessage *message;
    int err = client_stream_next(watch->stream, &call, &message, msg);

    if (err == 0) {
        const Etcdserverpb__WatchResponse *response = (const void *)message;

        *created = response->created;
        err = take_watch_response(watch, response, msg);
    }
    arena_close(&arena);
    return err;
}

/* Waits for the confirmation, because etcd holds back the events of a watcher until then, and
 * lets a progress response overtake them. */
static int create_range_watcher(struct undo_watch *watch, struct bytes first,
                                struct bytes last, struct errmsg *msg)
{
    Etcdserverpb__WatchCreateRequest__FilterType no_puts =
        ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;
    Etcdserverpb__WatchCreateRequest create =
        ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    struct buf end = {0};
    bool created = false;
    int err;

    buf_append(&end, last.data, last.len);
    buf_append(&end, "", 1);
    create.key = undo_binary(first);
    create.range_end = undo_binary(bytes_of(end.data, end.len));
    create.start_revision = watch->revision + 1;
    create.filters = &no_puts;
    create.n_filters = 1;
    create.fragment = true;
    request.request_union_case =
        ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    err = send_watch_request(watch, &request, msg);
    buf_close(&end);
    while (err == 0 && !created)
        err = receive_watch_response(watch, watch->cluster->timeout_ns,
                                     &created, msg);
    if (err == ERR_AGAIN)
        return err_set(msg, ERR_DEADLINE, "%s", err_text(ERR_DEADLINE));
    return err;
}

/* Creates a watcher for each run of missing keys that no existing key interrupts. */
static int create_range_watchers(struct undo_watch *watch, struct errmsg *msg)
{
    const struct undo_change *first = NULL;
    const struct undo_change *last = NULL;

    for (size_t i = 0; i < watch->count; i++) {
        const struct undo_change *change = &watch->changes[i];

        if (first != NULL && change->follows_live_key) {
            int err =
                create_range_watcher(watch, first->kv.key, last->kv.key, msg);

            if (err < 0)
                return err;
            first = NULL;
        }
        if (change->action != UNDO_RESTORE)
            continue;
        first = first != NULL ? first : change;
        last = change;
    }
    return first != NULL
               ? create_range_watcher(watch, first->kv.key, last->kv.key, msg)
               : 0;
}

static int await_watch_progress(struct undo_watch *watch, int64_t revision,
                                struct errmsg *msg)
{
    Etcdserverpb__WatchProgressRequest progress =
        ETCDSERVERPB__WATCH_PROGRESS_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    uint64_t deadline_ns =
        clock_mono_ns() + (uint64_t)watch->cluster->timeout_ns +
        (uint64_t)(revision - watch->revision) * SEARCH_NS_PER_REVISION;
    uint64_t request_due_ns = 0;
    int err = 0;

    request.request_union_case =
        ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    request.progress_request = &progress;
    while (watch->revision < revision && (err == 0 || err == ERR_AGAIN)) {
        uint64_t now_ns = clock_mono_ns();
        bool created;

        if (now_ns > deadline_ns)
            return err_set(msg, ERR_DEADLINE,
                           "the server did not report its progress in time. "
                           "Connect to a member, not to etcd's gRPC proxy, or "
                           "else raise --command-timeout");
        err = 0;
        if (now_ns >= request_due_ns) {
            request_due_ns = now_ns + PROGRESS_REQUEST_NS;
            err = send_watch_request(watch, &request, msg);
        }
        if (err == 0)
            err = receive_watch_response(watch, PROGRESS_REQUEST_NS, &created,
                                         msg);
    }
    return err;
}

/* etcd's gRPC proxy never reports progress. A watcher that needs no search shows that within the
 * plain timeout, while a long search would get many minutes. */
static int check_progress_reports(const struct undo_watch *watch,
                                  int64_t revision, struct errmsg *msg)
{
    struct undo_watch probe = *watch;
    int err;

    probe.revision = revision - 1;
    err = create_range_watcher(&probe, watch->changes[0].kv.key,
                               watch->changes[0].kv.key, msg);
    if (err == 0)
        err = await_watch_progress(&probe, revision, msg);
    undo_watch_close(&probe);
    /* The search itself meets the same compaction, and has the revision to report. */
    return err == ERR_COMPACTED ? 0 : err;
}

int undo_watch_catch_up(struct undo_watch *watch, int64_t revision,
                        struct errmsg *msg)
{
    int err = 0;

    if (watch->revision >= revision)
        return 0;
    if (watch->stream == NULL &&
        revision - watch->revision > SHORT_SEARCH_REVISIONS)
        err = check_progress_reports(watch, revision, msg);
    if (err == 0 && watch->stream == NULL)
        err = create_range_watchers(watch, msg);
    /* Without a stream, all keys have been marked already. */
    if (err == 0 && watch->stream != NULL)
        err = await_watch_progress(watch, revision, msg);
    if (err < 0)
        undo_watch_close(watch);
    return err;
}
