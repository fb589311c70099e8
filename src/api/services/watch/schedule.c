/* Decides which lagging watchers each scan of the store serves.
 *
 * Streams take turns. A turn is a series of scans that are led by one stream's
 * longest-waiting watcher. The scans also serve the other watchers that they
 * pass. To include more of those, a turn may begin up to N revisions before a
 * leading watcher that lags by N. The first scan fixes how many revisions the
 * turn may cover: as many as there are from its start to `seen`. Watchers that
 * arrive later therefore cannot prolong the turn.
 *
 * These scans alternate with scans for the watchers near the current revision,
 * if there are any. The latter scans prefer the watchers that fell behind most
 * recently.
 *
 * The watchers of a stream that exceeds its send budget are served in rotation:
 * those that were sent events go to the end of the stream's queue, and the
 * stream's next scan must include the longest-waiting one. */
#include "internal.h"

/* Watchers that are considered for one scan. */
#define VISITS_MAX ((size_t)8 * WATCH_CATCH_UP_MAX)

struct choice {
    struct watch_group *group;
    int64_t first; /* the range of next revisions that qualify */
    int64_t last;
    size_t visits; /* watchers that may still be visited */
    int64_t pruned;
};

/* Cancels a watcher whose next revision is compacted. It stays in its stream's
 * table, so that its id is not reused while the client may still cancel it. */
static void end_watcher(struct watcher *watcher)
{
    int64_t compacted = mvcc_compacted(node_mvcc(watcher->stream->shard->node));
    struct watch_response response = {
        .id = watcher->id, .canceled = true, .compact_rev = compacted};

    watch_mark_dead(watcher);
    watch_response(watcher->stream, &response);
}

static void choose_leader(struct choice *choice, const struct watcher *leader)
{
    struct watch_stream *stream = leader->stream;
    int64_t lag = stream->shard->changes->seen - leader->next_rev + 1;

    if (stream->turn_revs <= 0)
        stream->turn_from = leader->next_rev - lag;
    choice->first = stream->turn_from < leader->next_rev ? stream->turn_from
                                                         : leader->next_rev;
    choice->last = leader->next_rev + service_limits()->catch_up_revs - 1;
    choice->visits = VISITS_MAX;
}

/* Returns false if the watcher has to wait for another scan. */
static bool choose_watcher(struct choice *choice, struct watcher *w)
{
    struct watch_group *group = choice->group;

    choice->visits--;
    if (watch_is_forbidden(w)) {
        watch_hold(w);
        return true;
    }
    if (w->next_rev < w->compacted || w->next_rev < choice->pruned) {
        end_watcher(w);
        return true;
    }
    if (group->is_led && group->n == 0)
        choose_leader(choice, w);
    if (w->next_rev < choice->first || w->next_rev > choice->last)
        return false;
    if (group->n == 0 || w->next_rev < group->from)
        group->from = w->next_rev;
    w->in_round = true;
    w->stream->was_full = false;
    group->members[group->n++] = w;
    return true;
}

static bool may_choose_more(const struct choice *choice)
{
    return choice->group->n < WATCH_CATCH_UP_MAX && choice->visits > 0;
}

static struct list *neighbor(const struct list *link, bool oldest_first)
{
    return oldest_first ? link->prev : link->next;
}

static void choose_of_stream(struct choice *choice, struct watch_stream *stream)
{
    bool oldest_first = choice->group->is_led || stream->was_full;
    struct list *link = neighbor(&stream->behind, oldest_first);

    while (link != &stream->behind && may_choose_more(choice) &&
           watch_may_send(stream)) {
        struct watcher *w = watcher_of_waiting(link);

        link = neighbor(link, oldest_first);
        if (!choose_watcher(choice, w) && stream->was_full)
            return;
    }
}

static void choose_of_shard(struct choice *choice, struct watch_shard *shard)
{
    struct list *link = neighbor(&shard->behind, choice->group->is_led);

    while (link != &shard->behind && may_choose_more(choice)) {
        struct watch_stream *stream = stream_of_behind(link);

        link = neighbor(link, choice->group->is_led);
        choose_of_stream(choice, stream);
    }
}

void watch_choose_group(struct watch_shard *shard, struct watch_group *group)
{
    struct choice choice = {
        .group = group,
        .first = shard->changes->seen - service_limits()->near_revs + 1,
        .last = INT64_MAX,
        .visits = VISITS_MAX,
        .pruned = mvcc_pruned(node_mvcc(shard->node)),
    };

    if (!shard->was_near)
        choose_of_shard(&choice, shard);
    shard->was_near = group->n > 0;
    if (shard->was_near)
        return;
    group->is_led = true;
    choice.visits = SIZE_MAX;
    choose_of_shard(&choice, shard);
}

static void queue_again(struct list *queue, struct list *link)
{
    list_remove(link);
    list_add_first(queue, link);
}

void watch_end_group(const struct watch_group *group, int64_t next)
{
    struct watcher *leader = group->members[0];
    struct watch_stream *stream = leader->stream;

    if (!group->is_led || list_is_empty(&stream->behind))
        return;
    if (stream->turn_revs <= 0)
        stream->turn_revs = stream->shard->changes->seen - group->from + 1;
    /* The watcher that led the scan may have stopped before `next`, if the scan
     * reached its limit on previous values. */
    if (leader->next_rev < next)
        next = leader->next_rev;
    /* A scan stops at a large revision, which is then sent separately. Move the
     * turn past that revision. Otherwise watchers that keep arriving there
     * could prolong the turn indefinitely. */
    stream->turn_from = next > group->from ? next : group->from + 1;
    stream->turn_revs -= stream->turn_from - group->from;
    if (stream->turn_revs > 0)
        return;
    queue_again(&stream->shard->behind, &stream->behind_link);
    if (leader->state == WATCHER_BEHIND)
        queue_again(&stream->behind, &leader->waiting);
}

void watch_note_served(struct watcher *watcher)
{
    if (!watch_over_budget(watcher->stream))
        return;
    watcher->stream->was_full = true;
    queue_again(&watcher->stream->behind, &watcher->waiting);
}
