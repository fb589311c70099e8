/* Implements KV.RangeStream, which returns a range in chunks at one revision.
 *
 *   open --barrier--> chunk --posted, or drained--> chunk ... --> finish
 *
 * The next chunk is read only when the call's send queue is not full. Each
 * chunk is a separate task, so that the shard serves other calls in between.
 * The call is held (rpc_hold) while a task is pending. */
#include "range_stream.h"
#include "services/access.h"
#include "services/access_guard.h"

#include "chorad/base/clock.h"
#include "chorad/base/pb.h"

#include <string.h>

/* etcdserverpb.RangeStreamResponse and RangeResponse (proto/rpc_kv.proto). */
enum { STREAM_RESPONSE = 1, RESPONSE_MORE = 3, RESPONSE_COUNT = 4 };

struct range_stream {
    struct rpc_call *call;
    Etcdserverpb__RangeRequest req;
    struct call_barrier barrier;
    int err; /* the barrier's result */
    struct loop_task turn;
    bool posted; /* the barrier or `turn` is pending */
    bool over;
    bool begun;
    struct access access;
    struct access_guard guard;
    struct buf from; /* the next chunk's start key; empty for the first chunk */
    int64_t rev;
    int64_t header_rev; /* the current revision when the first chunk was read */
    int64_t limit;      /* the key limit of the next chunk */
    int64_t left;       /* keys that may still be sent */
    int64_t sent;
};

int64_t range_stream_limit(int64_t limit, size_t bytes, uint64_t target_bytes)
{
    if (bytes < target_bytes / 2)
        return limit > INT64_MAX / 2 ? INT64_MAX : limit * 2;
    if (bytes > target_bytes * 2)
        limit /= 2;
    return limit > 0 ? limit : 1;
}

static struct bytes start_key(const struct range_stream *s)
{
    if (s->from.len > 0)
        return bytes_of(s->from.data, s->from.len);
    return codec_bytes(s->req.key);
}

/* Wraps `kvs` in a RangeStreamResponse and sends it. Only the last response has
 * the fields header, more and count. */
static void send_range_piece(struct range_stream *s, struct bytes kvs,
                             bool last, bool more, int64_t count)
{
    struct rpc_call *call = s->call;
    struct buf head = {0};
    struct rpc_piece pieces[4];
    uint8_t prefix[16];
    uint8_t tail[24];
    uint8_t *end = tail;

    if (last) {
        struct apply_header header = node_header(services_of(call)->node);

        header.revision = s->header_rev;
        apply_put_header(&head, &header);
        end = pb_put_u64(end, RESPONSE_MORE, more);
        end = pb_put_u64(end, RESPONSE_COUNT, (uint64_t)count);
    }
    size_t tail_len = (size_t)(end - tail);
    end = pb_put_len(prefix, STREAM_RESPONSE, head.len + kvs.len + tail_len);
    pieces[0] =
        (struct rpc_piece){bytes_of(prefix, (size_t)(end - prefix)), NULL};
    pieces[1] = (struct rpc_piece){bytes_of(head.data, head.len), NULL};
    pieces[2] = (struct rpc_piece){kvs, NULL};
    pieces[3] = (struct rpc_piece){bytes_of(tail, tail_len), NULL};
    rpc_send(call, pieces, 4);
    buf_close(&head);
}

/* Reads and sends the next chunk. */
static int next_piece(struct range_stream *s, bool *last)
{
    struct rpc_call *call = s->call;
    struct buf *out = rpc_scratch(call->shard);
    struct query_chunk chunk = {.rev = s->rev};
    struct arena arena = {0};
    uint64_t begin_ns = clock_mono_ns();
    bool more;
    int err;

    chunk.is_last = s->limit >= s->left;
    chunk.limit = chunk.is_last ? s->left : s->limit;
    err = query_range_chunk(access_reader(&s->access), &s->req, start_key(s),
                            &arena, &chunk, out);
    call_observe_range(call, err == 0, clock_mono_ns() - begin_ns);
    /* The first chunk has chosen the revision only now, after the guard's check. */
    if (err == 0 && s->header_rev == 0 && access_is_stale(&s->access))
        err = access_range(call, codec_bytes(s->req.key),
                           codec_bytes(s->req.range_end), &s->access);
    if (err < 0)
        goto out;
    if (s->header_rev == 0)
        s->header_rev = chunk.current_rev;
    s->rev = chunk.rev;
    s->left -= chunk.sent;
    more = !s->req.count_only && chunk.count > chunk.sent;
    *last = !more || s->left == 0;
    send_range_piece(s, bytes_of(out->data, out->len), *last, more,
                     s->sent + chunk.count);
    s->sent += chunk.sent;
    s->limit = range_stream_limit(chunk.limit, out->len,
                                  service_limits()->chunk_bytes);
    /* The smallest key after the last one is that key plus a zero byte. */
    s->from.len = 0;
    buf_append(&s->from, chunk.last_key.data, chunk.last_key.len);
    buf_append(&s->from, "", 1);
out:
    arena_close(&arena);
    return err;
}

static void post_stream_turn(struct range_stream *s)
{
    s->posted = true;
    rpc_hold(s->call);
    rpc_post(s->call->shard, &s->turn);
}

static struct range_stream *range_stream_of_guard(struct access_guard *guard)
{
    return container_of(guard, struct range_stream, guard);
}

static bool may_read_range(struct access_guard *guard,
                           const struct auth_who *who)
{
    const Etcdserverpb__RangeRequest *req = &range_stream_of_guard(guard)->req;

    return access_guard_may_read(guard, who, codec_bytes(req->key),
                                 codec_bytes(req->range_end));
}

static void resume_range_stream(struct access_guard *guard)
{
    range_stream_drained(guard->call);
}

static void finish_stream(struct range_stream *s, int err)
{
    access_guard_close(&s->guard);
    rpc_finish(s->call, err);
}

static void end_range_stream(struct access_guard *guard, int err)
{
    finish_stream(range_stream_of_guard(guard), err);
}

static int permit_stream(struct range_stream *s)
{
    static const struct access_guard_kind guarded = {.may_read = may_read_range,
                                                     .resume =
                                                         resume_range_stream,
                                                     .end = end_range_stream};

    access_guard_open(&s->guard, s->call, &guarded);
    return access_range(s->call, codec_bytes(s->req.key),
                        codec_bytes(s->req.range_end), &s->access);
}

static void advance_stream(struct range_stream *s)
{
    int err = s->begun ? 0 : permit_stream(s);
    bool last = false;

    s->begun = true;
    if (err == 0 && !access_guard_permits(&s->guard))
        return;
    if (err == 0)
        err = next_piece(s, &last);
    if (err < 0 || last)
        finish_stream(s, err);
    else if (!call_is_full(s->call))
        post_stream_turn(s);
}

static void run_stream_turn(struct loop_task *task)
{
    struct range_stream *s = container_of(task, struct range_stream, turn);
    struct rpc_call *call = s->call;

    s->posted = false;
    if (!s->over) {
        if (s->err < 0)
            rpc_finish(call, s->err);
        else
            advance_stream(s);
    }
    /* range_stream_done does not free `from` while `posted` is set. */
    if (s->over && !s->posted)
        buf_close(&s->from);
    rpc_release(call);
}

static void begin_stream(struct call_barrier *barrier, int err)
{
    struct range_stream *s =
        container_of(barrier, struct range_stream, barrier);

    s->err = err;
    run_stream_turn(&s->turn);
}

static int check_stream(const Etcdserverpb__RangeRequest *req)
{
    int err = request_check_range(req);

    if (err < 0)
        return err;
    if (req->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND ||
        (req->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND &&
         req->sort_target != ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY))
        return ERR_STREAM_SORT;
    if (req->min_mod_revision != 0 || req->max_mod_revision != 0 ||
        req->min_create_revision != 0 || req->max_create_revision != 0)
        return ERR_STREAM_FILTER;
    return 0;
}

void range_stream_open(struct rpc_call *call)
{
    struct range_stream *s = arena_zalloc(&call->arena, sizeof(*s));
    int err;

    s->call = call;
    call->state = s;
    if (request_read_range(call->request, &s->req) < 0) {
        call_fail_malformed(call);
        return;
    }
    rpc_load_set_key(call, start_key(s));
    err = check_stream(&s->req);
    if (err < 0) {
        rpc_finish(call, err);
        return;
    }
    s->rev = s->req.revision;
    s->left = s->req.limit > 0 ? s->req.limit : INT64_MAX;
    s->limit = service_limits()->first_chunk_keys;
    s->turn.run = run_stream_turn;
    s->barrier.call = call;
    s->barrier.then = begin_stream;
    s->posted = true;
    rpc_hold(call);
    if (s->req.serializable)
        begin_stream(&s->barrier, 0);
    else
        call_barrier(&s->barrier);
}

void range_stream_drained(struct rpc_call *call)
{
    struct range_stream *s = call->state;

    if (!s->posted)
        post_stream_turn(s);
}

void range_stream_done(struct rpc_call *call)
{
    struct range_stream *s = call->state;

    s->over = true;
    access_guard_close(&s->guard);
    if (!s->posted)
        buf_close(&s->from);
}
