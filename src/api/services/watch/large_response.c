/* Reads the events of a large revision from the store while the client consumes them. */
#include "large.h"

#include <stdlib.h>

/* An event longer than this is sent in parts, and is read from the store again
 * for each part. To keep these reads few, a part is larger than the slices that
 * the transport requests. */
#define PART_BYTES ((size_t)128 << 10)

/* Consecutive sub revisions. The keys of one delete are sorted, so a watcher has at
 * most one run for each operation of the transaction. */
struct large_run {
    uint32_t first;
    uint32_t count;
};

static int add_to_chunk(void *arg, const struct mvcc_change *change)
{
    struct large_chunk *chunk = arg;
    struct feed_builder *builder = &chunk->builder;

    chunk->subs[builder->n] = (uint32_t)change->rev.sub;
    feed_builder_add(builder, chunk->rev, change);
    return builder->n == chunk->max ||
                   builder->bytes.len >= service_limits()->large_chunk_bytes
               ? MVCC_ENOUGH
               : 0;
}

int large_chunk_read(struct watch_shard *shard, struct large_chunk *chunk)
{
    struct mvcc_past past = {.from = chunk->rev,
                             .to = chunk->rev,
                             .max_revs = 1,
                             .from_sub = chunk->from_sub,
                             .pinned = true};
    int64_t next;
    int err = mvcc_changes(shard->reader, &past, add_to_chunk, chunk, &next);

    if (err >= 0)
        chunk->batch =
            feed_builder_finish(&chunk->builder, chunk->rev, chunk->rev);
    feed_builder_close(&chunk->builder);
    return err < 0 ? err : 0;
}

static struct large_run *run_at(const struct large_response *response,
                                size_t at)
{
    return (struct large_run *)(void *)(response->runs.data + at);
}

/* Appends the chunk's events until `max` bytes are reached. The last event may
 * exceed `max`, but the output is cut at PART_BYTES, or at `max` if that is
 * larger. Returns how many events it has completed, or an error. */
static int put_chunk(struct large_response *response,
                     const struct large_chunk *chunk, size_t max,
                     struct buf *out)
{
    const struct feed_batch *batch = chunk->batch;
    size_t from = response->skip;
    size_t end = from + (max > PART_BYTES ? max : PART_BYTES);
    struct buf events = {0};
    size_t last_at = 0;
    uint32_t n = 0;
    int err = 0;

    while (err == 0 && n < batch->n && chunk->subs[n] == chunk->from_sub + n &&
           events.len < from + max) {
        const struct feed_event *event = &batch->events[n++];

        last_at = events.len;
        if (response->with_prev)
            err = watch_put_with_prev(response->shard, batch, event, &events);
        else
            buf_append(&events, feed_event_bytes(batch, event).data,
                       event->len);
    }
    response->skip = events.len > end ? end - last_at : 0;
    if (err == 0 && events.len > from)
        buf_append(out, events.data + from,
                   (events.len < end ? events.len : end) - from);
    buf_close(&events);
    return err < 0 ? err : (int)n - (response->skip > 0);
}

static int read_large_slice(struct http2_source *source, size_t max,
                            struct buf *out)
{
    struct large_response *response =
        container_of(source, struct large_response, source);
    struct large_run *run = run_at(response, response->run_at);
    struct large_chunk chunk = {.rev = response->rev, .from_sub = run->first};
    size_t before = out->len;
    uint32_t n;
    int err;

    watch_pin_progress(response->share.pin);
    /* The previous values are read at the preceding revision, so fail if that
     * has been pruned. */
    if (response->with_prev &&
        mvcc_pruned(node_mvcc(response->shard->node)) >= response->rev)
        return ERR_COMPACTED;
    chunk.max = max / (source->left / response->events + 1) + 1;
    chunk.max = chunk.max < run->count ? chunk.max : run->count;
    chunk.max = chunk.max < LARGE_CHUNK_EVENTS ? chunk.max : LARGE_CHUNK_EVENTS;
    err = large_chunk_read(response->shard, &chunk);
    if (err < 0)
        return err;
    err = put_chunk(response, &chunk, max, out);
    feed_batch_unref(chunk.batch);
    if (err < 0)
        return err;
    n = (uint32_t)err;
    run->first += n;
    run->count -= n;
    response->events -= n;
    if (run->count == 0)
        response->run_at += sizeof(*run);
    /* The response's length is already fixed, so fail if the bytes do not match
     * it. A compaction may have removed records since they were measured. */
    if (out->len == before || out->len - before > source->left ||
        (response->events == 0) != (out->len - before == source->left))
        return ERR_COMPACTED;
    source->left -= out->len - before;
    return 0;
}

static void release_large(struct http2_source *source)
{
    struct large_response *response =
        container_of(source, struct large_response, source);

    watch_pin_end_response(&response->share);
    buf_close(&response->runs);
    free(response);
}

struct large_response *large_response_new(const struct watcher *watcher,
                                          int64_t rev, bool with_prev)
{
    struct large_response *response = mem_alloc(sizeof(*response));

    *response = (struct large_response){.source = {.read = read_large_slice,
                                                   .release = release_large,
                                                   .may_repeat = true},
                                        .shard = watcher->stream->shard,
                                        .rev = rev,
                                        .with_prev = with_prev};
    watch_pin_response(&response->share, watcher, rev);
    return response;
}

void large_response_add(struct large_response *response, uint32_t sub,
                        size_t size)
{
    struct large_run run = {.first = sub, .count = 1};
    struct large_run *last = NULL;

    if (response->runs.len > 0)
        last = run_at(response, response->runs.len - sizeof(run));
    if (last != NULL && last->first + last->count == sub)
        last->count++;
    else
        buf_append(&response->runs, &run, sizeof(run));
    response->events++;
    response->source.left += size;
}
