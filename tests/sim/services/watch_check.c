/* Compares what a watcher receives with the changelog; see watch_check.h. */
#include "watch_check.h"

#include "changelog.h"
#include "small_limits.h"

static bool is_watched(const Etcdserverpb__WatchCreateRequest *request,
                       const Mvccpb__Event *event)
{
    /* NOPUT and NODELETE have the numbers of PUT and DELETE. */
    for (size_t i = 0; i < request->n_filters; i++)
        if ((int)request->filters[i] == (int)event->type)
            return false;
    return message_in_range(event->kv->key, request->key, request->range_end);
}

/* As in etcd, a compaction keeps only a key's last change in its own revision. */
static bool may_be_compacted(int64_t compacted_rev, int64_t rev, size_t i)
{
    const struct revision_record *record = changelog_at(rev);

    for (size_t later = i + 1; rev == compacted_rev && later < record->n_events;
         later++)
        if (message_compare(record->events[i]->kv->key,
                            record->events[later]->kv->key) == 0)
            return true;
    return false;
}

int64_t watch_check_first_missing(const struct watch_position *position,
                                  int64_t rev)
{
    for (int64_t at = position->next_rev; at <= rev; at++) {
        const struct revision_record *record = changelog_at(at);

        for (size_t i = 0; i < record->n_events; i++)
            if (is_watched(position->request, record->events[i]) &&
                !may_be_compacted(position->compacted_rev, at, i))
                return at;
    }
    return 0;
}

/* Returns the oldest revision that the member must still be able to read for the watcher. */
static int64_t oldest_kept(const struct watch_position *position,
                           const struct api_call *call)
{
    return limits_may_break_pins(call->server->life) ? call->compacted_rev
                                                     : position->compacted_rev;
}

/* As in etcd, the previous value is omitted if its revision is gone. */
static void check_prev_kv(const struct watch_position *position,
                          const struct api_call *call,
                          const Mvccpb__Event *event)
{
    const Etcdserverpb__WatchCreateRequest *request = position->request;
    int64_t before = event->kv->mod_revision - 1;
    const Mvccpb__KeyValue *prev =
        request->prev_kv
            ? keyspace_find(changelog_at(before)->keys, event->kv->key)
            : NULL;

    SIM_RULE(
        message_equal(event->prev_kv, prev) ||
            (event->prev_kv == NULL && before < oldest_kept(position, call)),
        "watcher %" PRId64 " at %u gets %s prev_kv at revision %" PRId64,
        request->watch_id, call->server->life->slot,
        event->prev_kv != NULL ? "a wrong" : "no", before + 1);
}

/* Checks the response's events from `at` on against one revision. Returns the index of
 * the first event of a later revision. */
static size_t check_revision(const struct watch_position *position,
                             const struct api_call *call,
                             const Etcdserverpb__WatchResponse *response,
                             size_t at, int64_t rev)
{
    const Etcdserverpb__WatchCreateRequest *request = position->request;
    const struct revision_record *record = changelog_at(rev);

    for (size_t i = 0; i < record->n_events; i++) {
        const Mvccpb__Event *expected = record->events[i];
        bool is_next = at < response->n_events &&
                       response->events[at]->type == expected->type &&
                       message_equal(response->events[at]->kv, expected->kv);

        if (!is_watched(request, expected) ||
            (!is_next && may_be_compacted(call->compacted_rev, rev, i)))
            continue;
        SIM_RULE(is_next,
                 "watcher %" PRId64
                 " at %u does not get event %zu of revision %" PRId64
                 " in its place",
                 request->watch_id, call->server->life->slot, i, rev);
        check_prev_kv(position, call, response->events[at++]);
    }
    return at;
}

void watch_check_events(struct watch_position *position,
                        const struct api_call *call,
                        const Etcdserverpb__WatchResponse *response)
{
    int64_t last = response->events[response->n_events - 1]->kv->mod_revision;
    size_t at = 0;

    for (int64_t rev = position->next_rev; rev <= last; rev++)
        at = check_revision(position, call, response, at, rev);
    SIM_RULE(at == response->n_events,
             "watcher %" PRId64
             " at %u gets a repeated or unwanted event of revision %" PRId64,
             position->request->watch_id, call->server->life->slot,
             response->events[at]->kv->mod_revision);
    position->next_rev = last + 1;
    position->last_event_rev = last;
}

void watch_check_progress(struct watch_position *position, int64_t rev)
{
    int64_t missing = watch_check_first_missing(position, rev);

    SIM_RULE(missing == 0,
             "watcher %" PRId64 " is notified of progress to revision %" PRId64
             " before its event of revision %" PRId64,
             position->request->watch_id, rev, missing);
    SIM_RULE(rev >= position->last_event_rev,
             "watcher %" PRId64 " is notified of progress to revision %" PRId64
             " after its event of revision %" PRId64,
             position->request->watch_id, rev, position->last_event_rev);
    if (position->next_rev <= rev)
        position->next_rev = rev + 1;
}

void watch_check_compacted(struct watch_position *position,
                           const struct api_call *call, int64_t compact_rev)
{
    SIM_RULE(position->next_rev < compact_rev &&
                 position->next_rev < oldest_kept(position, call) &&
                 compact_rev <= call->compacted_rev,
             "watcher %" PRId64 " at %u needs revision %" PRId64
             ", but is canceled for a compaction at %" PRId64,
             position->request->watch_id, call->server->life->slot,
             position->next_rev, compact_rev);
    position->next_rev = compact_rev;
}
