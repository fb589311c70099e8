/* Reads past events from the store for watchers that start at an earlier
 * revision or whose stream was slow. One scan serves many watchers, and the
 * shard's other calls run in between. */
#include "large.h"
#include "selective.h"

/* Lagging watchers are listed by stream, so that a scan can skip all watchers
 * of a stream that is over its send budget (watch_over_budget) in one step. */
void watch_fall_behind(struct watcher *watcher, int64_t next_rev)
{
    struct watch_stream *stream = watcher->stream;

    if (list_is_empty(&stream->behind)) {
        list_add_first(&stream->shard->behind, &stream->behind_link);
        stream->turn_revs = 0;
    }
    watcher->state = WATCHER_BEHIND;
    watcher->next_rev = next_rev;
    list_detach(&watcher->waiting);
    list_add_first(&stream->behind, &watcher->waiting);
    metric_add(stream->shard->metrics.slow, 1);
    watch_pin_watcher(watcher);
}

void watch_leave_behind(struct watcher *watcher)
{
    struct watch_stream *stream = watcher->stream;

    metric_add(stream->shard->metrics.slow, -1);
    list_detach(&watcher->waiting);
    if (!list_is_empty(&stream->behind))
        return;
    stream->in_gap = false;
    watch_pin_advance(stream);
    list_remove(&stream->behind_link);
}

void watch_hold(struct watcher *watcher)
{
    watch_pin_held(watcher);
    watch_leave_behind(watcher);
    watcher->state = WATCHER_HELD;
    list_add_first(&watcher->stream->held, &watcher->waiting);
}

void watch_leave_held(struct watcher *watcher)
{
    list_detach(&watcher->waiting);
    if (list_is_empty(&watcher->stream->held))
        watch_pin_end_held(watcher->stream->pin);
}

void watch_mark_dead(struct watcher *watcher)
{
    watch_leave_behind(watcher);
    watcher->state = WATCHER_DEAD;
    list_add_first(&watcher->stream->unsynced, &watcher->waiting);
}

void watch_schedule(struct watch_shard *shard)
{
    if (shard->catching_up || list_is_empty(&shard->behind))
        return;
    shard->catching_up = true;
    shard->catch_up.run = watch_catch_up;
    rpc_post(shard->rpc, &shard->catch_up);
}

void watch_read_failed(struct watch_shard *shard, int64_t rev, int err)
{
    /* watch_choose_group later cancels the watchers whose next revision is
     * gone. The others repeat the read. */
    if (err == ERR_COMPACTED)
        return;
    LIST_FOR_EACH (at, &shard->behind) {
        struct watch_stream *stream = stream_of_behind(at);

        LIST_FOR_EACH (link, &stream->behind) {
            struct watcher *w = watcher_of_waiting(link);

            if (w->next_rev != rev)
                continue;
            /* The stream is freed only after its queued responses are sent. No
             * scan may repeat the read meanwhile. */
            watch_mark_dead(w);
            rpc_finish(stream->call, err);
        }
    }
}

struct scan {
    struct watch_shard *shard;
    struct feed_builder builder;
    const struct mvcc_change *change;
    struct watch_group group;
    int64_t large_rev; /* the scan has run into this large revision; 0: none */
};

static void match_behind(void *arg, struct range_link *link)
{
    struct scan *scan = arg;
    struct watcher *watcher = container_of(link, struct watcher, link);

    if (watcher->in_round)
        watch_deliver(&scan->shard->round, watcher, scan->change->tombstone,
                      scan->change->rev.main);
}

/* Finds the scan's watchers of the key, normally with the range index. That also
 * visits the watchers outside the scan. If those are many, it is faster to
 * compare the key with each watcher of the scan. */
static void match_change(struct scan *scan, struct bytes key)
{
    if (range_index_match_few(scan->shard->index, key, 2 * scan->group.n,
                              match_behind, scan))
        return;
    for (size_t i = 0; i < scan->group.n; i++)
        if (range_link_holds(&scan->group.members[i]->link, key))
            match_behind(scan, &scan->group.members[i]->link);
}

static void deliver_change(void *arg, const struct mvcc_change *change,
                           struct watcher *only)
{
    struct scan *scan = arg;
    struct watch_round *round = &scan->shard->round;
    size_t before = round->n;

    scan->change = change;
    round->event = (uint32_t)scan->builder.n;
    if (only != NULL)
        match_behind(scan, &only->link);
    else
        match_change(scan, change->key);
    if (round->n > before)
        feed_builder_add(&scan->builder, change->rev.main, change);
}

static int visit_change(void *arg, const struct mvcc_change *change)
{
    struct scan *scan = arg;

    if (change->rev.sub >= service_limits()->large_changes) {
        scan->large_rev = change->rev.main;
        return MVCC_ENOUGH;
    }
    deliver_change(scan, change, NULL);
    return 0;
}

static void send_scanned(struct scan *scan, struct watcher *watcher,
                         int64_t from, int64_t current)
{
    int64_t stopped_rev =
        watch_send_deliveries(watcher, &scan->shard->round, current);

    if (stopped_rev != 0) {
        watcher->next_rev = stopped_rev;
        watcher->in_round = false;
    }
    if (stopped_rev == from)
        scan->large_rev = from;
}

/* Sends the events that the scan found. Watchers that have caught up become
 * live. */
static void finish_catch_up(struct scan *scan, int64_t from, int64_t current,
                            int64_t next)
{
    struct watch_shard *shard = scan->shard;
    struct watch_round *round = &shard->round;
    struct feed_batch *batch = feed_builder_finish(&scan->builder, 0, 0);

    round->batch = batch;
    for (size_t i = 0; i < round->n_touched; i++)
        send_scanned(scan, round->touched[i], from, current);
    for (size_t i = 0; i < round->n_touched; i++)
        watch_note_served(round->touched[i]);
    watch_round_end(round);
    feed_batch_unref(batch);
    for (size_t i = 0; i < scan->group.n; i++) {
        struct watcher *w = scan->group.members[i];

        /* Do not move back a watcher that starts after the scan's end. */
        if (w->in_round && next > w->next_rev)
            w->next_rev = next;
        w->in_round = false;
        watch_pin_progress(w->stream->pin);
        if (w->next_rev > shard->changes->seen) {
            watch_leave_behind(w);
            w->state = WATCHER_LIVE;
        }
        if (w->state == WATCHER_BEHIND)
            watch_pin_advance(w->stream);
        if (w->stream->progress_rev != 0)
            watch_respond_progress(w->stream);
    }
}

static void discard_deliveries(struct scan *scan)
{
    struct watch_round *round = &scan->shard->round;

    for (size_t i = 0; i < round->n_touched; i++)
        round->touched[i]->first = round->touched[i]->last = WATCH_NO_DELIVERY;
    round->n = 0;
    round->n_touched = 0;
    feed_builder_close(&scan->builder);
}

static void abandon_catch_up(struct scan *scan)
{
    discard_deliveries(scan);
    for (size_t i = 0; i < scan->group.n; i++)
        scan->group.members[i]->in_round = false;
}

/* Scans from `from`, and stops before a large revision. Returns MVCC_ENOUGH if
 * `from` itself is large. */
static int scan_changes(struct scan *scan, int64_t from, int64_t *next)
{
    struct watch_shard *shard = scan->shard;
    /* Scan only up to `seen`. Later revisions arrive in batches from the
     * feed. */
    struct mvcc_past past = {.from = from,
                             .to = shard->changes->seen,
                             .max_revs = service_limits()->catch_up_revs,
                             .max_bytes = service_limits()->catch_up_bytes,
                             .pinned = true};
    int err;

    *next = from;
    if (from > past.to)
        return 0;
    err = mvcc_changes(shard->reader, &past, visit_change, scan, next);
    if (err != MVCC_ENOUGH || scan->large_rev == from)
        return err;
    discard_deliveries(scan);
    past.to = scan->large_rev - 1;
    return mvcc_changes(shard->reader, &past, visit_change, scan, next);
}

/* Returns whether another scan may make progress. */
static bool run_scan(struct watch_shard *shard)
{
    struct scan scan = {.shard = shard};
    int64_t current = mvcc_revision(node_mvcc(shard->node));
    int64_t from;
    int64_t next;
    int err = 0;

    watch_choose_group(shard, &scan.group);
    if (scan.group.from == 0)
        return false;
    if (!watch_scan_selectively(shard, &scan.group, deliver_change, &scan,
                                &next)) {
        discard_deliveries(&scan);
        err = scan_changes(&scan, scan.group.from, &next);
    }
    from = scan.group.from;
    if (err == 0)
        finish_catch_up(&scan, from, current, next);
    else
        abandon_catch_up(&scan);
    feed_builder_close(&scan.builder);
    watch_end_group(&scan.group, err == 0 ? next : from);
    if (scan.large_rev == from)
        watch_large_begin(shard, from);
    if (err < 0)
        watch_read_failed(shard, from, err);
    return true;
}

/* Runs one scan, or one step of a large revision (large.h), and posts itself
 * again. It stops if the streams of all lagging watchers are over their send
 * budget; stream_drained then posts it again. */
void watch_catch_up(struct loop_task *task)
{
    struct watch_shard *shard =
        container_of(task, struct watch_shard, catch_up);

    shard->catching_up = false;
    if (shard->large != NULL)
        watch_large_step(shard);
    else if (!run_scan(shard))
        return;
    watch_schedule(shard);
}
