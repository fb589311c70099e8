/* Manages HTTP/2 streams: request headers, flow control and memory limits. */
#include "internal.h"

#include "chorad/base/check.h"

#include <stdlib.h>
#include <string.h>

/* Fields of a request together, as RFC 9113 counts them. */
#define HEADER_BYTES_MAX ((uint32_t)64 * 1024)
/* Limits on a connection's streams that wait for the client; beyond them, the
 * longest idle one is reset. Clients such as h2load send the headers of all
 * their requests before any body, so up to UNSETTLED_MAX streams are allowed
 * while they hold little data, and UNSETTLED_MIN in any case. */
#define UNSETTLED_MIN 4096
#define UNSETTLED_MAX 32768
#define UNSETTLED_BYTES_MAX ((size_t)256 * 1024 * 1024)
/* Room that a connection has for messages under way. One that is longer gets
 * it when there is no other. */
#define ROOM_BYTES ((size_t)8 * 1024 * 1024)

/* ---- life ------------------------------------------------------------ */

static void link_unsettled(struct http2_stream *s)
{
    s->unsettled = true;
    s->since_ns = shard_now_ns(http2_shard(s));
    list_add(&s->session->unsettled, &s->in_unsettled);
    s->session->unsettled_n++;
    s->session->unsettled_bytes += s->charged;
}

void stream_settled(struct http2_stream *s)
{
    if (!s->unsettled)
        return;
    s->unsettled = false;
    list_remove(&s->in_unsettled);
    s->session->unsettled_n--;
    s->session->unsettled_bytes -= s->charged;
}

void stream_touch(struct http2_stream *s)
{
    if (!s->unsettled || s->session->unsettled.prev == &s->in_unsettled) {
        s->since_ns = shard_now_ns(http2_shard(s));
        return;
    }
    stream_settled(s);
    link_unsettled(s);
}

static void limit_unsettled(struct http2_session *session)
{
    while (session->unsettled_n > UNSETTLED_MAX ||
           (session->unsettled_n > UNSETTLED_MIN &&
            session->unsettled_bytes > UNSETTLED_BYTES_MAX)) {
        struct http2_stream *oldest = stream_oldest(session);

        /* http2_reset ignores a stream that is reset already. */
        stream_settled(oldest);
        http2_reset(oldest, NGHTTP2_ENHANCE_YOUR_CALM);
    }
}

static void make_unsettled(struct http2_stream *s)
{
    link_unsettled(s);
    limit_unsettled(s->session);
}

/* Body bytes beyond one window are bounded by ROOM_BYTES instead. */
static void charge_request(struct http2_stream *s)
{
    size_t before = s->charged;

    s->charged = s->header_bytes + (size_t)(s->received < HTTP2_STREAM_WINDOW
                                                ? s->received
                                                : HTTP2_STREAM_WINDOW);
    if (!s->unsettled)
        return;
    s->session->unsettled_bytes += s->charged - before;
    limit_unsettled(s->session);
}

void stream_unsettled(struct http2_stream *s)
{
    s->patient = false;
    if (!s->unsettled)
        make_unsettled(s);
}

struct http2_stream *stream_new(struct http2_session *session, int32_t id)
{
    struct http2_stream *s =
        shard_alloc(connection_shard(session->connection), sizeof(*s));

    /* The fields behind are more than half of it, and mostly few of them are
     * used. */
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
    make_unsettled(s);
    return s;
}

/* The handler hears of it while the request's fields are still there. */
void stream_close(struct http2_stream *s, bool clean)
{
    stream_settled(s);
    http2_expect(s, 0);
    if (s->announced)
        s->handler->on_closed(s, clean);
    body_close(s);
    list_remove(&s->in_all);
    s->session->streams_n--;
    if (s->session->last == s)
        s->session->last = NULL;
    for (unsigned i = 0; i < s->kept_n; i++) {
        nghttp2_rcbuf_decref(s->kept[i].name);
        nghttp2_rcbuf_decref(s->kept[i].value);
    }
    arena_close(&s->arena);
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

/* What the library holds for a short field is several times as long, so that
 * the bound on bytes wouldn't bound the memory of many. */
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

    /* 32 for each field (RFC 9113, 6.5.2): empty ones cost memory as well. */
    s->header_bytes += (uint32_t)(n.len + v.len) + 32;
    if (s->header_bytes > HEADER_BYTES_MAX)
        return false;
    charge_request(s);
    field = s->kept_n < FIELDS_KEPT ? keep_field(s, name, value)
                                    : copy_field(s, n, v);
    field->next = NULL;
    *s->fields_tail = field;
    s->fields_tail = (struct http2_field **)(uintptr_t)&field->next;
    return true;
}

static void open_window(struct http2_stream *s)
{
    if (s->held || s->waiting || s->unconsumed == 0)
        return;
    (void)nghttp2_session_consume_stream(s->session->ng, s->id, s->unconsumed);
    s->unconsumed = 0;
    connection_want_output(s->session->connection);
}

void stream_data(struct http2_stream *s, struct bytes data)
{
    stream_touch(s);
    s->unconsumed += data.len;
    s->received += data.len;
    charge_request(s);
    if (s->received > s->length)
        http2_reset(s, NGHTTP2_PROTOCOL_ERROR);
    if (!s->reset)
        s->handler->on_data(s, data);
    /* A WINDOW_UPDATE for each DATA frame would double the number of frames. */
    if (!s->remote_ended && s->unconsumed >= HTTP2_STREAM_WINDOW / 4)
        open_window(s);
}

void stream_end(struct http2_stream *s)
{
    if (s->remote_ended)
        return;
    s->remote_ended = true;
    /* RFC 9113, 8.1.1. */
    if (s->length != UINT64_MAX && s->received != s->length)
        http2_reset(s, NGHTTP2_PROTOCOL_ERROR);
    if (!s->reset)
        s->handler->on_end(s);
}

/* ---- room ------------------------------------------------------------ */

static void give_room(struct http2_stream *s)
{
    struct http2_session *session = s->session;

    session->room_taken += s->expected;
    /* A window stays as large as it once was. A patient stream goes on behind
     * this message, where nobody may be reading: it gets through by the
     * ordinary window. Never shrink a window: it is 64 KiB until the client has
     * acknowledged our SETTINGS, and shrinking it twice stalls the stream. */
    if (!s->patient &&
        (int64_t)s->expected >
            nghttp2_session_get_stream_effective_local_window_size(session->ng,
                                                                   s->id))
        (void)nghttp2_session_set_local_window_size(
            session->ng, NGHTTP2_FLAG_NONE, s->id,
            (int32_t)(s->expected < INT32_MAX / 2 ? s->expected
                                                  : INT32_MAX / 2));
    open_window(s);
    connection_want_output(session->connection);
}

static bool has_message_room(const struct http2_session *session, size_t len)
{
    /* A message longer than all the room still gets through, alone. */
    return session->room_taken == 0 || session->room_taken + len <= ROOM_BYTES;
}

static void give_waiting_room(struct http2_session *session)
{
    struct list *first;

    while ((first = list_first(&session->waiting)) != NULL) {
        struct http2_stream *s =
            container_of(first, struct http2_stream, in_waiting);

        if (!has_message_room(session, s->expected))
            return;
        list_remove(first);
        s->waiting = false;
        /* Until now it was we who kept the client waiting. */
        stream_touch(s);
        give_room(s);
    }
}

void http2_expect(struct http2_stream *s, size_t len)
{
    struct http2_session *session = s->session;

    if (s->waiting)
        list_remove(&s->in_waiting);
    else if (s->expected > 0)
        session->room_taken -= s->expected;
    s->waiting = false;
    s->expected = len;
    if (len > 0 && list_is_empty(&session->waiting) &&
        has_message_room(session, len)) {
        give_room(s);
    } else if (len > 0) {
        s->waiting = true;
        list_add(&session->waiting, &s->in_waiting);
    }
    give_waiting_room(session);
}

void http2_hold(struct http2_stream *s, bool hold)
{
    s->held = hold;
    if (!hold && !s->remote_ended)
        open_window(s);
}

void http2_settle(struct http2_stream *s)
{
    stream_settled(s);
}

void http2_patient(struct http2_stream *s)
{
    s->patient = true;
}

void http2_allow_pings(struct http2_stream *s)
{
    s->session->pings_allowed = true;
}

/* ---- the small ones -------------------------------------------------- */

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
    /* From inside the first handler's on_request: the new one sees the request
     * as if it were the first. */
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
