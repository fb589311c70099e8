/* Streams the chunks of a snapshot from the producer thread to the client. */
#include "snapshot_rpc.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/pacing.h"
#include "chorad/base/pb.h"
#include "chorad/base/size.h"
#include "chorad/base/units.h"

#include <stdlib.h>
#include <time.h>

/* Field numbers of etcdserverpb.SnapshotResponse
 * (proto/rpc_maintenance.proto). */
enum { RESPONSE_REMAINING = 2, RESPONSE_BLOB = 3, RESPONSE_VERSION = 4 };

/* ---- allocation and references ---- */

/* The stream is not in the call's arena, because the producer and a posted task
 * may use it after the call has been freed. */
static struct snapshot_stream *new_snapshot_stream(struct rpc_call *call)
{
    struct snapshot_stream *s = mem_zalloc(sizeof(*s));
    pthread_condattr_t attr;

    s->services = services_of(call);
    s->shard = call->shard;
    s->call = call;
    s->refs = 1;
    CHECK(pthread_mutex_init(&s->lock, NULL) == 0);
    CHECK(pthread_condattr_init(&attr) == 0);
    CHECK(pthread_condattr_setclock(&attr, CLOCK_MONOTONIC) == 0);
    CHECK(pthread_cond_init(&s->changed, &attr) == 0);
    pthread_condattr_destroy(&attr);
    return s;
}

static void free_snapshot_stream(struct snapshot_stream *s)
{
    for (; s->n > 0; s->n--, s->first++)
        shared_unref(s->pieces[s->first % STREAM_WAITING].blob);
    pthread_cond_destroy(&s->changed);
    pthread_mutex_destroy(&s->lock);
    free(s);
}

/* Drops one reference and unlocks. The last reference frees the stream. */
static void unlock_snapshot_stream(struct snapshot_stream *s)
{
    bool last = --s->refs == 0;

    pthread_mutex_unlock(&s->lock);
    if (last)
        free_snapshot_stream(s);
}

/* ---- on the producer thread ---- */

/* The caller holds the lock. Nothing is posted once `over` is set, because the
 * shard may have exited. */
static void post_stream_turn(struct snapshot_stream *s)
{
    if (s->posted || s->over)
        return;
    s->posted = true;
    s->refs++;
    rpc_post(s->shard, &s->turn);
}

/* Waits until the chunk queue has a free slot. The caller holds the lock. */
static int await_free_slot(struct snapshot_stream *s)
{
    const struct store *store = node_store(s->services->node);
    uint64_t stalled_ns = clock_mono_ns() + STREAM_STALL_NS;

    while (!s->over) {
        uint64_t until_ns = clock_mono_ns() + STREAM_POLL_NS;
        struct timespec until = {(time_t)(until_ns / NS_PER_S),
                                 (long)(until_ns % NS_PER_S)};
        int err = store_check_long_read(store, &s->read, &s->msg);

        if (err < 0 || s->n < STREAM_WAITING)
            return err;
        if (until_ns > stalled_ns)
            return err_set(
                &s->msg, ERR_TIMEOUT,
                "the client did not read the snapshot for %d seconds",
                (int)(STREAM_STALL_NS / NS_PER_S));
        (void)pthread_cond_timedwait(&s->changed, &s->lock, &until);
    }
    return ERR_CANCELED;
}

int snapshot_stream_give(struct snapshot_stream *s, struct shared *blob,
                         uint64_t remaining)
{
    int err;

    pthread_mutex_lock(&s->lock);
    err = await_free_slot(s);
    if (err == 0) {
        s->pieces[(s->first + s->n++) % STREAM_WAITING] =
            (struct snapshot_stream_piece){blob, remaining};
        post_stream_turn(s);
    }
    pthread_mutex_unlock(&s->lock);
    if (err < 0)
        shared_unref(blob);
    return err;
}

static void *run_maker(void *arg)
{
    struct snapshot_stream *s = arg;
    struct admin_service *admin = s->services->admin;
    int err;

    (void)pthread_setname_np(pthread_self(), "snapshot");
    pacing_mark_background();
    err = snapshot_stream_make(s);
    if (err < 0 && err != ERR_CANCELED)
        log_warn("failed to send database snapshot to client",
                 LOG_STR("error",
                         s->msg.text[0] != '\0' ? s->msg.text : err_text(err)));
    pthread_mutex_lock(&s->lock);
    s->made = true;
    s->err = err;
    post_stream_turn(s);
    unlock_snapshot_stream(s);
    pthread_mutex_lock(&admin->snapshots_lock);
    admin->snapshots--;
    pthread_cond_broadcast(&admin->snapshot_ended);
    pthread_mutex_unlock(&admin->snapshots_lock);
    return NULL;
}

static int start_maker(struct snapshot_stream *s)
{
    struct admin_service *admin = s->services->admin;
    pthread_attr_t attr;
    pthread_t thread;
    int err = ERR_TOO_MANY_REQUESTS;

    CHECK(pthread_attr_init(&attr) == 0);
    CHECK(pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED) == 0);
    pthread_mutex_lock(&admin->snapshots_lock);
    /* Take the thread's reference first, because the thread may finish before
     * pthread_create returns. */
    s->refs++;
    if (admin->snapshots < STREAMS_MAX &&
        pthread_create(&thread, &attr, run_maker, s) == 0) {
        admin->snapshots++;
        err = 0;
    } else {
        s->refs--;
    }
    pthread_mutex_unlock(&admin->snapshots_lock);
    pthread_attr_destroy(&attr);
    return err;
}

/* ---- on the shard ---- */

static void send_stream_piece(struct snapshot_stream *s,
                              const struct snapshot_stream_piece *piece)
{
    struct bytes version = bytes_of(s->version, strlen(s->version));
    struct rpc_piece parts[3];
    uint8_t head[24];
    uint8_t tail[SNAPSHOT_VERSION_MAX + 4];
    uint8_t *end = pb_put_u64(head, RESPONSE_REMAINING, piece->remaining);

    end = pb_put_len(end, RESPONSE_BLOB, piece->blob->len);
    parts[0] = (struct rpc_piece){bytes_of(head, (size_t)(end - head)), NULL};
    parts[1] = (struct rpc_piece){bytes_of(piece->blob->data, piece->blob->len),
                                  piece->blob};
    end = pb_put_bytes(tail, RESPONSE_VERSION, version);
    parts[2] = (struct rpc_piece){bytes_of(tail, (size_t)(end - tail)), NULL};
    rpc_send(s->call, parts, 3);
    shared_unref(piece->blob);
}

/* Takes the oldest chunk, if there is one. It wakes the producer immediately,
 * so that the next chunk is produced while this one is sent. */
static bool take_piece(struct snapshot_stream *s,
                       struct snapshot_stream_piece *piece)
{
    bool there;

    pthread_mutex_lock(&s->lock);
    there = s->n > 0;
    if (there) {
        *piece = s->pieces[s->first];
        s->first = (s->first + 1) % STREAM_WAITING;
        s->n--;
        pthread_cond_broadcast(&s->changed);
    }
    pthread_mutex_unlock(&s->lock);
    return there;
}

/* The message text matches etcd's, because operators search for it. */
static void log_sent(const struct snapshot_stream *s)
{
    char *size = size_text(s->total);
    uint64_t took_ns = clock_mono_ns() - s->began_ns;

    log_info("successfully sent database snapshot to client",
             LOG_U64("total-bytes", s->total), LOG_STR("size", size),
             LOG_NS("took", took_ns), LOG_STR("storage-version", s->version));
    free(size);
    metric_observe(s->services->admin->snapshot_took,
                   (double)took_ns / NS_PER_S);
}

static void finish_snapshot_stream(struct snapshot_stream *s, int err)
{
    s->finished = true;
    access_guard_close(&s->guard);
    if (err == 0)
        log_sent(s);
    /* Send the producer's message. The standard text, "request timed out",
     * would not show which limit ended the download. */
    if (err == ERR_TIMEOUT && s->msg.text[0] != '\0')
        rpc_finish_text(s->call, GRPC_UNAVAILABLE, s->msg.text);
    else
        rpc_finish(s->call, err);
}

/* Sends queued chunks until the call's send queue is full. A producer error
 * ends the stream even if that queue is full. */
static void pump_snapshot_stream(struct snapshot_stream *s)
{
    struct snapshot_stream_piece piece;
    bool made;
    int err;

    /* Read `made` before taking chunks. Otherwise the producer could queue its
     * last chunk and finish in between, and the stream would end without that
     * chunk. */
    pthread_mutex_lock(&s->lock);
    made = s->made;
    err = s->err;
    pthread_mutex_unlock(&s->lock);
    if (made && err < 0) {
        finish_snapshot_stream(s, err);
        return;
    }
    if (!access_guard_permits(&s->guard))
        return;
    while (!call_is_full(s->call) && take_piece(s, &piece))
        send_stream_piece(s, &piece);
    if (made && !call_is_full(s->call))
        finish_snapshot_stream(s, 0);
}

static void run_stream_turn(struct loop_task *task)
{
    struct snapshot_stream *s =
        container_of(task, struct snapshot_stream, turn);

    pthread_mutex_lock(&s->lock);
    s->posted = false;
    pthread_mutex_unlock(&s->lock);
    if (!s->over && !s->finished)
        pump_snapshot_stream(s);
    pthread_mutex_lock(&s->lock);
    unlock_snapshot_stream(s);
}

static void resume_snapshot_stream(struct access_guard *guard)
{
    pump_snapshot_stream(container_of(guard, struct snapshot_stream, guard));
}

static void end_snapshot_stream(struct access_guard *guard, int err)
{
    finish_snapshot_stream(container_of(guard, struct snapshot_stream, guard),
                           err);
}

void snapshot_stream_open(struct rpc_call *call)
{
    static const struct access_guard_kind guarded = {
        .resume = resume_snapshot_stream, .end = end_snapshot_stream};
    struct snapshot_stream *s = new_snapshot_stream(call);
    int err;

    call->state = s;
    s->turn.run = run_stream_turn;
    access_guard_open(&s->guard, call, &guarded);
    if (call_unpack(call, &etcdserverpb__snapshot_request__descriptor) ==
            NULL ||
        !access_all(call, &s->access))
        return;
    err = start_maker(s);
    if (err < 0)
        rpc_finish(call, err);
}

void snapshot_stream_drained(struct rpc_call *call)
{
    pump_snapshot_stream(call->state);
}

void snapshot_stream_done(struct rpc_call *call)
{
    struct snapshot_stream *s = call->state;
    struct store *store = node_store(s->services->node);

    access_guard_close(&s->guard);
    pthread_mutex_lock(&s->lock);
    s->over = true;
    s->call = NULL;
    pthread_cond_broadcast(&s->changed);
    unlock_snapshot_stream(s);
    /* Wake the producer in case it is blocked in store_flush_wait_unless. */
    store_flush_canceled(store);
}
