/* Implements the `recent` endpoint: lists the newest changes below a prefix from the store's
 * index. Only a key's latest put is listed, and heartbeats can be left out altogether. */
#include "internal.h"

#include "heartbeat.h"

#include <stdlib.h>

#define RECENT_LIMIT_MAX 2000
#define RECENT_LIMIT_UNSET 200
/* The keys that are searched between two checks of the time slice. */
#define RECENT_STEP_KEYS 2048

struct recent_change {
    int64_t rev;
    bool is_delete;
    struct buf key;
};

struct recent {
    struct span span; /* the keys that remain to be searched */
    struct buf begin; /* what span.begin points to after the first step */
    struct buf step_end;
    size_t step_keys;
    bool wants_puts;
    bool hides_heartbeats;
    struct buf last_put; /* the key of the put that was taken last */

    struct recent_change *changes; /* has space for twice the limit */
    size_t n;
    size_t limit;
    size_t key_bytes;
    int64_t omitted; /* the newest revision of which a change was dropped */
};

static struct bytes bytes_in_buf(const struct buf *buf)
{
    return bytes_of(buf->data, buf->len);
}

/* ---- the newest changes ---- */

static int compare_recent_changes(const void *a, const void *b)
{
    const struct recent_change *x = a;
    const struct recent_change *y = b;

    if (x->rev != y->rev)
        return x->rev > y->rev ? -1 : 1;
    return bytes_cmp(bytes_in_buf(&x->key), bytes_in_buf(&y->key));
}

/* Sorts the changes, and drops those that a response cannot hold. */
static void trim_recent(struct recent *recent)
{
    size_t kept = 0;

    qsort(recent->changes, recent->n, sizeof(*recent->changes),
          compare_recent_changes);
    recent->key_bytes = 0;
    while (kept < recent->n && kept < recent->limit &&
           recent->key_bytes <= RESPONSE_KEY_BYTES)
        recent->key_bytes += recent->changes[kept++].key.len;
    if (kept < recent->n)
        recent->omitted = recent->changes[kept].rev;
    while (recent->n > kept)
        buf_close(&recent->changes[--recent->n].key);
}

/* Each key's changes arrive together, the newest first. */
static void take_recent_change(void *arg, struct bytes key, int64_t rev,
                               bool is_delete)
{
    struct recent *recent = arg;
    struct recent_change *change = &recent->changes[recent->n];

    if (rev <= recent->omitted)
        return;
    if (!is_delete) {
        if (!recent->wants_puts ||
            bytes_cmp(key, bytes_in_buf(&recent->last_put)) == 0)
            return;
        recent->last_put.len = 0;
        buf_append(&recent->last_put, key.data, key.len);
    }
    *change = (struct recent_change){.rev = rev, .is_delete = is_delete};
    buf_append(&change->key, key.data, key.len);
    recent->key_bytes += key.len;
    if (++recent->n == 2 * recent->limit ||
        recent->key_bytes > 4 * RESPONSE_KEY_BYTES)
        trim_recent(recent);
}

/* ---- the search ---- */

static int find_step_end(void *arg, struct bytes key, struct mvcc_usage usage)
{
    struct recent *recent = arg;

    (void)usage;
    if (++recent->step_keys <= RECENT_STEP_KEYS)
        return 0;
    buf_append(&recent->step_end, key.data, key.len);
    return MVCC_ENOUGH;
}

/* Searches the next readable keys. Clears job->goes_on if none remain. */
static int search_recent_step(struct job *job, struct recent *recent)
{
    struct mvcc_search search = {.from = recent->omitted + 1, .to = job->rev};
    struct span step;
    int err;

    job->goes_on = spans_cut(&job->caller.readable, recent->span, &step);
    if (!job->goes_on)
        return 0;
    recent->step_keys = recent->step_end.len = 0;
    err = view_usage(job, step, job->rev, find_step_end, recent);
    if (err < 0)
        return err;
    if (recent->step_end.len > 0)
        step.end = bytes_in_buf(&recent->step_end);
    search.key = step.begin;
    search.end = step.end.len > 0 ? step.end : bytes_of("", 1);
    if (recent->step_keys > 0)
        mvcc_visit_revisions(job->reader, &search, take_recent_change, recent);
    job->goes_on = step.end.len > 0;
    recent->begin.len = 0;
    buf_append(&recent->begin, step.end.data, step.end.len);
    recent->span.begin = bytes_in_buf(&recent->begin);
    return 0;
}

/* ---- the search without heartbeats ---- */

/* Takes the deletes from the one at `rev` back. A lock can have millions, so a series, or a run
 * of deletes with a lease, hides the older ones too. */
static void take_rare_deletes(struct job *job, struct bytes key, int64_t rev)
{
    struct recent *recent = job->state;
    int leased = 0;

    for (; rev > recent->omitted && leased <= HEARTBEAT_CHANGES;
         rev = heartbeat_previous_delete(job->reader, key, rev)) {
        if (heartbeat_is_release(job->reader, key, rev)) {
            leased++;
            continue;
        }
        if (heartbeat_delete_repeats(job->reader, job->console->times, key,
                                     rev))
            return;
        leased = 0;
        take_recent_change(recent, key, rev, true);
    }
}

static void take_rare_changes(struct job *job, struct bytes key)
{
    struct recent *recent = job->state;
    struct mvcc_kv kv;

    if (mvcc_last_change(job->reader, key, job->rev, &kv) < 0 ||
        kv.mod_rev <= recent->omitted)
        return;
    take_rare_deletes(
        job, key, heartbeat_previous_delete(job->reader, key, kv.mod_rev + 1));
    if (kv.version == 0 &&
        (kv.mod_rev <= view_compacted(job) ||
         mvcc_last_change(job->reader, key, kv.mod_rev - 1, &kv) < 0))
        return;
    if (recent->wants_puts && kv.version > 0 && kv.mod_rev > recent->omitted &&
        !heartbeat_had_lease(job->reader, key, kv.mod_rev) &&
        !heartbeat_put_repeats(job->reader, job->console->times, &kv))
        take_recent_change(recent, key, kv.mod_rev, false);
}

static int visit_recent_key(void *arg, struct bytes key,
                            struct mvcc_usage usage)
{
    struct job *job = arg;
    struct recent *recent = job->state;

    (void)usage;
    if (recent->step_keys++ > 0 && job_is_due(job)) {
        buf_append(&recent->step_end, key.data, key.len);
        return MVCC_ENOUGH;
    }
    take_rare_changes(job, key);
    return 0;
}

/* As search_recent_step, but key by key, because the rule cannot run under the index lock. */
static int search_rare_step(struct job *job, struct recent *recent)
{
    int err;

    recent->step_keys = recent->step_end.len = 0;
    err = view_usage(job, recent->span, job->rev, visit_recent_key, job);
    if (err < 0)
        return err;
    job->goes_on = recent->step_end.len > 0;
    recent->begin.len = 0;
    buf_append(&recent->begin, recent->step_end.data, recent->step_end.len);
    recent->span.begin = bytes_in_buf(&recent->begin);
    return 0;
}

/* ---- the request ---- */

static int begin_recent(struct job *job)
{
    static const struct ask_limits limits = {1, RECENT_LIMIT_MAX,
                                             RECENT_LIMIT_UNSET};
    struct recent *recent = arena_zalloc(&job->arena, sizeof(*recent));

    recent->span = span_of_prefix(&job->arena, ask_bytes(job, "prefix"));
    recent->wants_puts = !ask_bool(job, "deletes_only");
    recent->hides_heartbeats = ask_bool(job, "hide_heartbeats");
    recent->limit = (size_t)ask_number(job, "limit", limits);
    if (job->err < 0)
        return job->err;
    recent->changes =
        arena_alloc(&job->arena, 2 * recent->limit * sizeof(*recent->changes));
    job->rev = mvcc_revision(job->console->mvcc);
    job->state = recent;
    return 0;
}

static void json_out_recent(struct job *job, const struct recent *recent)
{
    int64_t compacted = view_compacted(job);
    struct json_object *items = json_out_list(job->response, "items");

    json_out_int(job->response, "rev", job->rev);
    json_out_int(job->response, "compacted", compacted);
    json_out_true(job->response, "more", recent->omitted > 0);
    for (size_t i = 0; i < recent->n; i++) {
        const struct recent_change *change = &recent->changes[i];
        struct json_object *row;

        /* The permission may have been revoked since an earlier time slice. A compaction is
         * about to remove the older tombstones. */
        if (!view_has(job, bytes_in_buf(&change->key)) ||
            (change->is_delete && change->rev < compacted))
            continue;
        row = json_out_item(items);
        json_out_bytes(row, "k", "k64", bytes_in_buf(&change->key));
        json_out_int(row, "mod", change->rev);
        json_out_true(row, "deleted", change->is_delete);
        json_out_time(job, row, change->rev);
    }
}

int recent_run(struct job *job)
{
    int err = job->state == NULL ? begin_recent(job) : 0;
    struct recent *recent = job->state;

    if (err < 0)
        return err;
    do
        err = recent->hides_heartbeats ? search_rare_step(job, recent)
                                       : search_recent_step(job, recent);
    while (err == 0 && job->goes_on && !job_is_due(job));
    if (err < 0 || job->goes_on)
        return err;
    trim_recent(recent);
    json_out_recent(job, recent);
    return 0;
}

void recent_end(struct job *job)
{
    struct recent *recent = job->state;

    for (size_t i = 0; i < recent->n; i++)
        buf_close(&recent->changes[i].key);
    buf_close(&recent->begin);
    buf_close(&recent->step_end);
    buf_close(&recent->last_put);
}
