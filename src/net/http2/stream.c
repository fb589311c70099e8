/* Manages HTTP/2 streams: their life cycle, request headers and memory limits.
 *
 * A stream is *unsettled* while the server expects more of its request: from
 * its start until the handler calls http2_settle, and again, for example, while
 * a large message arrives. This file charges unsettled streams to the memory
 * budget, and refuses them if it is exceeded. */
#include "internal.h"

#include "chorad/base/check.h"

#include <stdlib.h>
#include <string.h>

/* The limit on the total size of a request's headers, as RFC 9113 counts it. */
#define HEADER_BYTES_MAX ((uint32_t)64 * 1024)
/* An estimate of a stream's fixed memory, including its handler's and nghttp2's
 * state. */
#define STREAM_BYTES ((size_t)2048)

/* ---- lifecycle ------------------------------------------------------- */

/* Updates the stream's charge to the memory budget, which is 0 unless the
 * server is waiting for more of its request. The charge covers the stream's
 * state, its headers and up to HTTP2_STREAM_WINDOW of its body. If more bytes
 * are buffered, it covers all those that `reservation`, the memory reserved for
 * a large message, has not charged. */
static void charge_request(struct http2_stream *s)
{
    size_t body = s->received < HTTP2_STREAM_WINDOW ? (size_t)s->received
                                                    : HTTP2_STREAM_WINDOW;

    if (s->buffered > body + s->reservation.charged)
        body = s->buffered - s->reservation.charged;
    budget_charge(s->session->account, BUDGET_RECEIVING, &s->charged,
                  s->unsettled ? STREAM_BYTES + s->header_bytes + body : 0);
}

void stream_settled(struct http2_stream *s)
{
    if (!s->unsettled)
        return;
    s->unsettled = false;
    list_remove(&s->in_unsettled);
    charge_request(s);
}

void stream_touch(struct http2_stream *s)
{
    s->since_ns = shard_now_ns(http2_shard(s));
    if (!s->unsettled)
        return;
    list_remove(&s->in_unsettled);
    list_add(&s->session->unsettled, &s->in_unsettled);
}

/* Refuses the longest-idle incomplete requests while the budget is exceeded. */
static void limit_unsettled(struct http2_session *session)
{
    struct http2_stream *s;

    while (budget_is_exceeded(session->account, BUDGET_RECEIVING) &&
           (s = stream_oldest(session)) != NULL) {
        stream_settled(s);
        if (s->announced && !s->responded && s->handler->on_refused != NULL) {
            s->handler->on_refused(s);
        } else {
            shard_count_refusal(http2_shard(s));
            http2_reset(s, NGHTTP2_ENHANCE_YOUR_CALM);
        }
    }
}

void stream_unsettled(struct http2_stream *s)
{
    if (s->unsettled)
        return;
    s->unsettled = true;
    s->since_ns = shard_now_ns(http2_shard(s));
    list_add(&s->session->unsettled, &s->in_unsettled);
    charge_request(s);
}

struct http2_stream *stream_new(struct http2_session *session, int32_t id)
{
    struct http2_stream *s =
        shard_alloc(connection_shard(session->connection), sizeof(*s));

    /* Do not zero `kept`: it is large, and keep_field sets each entry before
     * use. */
    memset(s, 0, offsetof(struct http2_stream, kept));
    s->session = session;
    s->id = id;
    s->opened_ns = shard_now_ns(http2_shard(s));
    s->length = UINT64_MAX;
    s->handler = session->config->handler;
    s->arg = session->config->arg;
    s->fields_tail = &s->fields;
    s->tail = &s->head;
    list_add_first(&session->all, &s->in_all);
    session->streams_n++;
    stream_unsettled(s);
    limit_unsettled(session);
    return s;
}

static void release_fields(struct http2_stream *s)
{
    for (unsigned i = 0; i < s->kept_n; i++) {
        nghttp2_rcbuf_decref(s->kept[i].name);
        nghttp2_rcbuf_decref(s->kept[i].value);
    }
    s->kept_n = 0;
    arena_close(&s->arena);
}

void http2_drop_fields(struct http2_stream *s)
{
    /* Keep the headers once the response is finished, because their arena may
     * then also hold the trailers. */
    if (s->finished)
        return;
    release_fields(s);
    s->arena = (struct arena){0};
    s->fields = NULL;
    s->header_bytes = 0;
    charge_request(s);
}

size_t http2_fields_bytes(const struct http2_stream *s)
{
    return s->header_bytes;
}

/* Calls on_closed while the request's headers are still valid. */
void stream_close(struct http2_stream *s, bool clean)
{
    stream_settled(s);
    http2_expect(s, 0);
    if (s->announced)
        s->handler->on_closed(s, clean);
    body_close(s);
    list_remove(&s->in_all);
    s->session->streams_n--;
    connection_note_progress(s->session->connection);
    if (s->session->last == s)
        s->session->last = NULL;
    release_fields(s);
    shard_free(http2_shard(s), s);
}

/* ---- the request ----------------------------------------------------- */

static struct http2_field *keep_field(struct http2_stream *s,
                                      nghttp2_rcbuf *name, nghttp2_rcbuf *value)
{
    struct kept_field *kept = &s->kept[s->kept_n++];

    nghttp2_rcbuf_incref(name);
    nghttp2_rcbuf_incref(value);
    kept->name = name;
    kept->value = value;
    kept->pub.name = bytes_of_rcbuf(name);
    kept->pub.value = bytes_of_rcbuf(value);
    return &kept->pub;
}

/* Copies a header into the arena. nghttp2's buffers for a short header are
 * several times its size, so HEADER_BYTES_MAX would not bound the memory if
 * many of them were kept. */
static struct http2_field *copy_field(struct http2_stream *s, struct bytes name,
                                      struct bytes value)
{
    struct http2_field *field = arena_alloc(&s->arena, sizeof(*field));

    field->name = bytes_of(arena_dup(&s->arena, name.data, name.len), name.len);
    field->value =
        bytes_of(arena_dup(&s->arena, value.data, value.len), value.len);
    return field;
}

bool stream_add_field(struct http2_stream *s, nghttp2_rcbuf *name,
                      nghttp2_rcbuf *value)
{
    struct bytes n = bytes_of_rcbuf(name);
    struct bytes v = bytes_of_rcbuf(value);
    struct http2_field *field;

    /* Each header counts 32 extra bytes (RFC 9113, 6.5.2), because empty ones
     * also cost memory. */
    s->header_bytes += (uint32_t)(n.len + v.len) + 32;
    if (s->header_bytes > HEADER_BYTES_MAX)
        return false;
    field = s->kept_n < FIELDS_KEPT ? keep_field(s, name, value)
                                    : copy_field(s, n, v);
    field->next = NULL;
    *s->fields_tail = field;
    s->fields_tail = (struct http2_field **)(uintptr_t)&field->next;
    return true;
}

void stream_announce(struct http2_stream *s)
{
    charge_request(s);
    s->announced = true;
    s->handler->on_request(s);
    limit_unsettled(s->session);
}

void stream_data(struct http2_stream *s, struct bytes data)
{
    stream_touch(s);
    s->received += data.len;
    s->buffered += data.len;
    budget_progress(&s->reservation, s->buffered);
    charge_request(s);
    limit_unsettled(s->session);
    if (s->received > s->length)
        http2_reset(s, NGHTTP2_PROTOCOL_ERROR);
    if (!s->reset)
        s->handler->on_data(s, data);
    window_consumed(s, data.len);
}

void stream_end(struct http2_stream *s)
{
    if (s->remote_ended)
        return;
    s->remote_ended = true;
    /* The body must match the content-length (RFC 9113, 8.1.1). */
    if (s->length != UINT64_MAX && s->received != s->length)
        http2_reset(s, NGHTTP2_PROTOCOL_ERROR);
    if (!s->reset)
        s->handler->on_end(s);
}

void http2_settle(struct http2_stream *s)
{
    stream_settled(s);
}

void http2_set_long_lived(struct http2_stream *s)
{
    s->long_lived = true;
}

void http2_allow_pings(struct http2_stream *s)
{
    s->session->pings_allowed = true;
}

/* ---- accessors ------------------------------------------------------- */

void *http2_arg(const struct http2_stream *s)
{
    return s->arg;
}

struct connection *http2_connection(const struct http2_stream *s)
{
    return s->session->connection;
}

struct shard *http2_shard(const struct http2_stream *s)
{
    return connection_shard(s->session->connection);
}

void http2_hand_over(struct http2_stream *s,
                     const struct http2_handler *handler, void *arg)
{
    /* This runs inside the first handler's on_request, so the new handler sees
     * the request from its start. */
    s->handler = handler;
    s->arg = arg;
    handler->on_request(s);
}

void http2_set_user(struct http2_stream *s, void *user)
{
    s->user = user;
}

void *http2_user(const struct http2_stream *s)
{
    return s->user;
}

const struct http2_field *http2_fields(const struct http2_stream *s)
{
    return s->fields;
}

uint64_t http2_length(const struct http2_stream *s)
{
    return s->length;
}
