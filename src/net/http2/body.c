/* Sends HTTP/2 responses: headers, body and trailers. nghttp2 requests as much
 * of the body as the client's windows allow, and large pieces are sent without
 * a copy. */
#include "internal.h"

#include "chorad/base/check.h"

#include <stdlib.h>
#include <string.h>

/* Up to this size, a copy costs less than one more element for writev. */
#define COPY_MAX ((size_t)1024)
#define HEADERS_MAX 24
/* The length that nghttp2 requests for one DATA frame if the windows allow
 * it. */
#define FRAME_BYTES ((size_t)16 * 1024)
/* The bounds on the slice size that is requested from a source. */
#define SLICE_MIN ((size_t)1024)
#define SLICE_MAX ((size_t)32 * 1024)

static nghttp2_nv nv_of(const struct http2_header *h)
{
    nghttp2_nv nv = {
        .name = (uint8_t *)(uintptr_t)h->name.data,
        .value = (uint8_t *)(uintptr_t)h->value.data,
        .namelen = h->name.len,
        .valuelen = h->value.len,
        /* http2.h requires the name to be a string literal. */
        .flags = NGHTTP2_NV_FLAG_NO_COPY_NAME,
    };

    if (h->is_literal)
        nv.flags |= NGHTTP2_NV_FLAG_NO_COPY_VALUE;
    return nv;
}

static void submit_response(struct http2_stream *s,
                            const struct http2_header *headers, size_t n,
                            const nghttp2_data_provider *provider)
{
    nghttp2_nv nv[HEADERS_MAX];
    int err;

    CHECK(n <= HEADERS_MAX && !s->responded);
    for (size_t i = 0; i < n; i++)
        nv[i] = nv_of(&headers[i]);
    s->responded = true;
    err = nghttp2_submit_response(s->session->ng, s->id, nv, n, provider);
    CHECK(err != NGHTTP2_ERR_NOMEM);
    connection_want_output(s->session->connection);
}

void http2_go_on(struct http2_stream *s)
{
    const struct http2_header status = {.name = bytes_of(":status", 7),
                                        .value = bytes_of("100", 3),
                                        .is_literal = true};
    nghttp2_nv nv = nv_of(&status);

    CHECK(!s->responded);
    (void)nghttp2_submit_headers(s->session->ng, NGHTTP2_FLAG_NONE, s->id, NULL,
                                 &nv, 1, NULL);
    connection_want_output(s->session->connection);
}

void http2_respond(struct http2_stream *s, const struct http2_header *headers,
                   size_t n)
{
    submit_response(s, headers, n, &body_provider);
}

void http2_respond_only(struct http2_stream *s,
                        const struct http2_header *headers, size_t n)
{
    s->finished = true;
    submit_response(s, headers, n, NULL);
}

/* ---- pieces ---------------------------------------------------------- */

static void set_backlog(struct http2_session *session, size_t bytes)
{
    budget_charge(session->account, BUDGET_SENDING, &session->backlog, bytes);
}

/* Adds `delta` to the stream's queued bytes and to their budget charge. To
 * subtract n, pass 0 - n. */
static void charge_piece(struct http2_stream *s, const struct piece *piece,
                         size_t delta)
{
    struct http2_session *session = s->session;

    s->bytes += delta;
    if (piece->is_shared)
        budget_charge_shared(session->account, &session->shared_backlog,
                             session->shared_backlog + delta);
    else
        set_backlog(session, session->backlog + delta);
}

static void resume_body(struct http2_stream *s)
{
    if (!s->deferred)
        return;
    s->deferred = false;
    (void)nghttp2_session_resume_data(s->session->ng, s->id);
    connection_want_output(s->session->connection);
}

static void queue_piece(struct http2_stream *s, struct piece *piece)
{
    *s->tail = piece;
    s->tail = &piece->next;
    s->last = piece;
    charge_piece(s, piece, piece->len);
    if (http2_queued_bytes(s) >= HTTP2_LOW_BYTES)
        s->above = true;
    resume_body(s);
}

static struct piece *new_piece(struct http2_stream *s, size_t copy_len)
{
    struct piece *piece =
        shard_alloc(http2_shard(s), sizeof(*piece) + copy_len);

    *piece = (struct piece){.shard = http2_shard(s), .refs = 1};
    return piece;
}

void http2_put(struct http2_stream *s, const void *data, size_t len)
{
    struct piece *piece;

    if (len == 0)
        return;
    piece = new_piece(s, len);
    memcpy(piece->copy, data, len);
    piece->data = piece->copy;
    piece->len = len;
    queue_piece(s, piece);
}

void http2_put_ref(struct http2_stream *s, struct bytes bytes,
                   void (*release)(void *owner), void *owner)
{
    struct piece *piece = new_piece(s, 0);

    piece->data = bytes.data;
    piece->len = bytes.len;
    piece->release = release;
    piece->owner = owner;
    queue_piece(s, piece);
}

static void release_shared_piece(void *buffer)
{
    budget_buffer_unref(buffer);
}

void http2_put_shared(struct http2_stream *s, struct bytes bytes,
                      struct shared *shared)
{
    struct piece *piece = new_piece(s, 0);

    piece->data = bytes.data;
    piece->len = bytes.len;
    piece->release = release_shared_piece;
    piece->owner = budget_buffer_ref(s->session->account->part, shared);
    piece->is_shared = true;
    queue_piece(s, piece);
}

static void drop_source(struct http2_stream *s, struct piece *piece)
{
    struct http2_source *source = piece->source;

    piece->source = NULL;
    s->unread -= source->left;
    set_backlog(s->session, s->session->backlog - source->held);
    source->release(source);
}

void http2_put_source(struct http2_stream *s, struct http2_source *source)
{
    struct piece *piece = new_piece(s, 0);

    CHECK(source->left > 0);
    /* An empty piece before the source would never be sent, and would block
     * it. */
    CHECK(s->last == NULL || s->last->len > 0 || s->last->source != NULL);
    piece->source = source;
    s->unread += source->left;
    set_backlog(s->session, s->session->backlog + source->held);
    queue_piece(s, piece);
}

/* Inserts a slice before the source that produced it, at the head of the queue.
 * The last slice replaces the source. */
static void queue_slice(struct http2_stream *s, struct buf slice)
{
    struct piece *piece = s->head;

    if (piece->source->left == 0) {
        drop_source(s, piece);
    } else {
        piece = new_piece(s, 0);
        piece->next = s->head;
        s->head = piece;
    }
    piece->data = slice.data;
    piece->len = slice.len;
    piece->release = free;
    piece->owner = slice.data;
    charge_piece(s, piece, slice.len);
}

/* Reads the next slice from the source at the head of the queue. If the
 * client's windows allow less than a frame, requests only that much (at least
 * SLICE_MIN), because any excess may stay in memory for a long time. */
static int read_source(struct http2_stream *s, size_t len)
{
    struct http2_source *source = s->head->source;
    size_t left = source->left;
    struct buf slice = {0};
    int err;

    if (len >= FRAME_BYTES)
        len = SLICE_MAX;
    else if (len < SLICE_MIN)
        len = SLICE_MIN;
    err = source->read(source, len, &slice);
    s->unread -= left - source->left;
    if (err < 0) {
        buf_close(&slice);
        if (source->may_repeat)
            http2_reset(s, NGHTTP2_REFUSED_STREAM);
        return err;
    }
    CHECK(slice.len > 0);
    queue_slice(s, slice);
    return 0;
}

void http2_message_end(struct http2_stream *s)
{
    CHECK(s->last != NULL);
    s->last->ends_message = true;
    s->messages++;
    if (s->messages >= HTTP2_LOW_PIECES)
        s->above = true;
}

void http2_finish(struct http2_stream *s, const struct http2_header *trailers,
                  size_t n)
{
    CHECK(!s->finished);
    s->finished = true;
    s->trailers = n <= TRAILERS_INLINE
                      ? s->inline_trailers
                      : arena_alloc(&s->arena, n * sizeof(*s->trailers));
    for (size_t i = 0; i < n; i++) {
        s->trailers[i] = nv_of(&trailers[i]);
        if (trailers[i].is_literal || trailers[i].value.len == 0)
            continue;
        s->trailers[i].value =
            arena_dup(&s->arena, trailers[i].value.data, trailers[i].value.len);
    }
    s->trailers_n = n;
    resume_body(s);
}

static void unref_piece(void *arg)
{
    struct piece *piece = arg;

    if (--piece->refs > 0)
        return;
    if (piece->release != NULL)
        piece->release(piece->owner);
    shard_free(piece->shard, piece);
}

static void drop_head(struct http2_stream *s)
{
    struct piece *piece = s->head;

    s->head = piece->next;
    if (s->head == NULL) {
        s->tail = &s->head;
        s->last = NULL;
    }
    if (piece->source != NULL)
        drop_source(s, piece);
    if (piece->ends_message)
        s->messages--;
    unref_piece(piece);
}

void body_close(struct http2_stream *s)
{
    while (s->head != NULL) {
        charge_piece(s, s->head, 0 - s->head->len);
        drop_head(s);
    }
}

size_t http2_backlog(const struct http2_stream *s)
{
    return s->session->backlog + s->session->shared_backlog;
}

size_t http2_queued_bytes(const struct http2_stream *s)
{
    return s->bytes + s->unread;
}

size_t http2_queued_messages(const struct http2_stream *s)
{
    return s->messages;
}

/* ---- nghttp2 callbacks ----------------------------------------------- */

/* Returns the number of queued bytes before the first source, at most `max`. */
static size_t bytes_ready(const struct http2_stream *s, size_t max)
{
    size_t ready = s->unread == 0 ? s->bytes : 0;

    for (const struct piece *p = s->head;
         s->unread > 0 && ready < max && p != NULL && p->source == NULL;
         p = p->next)
        ready += p->len;
    return ready < max ? ready : max;
}

/* The type is nghttp2's. NOLINTNEXTLINE(readability-non-const-parameter) */
static ssize_t body_read(nghttp2_session *ng, int32_t id, uint8_t *to,
                         size_t len, uint32_t *flags,
                         nghttp2_data_source *source, void *arg)
{
    struct http2_stream *s = session_stream(arg, id);

    (void)to;
    (void)source;
    if (s == NULL)
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    if (s->head != NULL && s->head->source != NULL && read_source(s, len) < 0)
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    /* nghttp2 skips the stream until resume_body is called. */
    if (s->bytes == 0 && !s->finished) {
        s->deferred = true;
        return NGHTTP2_ERR_DEFERRED;
    }
    /* body_send takes the data directly from the queued pieces. */
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    len = bytes_ready(s, len);
    if (!s->finished || len < http2_queued_bytes(s))
        return (ssize_t)len;
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    if (s->trailers_n > 0) {
        *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        if (nghttp2_submit_trailer(ng, id, s->trailers, s->trailers_n) != 0)
            return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    return (ssize_t)len;
}

const nghttp2_data_provider body_provider = {.read_callback = body_read};

static void put_piece_part(struct http2_stream *s, struct piece *piece,
                           size_t len)
{
    struct connection *c = s->session->connection;

    if (len <= COPY_MAX) {
        connection_put(c, piece->data, len);
    } else {
        /* The socket may write these bytes long after the stream has closed. */
        piece->refs++;
        connection_put_ref(c, bytes_of(piece->data, len), unref_piece, piece);
    }
    charge_piece(s, piece, 0 - len);
    piece->data += len;
    piece->len -= len;
    if (piece->len == 0)
        drop_head(s);
}

static void notify_drained(struct http2_stream *s)
{
    const struct http2_handler *handler = s->handler;

    if (!s->above || http2_queued_bytes(s) >= HTTP2_LOW_BYTES ||
        s->messages >= HTTP2_LOW_PIECES)
        return;
    /* Notify only once each time the queue falls below the thresholds.
     * Otherwise every frame of a long body would wake the handler. */
    s->above = false;
    if (handler->on_drained != NULL && !s->finished)
        handler->on_drained(s);
}

int body_send(nghttp2_session *ng, nghttp2_frame *frame, const uint8_t *head,
              size_t len, nghttp2_data_source *source, void *arg)
{
    struct http2_session *session = arg;
    struct http2_stream *s = session_stream(session, frame->hd.stream_id);

    (void)ng;
    (void)source;
    if (s == NULL)
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    CHECK(frame->data.padlen == 0 && len <= s->bytes);
    connection_put(session->connection, head, 9);
    while (len > 0) {
        size_t part = s->head->len < len ? s->head->len : len;

        put_piece_part(s, s->head, part);
        len -= part;
    }
    guard_sent(&session->guard, frame->hd.length);
    notify_drained(s);
    /* Pause nghttp2 when the connection's output queue is full. Otherwise it
     * keeps sending no-copy frames until the flow-control windows close, and
     * the client chooses how large those windows are. */
    return connection_room(session->connection) > 0 ? 0 : NGHTTP2_ERR_PAUSE;
}
