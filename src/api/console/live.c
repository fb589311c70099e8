/* Implements the `live` endpoint: tracks the open change streams and passes
 * their output from the ticker thread to the shards. */
#include "live.h"

#include "internal.h"
#include "live_stream.h"

#include "chorad/base/check.h"

#include <stdlib.h>

#define STREAMS_MAX 1024
/* The limit for one user, or for one client address without auth. Each browser
 * tab can hold a stream, and all clients behind a proxy share an address. */
#define STREAMS_OF_ONE_MAX 256

struct live {
    struct console *console;
    struct mvcc_reader *reader;

    pthread_mutex_t lock; /* guards the fields below */
    struct list streams;  /* changed only by the ticker thread */
    struct list arriving;
    size_t n;
};

/* ---- on the ticker thread ---- */

/* Also called on the shard. The ticker thread, the exchange and a posted task
 * each hold a reference. */
static void unref_stream(struct live_stream *stream)
{
    if (atomic_fetch_sub(&stream->refs, 1) == 1)
        live_stream_free(stream);
}

static void take_arriving(struct live *live)
{
    pthread_mutex_lock(&live->lock);
    LIST_FOR_EACH (at, &live->arriving) {
        list_remove(at);
        list_add(&live->streams, at);
    }
    pthread_mutex_unlock(&live->lock);
}

static void drop_stream(struct live *live, struct live_stream *stream)
{
    pthread_mutex_lock(&live->lock);
    list_remove(&stream->link);
    live->n--;
    pthread_mutex_unlock(&live->lock);
    unref_stream(stream);
}

/* Passes the lines to the shard. live_tick skips the stream until its send
 * queue has drained, so a slow client costs no extra memory. The stream catches
 * up from the store later. */
static void hand_lines(struct live_stream *stream)
{
    if (stream->lines.len == 0 && !stream->over)
        return;
    atomic_store(&stream->with_shard, true);
    atomic_fetch_add(&stream->refs, 1);
    shard_post(stream->shard, &stream->task);
}

void live_tick(struct live *live)
{
    take_arriving(live);
    LIST_FOR_EACH (at, &live->streams) {
        struct live_stream *stream = container_of(at, struct live_stream, link);

        if (atomic_load(&stream->gone)) {
            drop_stream(live, stream);
        } else if (!atomic_load(&stream->with_shard) && !stream->over) {
            live_stream_write(stream, live->reader);
            hand_lines(stream);
        }
    }
}

void live_stop(struct live *live)
{
    take_arriving(live);
    LIST_FOR_EACH (at, &live->streams) {
        struct live_stream *stream = container_of(at, struct live_stream, link);

        if (!atomic_load(&stream->with_shard) && !stream->over) {
            live_stream_end(stream, ERR_STOPPED);
            hand_lines(stream);
        }
        drop_stream(live, stream);
    }
}

/* ---- on the shard ---- */

static void on_lines(struct loop_task *task)
{
    struct live_stream *stream = container_of(task, struct live_stream, task);

    if (stream->x != NULL) {
        http_send(stream->x, bytes_of(stream->lines.data, stream->lines.len));
        if (stream->over)
            http_end(stream->x);
    }
    stream->lines.len = 0;
    if (stream->x == NULL || http_queued(stream->x) < HTTP_LOW_BYTES)
        atomic_store(&stream->with_shard, false);
    unref_stream(stream);
}

static void on_stream_drained(struct responder *responder)
{
    struct live_stream *stream =
        container_of(responder, struct live_stream, responder);

    atomic_store(&stream->with_shard, false);
}

static void on_stream_closed(struct responder *responder)
{
    struct live_stream *stream =
        container_of(responder, struct live_stream, responder);

    stream->x = NULL;
    atomic_store(&stream->gone, true);
    unref_stream(stream);
}

static size_t count_of_owner(const struct list *streams, struct bytes owner)
{
    size_t n = 0;

    LIST_FOR_EACH (at, streams) {
        const struct live_stream *stream =
            container_of(at, struct live_stream, link);

        n += bytes_cmp(stream->owner, owner) == 0;
    }
    return n;
}

static bool add_stream(struct live *live, struct live_stream *stream)
{
    bool room;

    pthread_mutex_lock(&live->lock);
    room = live->n < STREAMS_MAX &&
           count_of_owner(&live->streams, stream->owner) +
                   count_of_owner(&live->arriving, stream->owner) <
               STREAMS_OF_ONE_MAX;
    if (room) {
        live->n++;
        list_add(&live->arriving, &stream->link);
    }
    pthread_mutex_unlock(&live->lock);
    return room;
}

void live_reply(struct job *job)
{
    static const struct http_field fields[] = {
        {"content-type", "application/x-ndjson"},
        {"cache-control", "no-store"},
    };
    struct live_stream *stream = job->state;

    stream->shard = job->shard;
    stream->x = job->x;
    stream->task.run = on_lines;
    stream->responder = (struct responder){.closed = on_stream_closed,
                                           .drained = on_stream_drained};
    atomic_store(&stream->refs, 2);
    if (!add_stream(job->console->live, stream)) {
        respond_failure(job->x, ERR_TOO_MANY_REQUESTS, NULL);
        return;
    }
    job->state = NULL;
    http_set_user(job->x, &stream->responder);
    http_begin(job->x, &(struct http_response){
                           .status = 200, .fields = fields, .fields_n = 2});
}

void live_end(struct job *job)
{
    live_stream_free(job->state);
}

/* ---- lifecycle ---- */

struct live *live_open(struct console *console)
{
    struct live *live = mem_zalloc(sizeof(*live));

    live->console = console;
    list_init(&live->streams);
    list_init(&live->arriving);
    CHECK(pthread_mutex_init(&live->lock, NULL) == 0);
    CHECK(mvcc_reader_open(console->mvcc, &live->reader) == 0);
    return live;
}

void live_close(struct live *live)
{
    mvcc_reader_close(live->reader);
    (void)pthread_mutex_destroy(&live->lock);
    free(live);
}
