/* Connects a client connection to its nghttp2 session, and dispatches the
 * session's events to the streams. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/units.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define RAPID_RESET_NS (100 * NS_PER_MS)

/* ---- closing the connection ------------------------------------------ */

void session_end(struct http2_session *session, uint32_t code, const char *text)
{
    int32_t last = nghttp2_session_get_last_proc_stream_id(session->ng);

    if (session->ending)
        return;
    session->ending = true;
    (void)nghttp2_submit_goaway(session->ng, NGHTTP2_FLAG_NONE, last, code,
                                (const uint8_t *)text, strlen(text));
    connection_stop_reading(session->connection);
    connection_want_output(session->connection);
}

/* Closes the connection of a client that has exceeded a frame rate limit. */
static void session_abused(struct http2_session *session, enum guard_kind kind)
{
    if (session->ending)
        return;
    guard_ended(session->connection, kind);
    session_end(session, NGHTTP2_ENHANCE_YOUR_CALM, "enhance your calm");
}

/* ---- input ----------------------------------------------------------- */

struct http2_stream *session_stream(struct http2_session *session, int32_t id)
{
    struct http2_stream *last = session->last;

    /* A stream's frames usually arrive consecutively, so the cache saves a
     * lookup in nghttp2's hash table. */
    if (last != NULL && last->id == id)
        return last;
    if (id != 0)
        last = nghttp2_session_get_stream_user_data(session->ng, id);
    else
        last = NULL;
    session->last = last;
    return last;
}

static void session_event_weighing(struct http2_session *session,
                                   enum guard_kind kind, uint32_t weight)
{
    if (!guard_event(&session->guard, kind, weight,
                     shard_now_ns(connection_shard(session->connection))))
        session_abused(session, kind);
}

static void session_event(struct http2_session *session, enum guard_kind kind)
{
    session_event_weighing(session, kind, 1);
}

/* A SETTINGS frame can change the initial window size, which is applied to
 * every stream, so its weight grows with the number of streams. The weight is
 * capped at 20, because clients that estimate the bandwidth send such
 * frames. */
static uint32_t settings_weight(const struct http2_session *session,
                                const nghttp2_frame_hd *hd)
{
    size_t hundreds = hd->length > 0 ? session->streams_n / 100 : 0;

    return 1 + (uint32_t)(hundreds < 19 ? hundreds : 19);
}

/* True if the stream is open and old enough that its reset is not rate limited.
 * A client may cancel thousands of waiting calls at once, whereas a rapid reset
 * attack (CVE-2023-44487) resets streams as soon as they open. */
static bool is_cancellation(struct http2_session *session, int32_t id)
{
    const struct http2_stream *stream = session_stream(session, id);

    return stream != NULL &&
           shard_now_ns(http2_shard(stream)) - stream->opened_ns >=
               RAPID_RESET_NS;
}

/* Called when a frame's header has arrived, before its payload. */
static int on_begin_frame(nghttp2_session *ng, const nghttp2_frame_hd *hd,
                          void *arg)
{
    struct http2_session *session = arg;

    (void)ng;
    if (hd->type != NGHTTP2_CONTINUATION)
        session->block_ns = 0;
    switch (hd->type) {
    case NGHTTP2_DATA:
        if (hd->length == 0 && (hd->flags & NGHTTP2_FLAG_END_STREAM) == 0)
            session_event(session, GUARD_EMPTY_DATA);
        break;
    case NGHTTP2_HEADERS:
        session->block_ns = shard_now_ns(connection_shard(session->connection));
        session->block_id = hd->stream_id;
        break;
    case NGHTTP2_PRIORITY:
        session_event(session, GUARD_PRIORITY);
        /* nghttp2 does not check the stream ID, because it does not use
         * PRIORITY frames. */
        if (hd->stream_id == 0)
            session_end(session, NGHTTP2_PROTOCOL_ERROR, "PRIORITY: stream 0");
        break;
    case NGHTTP2_RST_STREAM:
        if (!is_cancellation(session, hd->stream_id))
            session_event(session, GUARD_RESET);
        break;
    case NGHTTP2_SETTINGS:
        session_event_weighing(session, GUARD_SETTINGS,
                               settings_weight(session, hd));
        break;
    case NGHTTP2_PING:
        if ((hd->flags & NGHTTP2_FLAG_ACK) == 0)
            session_event(session, GUARD_PING);
        break;
    case NGHTTP2_WINDOW_UPDATE:
        session_event(session, GUARD_WINDOW_UPDATE);
        break;
    default:
        break;
    }
    return 0;
}

/* Counts and ignores a frame of an unknown type (RFC 9113, 5.5). */
static int on_unknown_frame(nghttp2_session *ng, void **payload,
                            const nghttp2_frame_hd *hd, void *arg)
{
    (void)ng;
    (void)payload;
    (void)hd;
    session_event(arg, GUARD_UNKNOWN);
    return NGHTTP2_ERR_CANCEL;
}

static int on_begin_headers(nghttp2_session *ng, const nghttp2_frame *frame,
                            void *arg)
{
    struct http2_session *session = arg;
    struct http2_stream *stream;

    if (frame->headers.cat != NGHTTP2_HCAT_REQUEST) {
        session_event(session, GUARD_HEADERS);
        stream = session_stream(session, frame->hd.stream_id);
        /* Trailers must end the stream (RFC 9113, 8.1). */
        if (stream != NULL && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0)
            http2_reset(stream, NGHTTP2_PROTOCOL_ERROR);
        return 0;
    }
    /* A GOAWAY has been submitted. It tells the client that this request is not
     * processed and may be retried, so the request must not be executed. */
    if (session->ending || session->draining)
        return 0;
    stream = stream_new(session, frame->hd.stream_id);
    (void)nghttp2_session_set_stream_user_data(ng, stream->id, stream);
    session->last = stream;
    return 0;
}

static bool is_pseudo(struct bytes name)
{
    return name.len > 0 && name.data[0] == ':';
}

/* Records a content-length header. Returns false if it is invalid or differs
 * from an earlier one. */
static bool take_length(struct http2_stream *stream, struct bytes name,
                        struct bytes value)
{
    uint64_t length;

    if (!field_length(name, value, &length))
        return false;
    if (length == UINT64_MAX)
        return true;
    if (stream->length != UINT64_MAX && stream->length != length)
        return false;
    stream->length = length;
    return true;
}

static int on_request_field(nghttp2_session *ng, const nghttp2_frame *frame,
                            nghttp2_rcbuf *name, nghttp2_rcbuf *value,
                            uint8_t flags, void *arg)
{
    struct http2_stream *stream = session_stream(arg, frame->hd.stream_id);

    (void)ng;
    (void)flags;
    if (stream == NULL)
        return 0;
    if (stream->reset)
        return 0;
    /* Trailers are ignored, but must not contain pseudo-headers. */
    if (frame->headers.cat != NGHTTP2_HCAT_REQUEST) {
        if (is_pseudo(bytes_of_rcbuf(name)))
            http2_reset(stream, NGHTTP2_PROTOCOL_ERROR);
        return 0;
    }
    if (!field_check(&stream->seen, bytes_of_rcbuf(name),
                     bytes_of_rcbuf(value)) ||
        !take_length(stream, bytes_of_rcbuf(name), bytes_of_rcbuf(value)))
        http2_reset(stream, NGHTTP2_PROTOCOL_ERROR);
    else if (!stream_add_field(stream, name, value))
        http2_reset(stream, NGHTTP2_FRAME_SIZE_ERROR);
    return 0;
}

static void announce_request(struct http2_stream *stream)
{
    if (stream->reset)
        return;
    if (!field_is_whole(stream->seen)) {
        http2_reset(stream, NGHTTP2_PROTOCOL_ERROR);
        return;
    }
    guard_requested(&stream->session->guard);
    stream_announce(stream);
}

static int on_frame_read(nghttp2_session *ng, const nghttp2_frame *frame,
                         void *arg)
{
    struct http2_session *session = arg;
    struct http2_stream *stream = session_stream(session, frame->hd.stream_id);

    (void)ng;
    switch (frame->hd.type) {
    case NGHTTP2_HEADERS:
        session->block_ns = 0;
        if (stream != NULL && frame->headers.cat == NGHTTP2_HCAT_REQUEST)
            announce_request(stream);
        break;
    case NGHTTP2_SETTINGS:
        session->greeted = true;
        if ((frame->hd.flags & NGHTTP2_FLAG_ACK) != 0)
            window_acknowledged(session);
        break;
    case NGHTTP2_PING:
        if ((frame->hd.flags & NGHTTP2_FLAG_ACK) != 0)
            session_ping_returned(session);
        else
            session_pinged(session);
        break;
    default:
        break;
    }
    if ((frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
        (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0 && stream != NULL &&
        stream->announced)
        stream_end(stream);
    return 0;
}

static int on_data_chunk(nghttp2_session *ng, uint8_t flags, int32_t id,
                         const uint8_t *data, size_t len, void *arg)
{
    struct http2_stream *stream = session_stream(arg, id);

    (void)flags;
    /* For the connection's window, the data counts as consumed at once: the
     * stream windows provide the backpressure. */
    (void)nghttp2_session_consume_connection(ng, len);
    if (stream != NULL && stream->announced)
        stream_data(stream, bytes_of(data, len));
    return 0;
}

static int on_invalid_frame(nghttp2_session *ng, const nghttp2_frame *frame,
                            int error, void *arg)
{
    struct http2_session *session = arg;

    (void)ng;
    (void)frame;
    (void)error;
    session->block_ns = 0;
    session_event(session, GUARD_INVALID);
    return 0;
}

static int on_stream_close(nghttp2_session *ng, int32_t id, uint32_t code,
                           void *arg)
{
    struct http2_session *session = arg;
    struct http2_stream *stream = session_stream(session, id);

    if (stream == NULL)
        return 0;
    (void)nghttp2_session_set_stream_user_data(ng, id, NULL);
    stream_close(stream, stream->local_ended && code == NGHTTP2_NO_ERROR);
    if (session->draining && session->streams_n == 0)
        connection_want_output(session->connection);
    return 0;
}

/* ---- output ---------------------------------------------------------- */

/* If a response ends before its request does, sends RST_STREAM to tell the
 * client that the rest is not needed. The exception is a body whose
 * content-length fits in one window: it is already in flight, and curl would
 * treat the reset as a failure. */
static int on_frame_sent(nghttp2_session *ng, const nghttp2_frame *frame,
                         void *arg)
{
    struct http2_session *session = arg;
    struct http2_stream *stream;

    if (frame->hd.type == NGHTTP2_RST_STREAM)
        order_reset(&session->order, frame->hd.stream_id);
    if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA)
        return 0;
    session->sent_since_ping = true;
    if (frame->hd.type == NGHTTP2_HEADERS)
        guard_sent(&session->guard, 0);
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0)
        return 0;
    guard_completed(&session->guard);
    stream = session_stream(session, frame->hd.stream_id);
    if (stream == NULL)
        return 0;
    stream->local_ended = true;
    if (stream->remote_ended)
        return 0;
    stream->long_lived = false;
    if (http2_length(stream) <= HTTP2_STREAM_WINDOW)
        stream_unsettled(stream);
    else
        (void)nghttp2_submit_rst_stream(ng, NGHTTP2_FLAG_NONE, stream->id,
                                        NGHTTP2_NO_ERROR);
    return 0;
}

void http2_reset(struct http2_stream *stream, uint32_t code)
{
    if (stream->reset)
        return;
    stream->reset = true;
    stream_settled(stream);
    (void)nghttp2_submit_rst_stream(stream->session->ng, NGHTTP2_FLAG_NONE,
                                    stream->id, code);
    connection_want_output(stream->session->connection);
}

/* ---- open and close -------------------------------------------------- */

/* Created once, and shared by all sessions. */
static nghttp2_session_callbacks *callbacks;
static nghttp2_option *option;
static pthread_once_t once = PTHREAD_ONCE_INIT;

static void make_callbacks(void)
{
    nghttp2_session_callbacks *cb;
    int err = nghttp2_session_callbacks_new(&cb);

    CHECK(err == 0);
    nghttp2_session_callbacks_set_on_begin_frame_callback(cb, on_begin_frame);
    nghttp2_session_callbacks_set_on_begin_headers_callback(cb,
                                                            on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback2(cb, on_request_field);
    nghttp2_session_callbacks_set_on_frame_recv_callback(cb, on_frame_read);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(cb,
                                                              on_data_chunk);
    nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(
        cb, on_invalid_frame);
    nghttp2_session_callbacks_set_unpack_extension_callback(cb,
                                                            on_unknown_frame);
    nghttp2_session_callbacks_set_on_stream_close_callback(cb, on_stream_close);
    nghttp2_session_callbacks_set_on_frame_send_callback(cb, on_frame_sent);
    nghttp2_session_callbacks_set_send_data_callback(cb, body_send);
    callbacks = cb;
}

static void make_once(void)
{
    make_callbacks();
    option = greeting_option();
}

static void *session_open(struct connection *connection, void *arg)
{
    struct http2_session *session = mem_zalloc(sizeof(*session));
    nghttp2_mem memory;
    int err = pthread_once(&once, make_once);

    CHECK(err == 0);
    session->connection = connection;
    session->config = arg;
    input_open(session);
    list_init(&session->all);
    list_init(&session->unsettled);
    session->opened_ns = shard_now_ns(connection_shard(connection));
    session->quiet_until_ns = atomic_load(&session->config->quiet_until_ns);
    guard_open(&session->guard, session->opened_ns);
    order_open(&session->order);
    memory = memory_of(session);
    err = nghttp2_session_server_new3(&session->ng, callbacks, session, option,
                                      &memory);
    CHECK(err == 0);
    greeting_send(session);
    session_watch(session);
    connection_want_output(connection);
    return session;
}

/* Passes input to nghttp2. Returns false if the connection is closing because
 * of an nghttp2 error. */
static bool give_to_library(struct http2_session *session, const uint8_t *data,
                            size_t len)
{
    ssize_t n = nghttp2_session_mem_recv(session->ng, data, len);

    if (n == NGHTTP2_ERR_FLOODED)
        session_abused(session, GUARD_PING);
    else if (n == NGHTTP2_ERR_TOO_MANY_CONTINUATIONS)
        session_abused(session, GUARD_HEADERS);
    else if (n < 0)
        connection_abort(session->connection);
    order_read(&session->order);
    return n >= 0;
}

bool session_parse(struct http2_session *session, const uint8_t *data,
                   size_t len)
{
    /* Pass the input in parts, because the validity of a frame can depend on
     * the effect of earlier frames. */
    while (len > 0 && !session->ending) {
        uint32_t error;
        size_t n =
            frame_order_check(&session->order, session->ng, data, len, &error);

        if (error != NGHTTP2_NO_ERROR) {
            session_end(session, error,
                        "frame is not valid in the stream's state");
            break;
        }
        if (!give_to_library(session, data, n))
            break;
        data += n;
        len -= n;
    }
    if (nghttp2_session_want_write(session->ng) != 0 ||
        nghttp2_session_want_read(session->ng) == 0)
        connection_want_output(session->connection);
    return !session->ending && !connection_is_closing(session->connection);
}

static bool is_over(const struct http2_session *session)
{
    if (nghttp2_session_want_write(session->ng) != 0)
        return false;
    return session->ending || (session->draining && session->streams_n == 0) ||
           nghttp2_session_want_read(session->ng) == 0;
}

static bool stays_quiet(struct http2_session *session)
{
    if (session->quiet_until_ns <=
            shard_now_ns(connection_shard(session->connection)) ||
        session->streams_n > 0 || session->draining || session->ending)
        session->quiet_until_ns = 0;
    return session->quiet_until_ns != 0;
}

static bool session_output(void *state)
{
    struct http2_session *session = state;
    struct connection *c = session->connection;

    if (session->quiet_until_ns != 0 && stays_quiet(session))
        return false;
    while (connection_room(c) > 0) {
        const uint8_t *data;
        ssize_t n = nghttp2_session_mem_send(session->ng, &data);

        if (n < 0) {
            connection_abort(c);
            return false;
        }
        if (n == 0)
            break;
        connection_put(c, data, (size_t)n);
    }
    if (is_over(session)) {
        connection_finish(c);
        return false;
    }
    /* If the queue is full, nghttp2 may have more output, so request another
     * call. */
    return connection_room(c) == 0;
}

static void session_drain(void *state)
{
    static const char reason[] = "graceful_stop";
    struct http2_session *session = state;
    int32_t last = nghttp2_session_get_last_proc_stream_id(session->ng);

    /* Skip the GOAWAY if one has already been submitted, because a later one
     * must not raise the last stream ID. */
    if (session->ending || session->draining)
        return;
    session->draining = true;
    order_drain(&session->order);
    (void)nghttp2_submit_goaway(session->ng, NGHTTP2_FLAG_NONE, last,
                                NGHTTP2_NO_ERROR, (const uint8_t *)reason,
                                sizeof(reason) - 1);
    connection_want_output(session->connection);
}

void http2_send_away(struct http2_stream *stream, uint64_t quiet_ns)
{
    if (stream->session->draining)
        return;
    atomic_store(&stream->session->config->quiet_until_ns,
                 shard_now_ns(http2_shard(stream)) + quiet_ns);
    session_drain(stream->session);
}

static bool session_is_idle(const void *state)
{
    const struct http2_session *session = state;

    return session->streams_n == 0;
}

/* nghttp2_session_del does not report the streams that are still open, so they
 * are closed here. */
static void session_closed(void *state)
{
    struct http2_session *session = state;
    struct list *first;

    input_close(session);
    while ((first = list_first(&session->all)) != NULL)
        stream_close(container_of(first, struct http2_stream, in_all), false);
    (void)budget_set_window(session->account->part, &session->wide, 0);
    shard_timer_clear(connection_shard(session->connection), &session->timer);
    nghttp2_session_del(session->ng);
    free(session);
}

const struct connection_protocol http2_protocol = {
    .open = session_open,
    .input = input_take,
    .ping = session_ping,
    .output = session_output,
    .drain = session_drain,
    .is_idle = session_is_idle,
    .closed = session_closed,
};
