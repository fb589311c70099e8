/* Serves each HTTP/2 stream as an HTTP exchange. */
#include "internal.h"

#include "chorad/base/check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define INTERNAL_ERROR 2 /* RFC 9113, 7 */

/* The limit on a connection's unsent responses. Most responses are built whole
 * in memory, and a client may request any number of them at once. */
#define UNREAD_MAX ((size_t)32 * 1024 * 1024)

struct http2_exchange {
    struct http_exchange x;
    struct http2_stream *stream;
    struct buf held;          /* body received while paused; at most a window */
    struct shard_timer again; /* resumes the delivery of the body */
    bool ended;               /* the client has ended the request */
};

static struct http2_exchange *exchange_of(struct http_exchange *x)
{
    return container_of(x, struct http2_exchange, x);
}

/* ---- the request ----------------------------------------------------- */

static bool has_name(const struct http2_field *field, const char *name)
{
    return field->name.len == strlen(name) &&
           memcmp(field->name.data, name, field->name.len) == 0;
}

static const char *http2_field_value(struct http_exchange *x, const char *name)
{
    const struct http2_field *f = http2_fields(exchange_of(x)->stream);
    /* HTTP/2 clients send :authority instead of Host, but a proxy may have
     * forwarded a Host header. */
    bool host = strcmp(name, "host") == 0;
    char *text;

    while (f != NULL && !has_name(f, name) &&
           !(host && has_name(f, ":authority")))
        f = f->next;
    if (f == NULL)
        return "";
    text = arena_alloc(&x->arena, f->value.len + 1);
    memcpy(text, f->value.data, f->value.len);
    text[f->value.len] = '\0';
    return text;
}

/* ---- the response ---------------------------------------------------- */

static void unref_http2_body(void *owner)
{
    shared_unref(owner);
}

static struct http2_header http2_header_of(const char *name, const char *value)
{
    return (struct http2_header){.name = bytes_of(name, strlen(name)),
                                 .value = bytes_of(value, strlen(value))};
}

/* `length` is the Content-Length, or NULL if it is unknown or does not
 * apply. */
static void put_http2_head(struct http_exchange *x,
                           const struct http_response *response,
                           const char *length)
{
    struct http2_header headers[HTTP_FIELDS_MAX + 3];
    char status[12];
    size_t n = 0;

    CHECK(x->added_n + response->fields_n <= HTTP_FIELDS_MAX);
    (void)snprintf(status, sizeof(status), "%u", response->status);
    headers[n++] = http2_header_of(":status", status);
    for (unsigned i = 0; i < x->added_n; i++)
        headers[n++] = http2_header_of(x->added[i].name, x->added[i].value);
    for (size_t i = 0; i < response->fields_n; i++)
        headers[n++] = http2_header_of(response->fields[i].name,
                                       response->fields[i].value);
    if (length != NULL)
        headers[n++] = http2_header_of("content-length", length);
    headers[n++] = http2_header_of("date", http_date());
    if (x->bodiless || (length != NULL && response->body.len == 0))
        http2_respond_only(exchange_of(x)->stream, headers, n);
    else
        http2_respond(exchange_of(x)->stream, headers, n);
}

/* Stops accepting the request body once the response is complete. The client
 * can send at most one more window. */
static void respond_stream_whole(struct http2_exchange *t)
{
    if (!t->x.taken)
        return;
    http2_expect(t->stream, 0);
    http2_settle(t->stream);
    http2_hold(t->stream, true);
}

/* Aborts the exchange and returns true if the connection has too many unsent
 * response bytes. */
static bool refuse_unread(struct http_exchange *x)
{
    if (http2_backlog(exchange_of(x)->stream) < UNREAD_MAX)
        return false;
    http_abort(x);
    return true;
}

static void put_http2_response(struct http_exchange *x,
                               const struct http_response *response)
{
    struct http2_stream *stream = exchange_of(x)->stream;
    bool has_length = !x->bodiless || response->body.len > 0;
    char length[24];

    if (refuse_unread(x))
        return;
    (void)snprintf(length, sizeof(length), "%zu", response->body.len);
    put_http2_head(x, response, has_length ? length : NULL);
    respond_stream_whole(exchange_of(x));
    if (response->body.len == 0 || x->bodiless)
        return;
    if (response->shared != NULL)
        http2_put_ref(stream, response->body, unref_http2_body,
                      shared_ref(response->shared));
    else
        http2_put(stream, response->body.data, response->body.len);
    http2_finish(stream, NULL, 0);
}

static void begin_http2_stream(struct http_exchange *x,
                               const struct http_response *response)
{
    if (!refuse_unread(x))
        put_http2_head(x, response, NULL);
}

static void send_http2_part(struct http_exchange *x, struct bytes part)
{
    if (!refuse_unread(x))
        http2_put(exchange_of(x)->stream, part.data, part.len);
}

static void end_http2_stream(struct http_exchange *x)
{
    struct http2_header trailers[HTTP_ADDED_MAX];
    size_t n = 0;

    for (unsigned i = x->head_n; i < x->added_n; i++)
        trailers[n++] = http2_header_of(x->added[i].name, x->added[i].value);
    respond_stream_whole(exchange_of(x));
    if (!x->bodiless)
        http2_finish(exchange_of(x)->stream, trailers, n);
}

static size_t http2_queued(const struct http_exchange *x)
{
    return http2_queued_bytes(
        container_of(x, const struct http2_exchange, x)->stream);
}

static size_t http2_exchange_backlog(const struct http_exchange *x)
{
    return http2_backlog(
        container_of(x, const struct http2_exchange, x)->stream);
}

static void abort_http2(struct http_exchange *x)
{
    http2_reset(exchange_of(x)->stream, INTERNAL_ERROR);
}

/* ---- the body -------------------------------------------------------- */

static void pause_http2(struct http_exchange *x)
{
    struct http2_exchange *t = exchange_of(x);

    if (x->paused)
        http2_hold(t->stream, true);
    else
        /* Resume from a timer, so that no callback runs inside
         * http_resume_body. */
        shard_timer_set(x->shard, &t->again, shard_now_ns(x->shard));
}

static void body_is_whole(struct http2_exchange *t)
{
    if (t->x.taken)
        http2_expect(t->stream, 0);
    exchange_whole(&t->x);
}

static void go_on_with_body(struct shard_timer *timer)
{
    struct http2_exchange *t =
        container_of(timer, struct http2_exchange, again);
    struct buf held = t->held;

    if (t->x.paused || t->x.done)
        return;
    t->held = (struct buf){0};
    exchange_body(&t->x, bytes_of(held.data, held.len));
    buf_close(&held);
    if (t->x.paused || t->x.done)
        return;
    http2_hold(t->stream, false);
    if (t->ended)
        body_is_whole(t);
}

static const struct http_version version2 = {
    .value = http2_field_value,
    .response = put_http2_response,
    .begin = begin_http2_stream,
    .send = send_http2_part,
    .end = end_http2_stream,
    .queued = http2_queued,
    .backlog = http2_exchange_backlog,
    .abort = abort_http2,
    .pause = pause_http2,
};

/* ---- the stream ------------------------------------------------------ */

/* Prepares to receive the body. Handlers buffer it until it is complete, so
 * memory is reserved if it may exceed one window. A streamed body
 * (HTTP_ENDLESS) has neither a reservation nor an idle timeout. */
static void wait_for_stream_body(struct http2_exchange *t)
{
    size_t len = t->x.length < t->x.body_max ? t->x.length : t->x.body_max;

    if (t->x.body_max == HTTP_ENDLESS)
        http2_set_long_lived(t->stream);
    else if (len > HTTP2_STREAM_WINDOW)
        http2_expect(t->stream, len);
    if (!t->x.begun &&
        strcmp(http2_field_value(&t->x, "expect"), "100-continue") == 0)
        http2_go_on(t->stream);
}

static void on_stream_request(struct http2_stream *stream)
{
    struct http2_exchange *t = mem_zalloc(sizeof(*t));

    t->x.service = http2_arg(stream);
    t->x.version = &version2;
    t->x.shard = http2_shard(stream);
    t->x.connection = http2_connection(stream);
    t->x.secure = connection_is_secure(http2_connection(stream));
    t->stream = stream;
    shard_timer_init(&t->again, go_on_with_body);
    http2_set_user(stream, t);
    http2_allow_pings(stream);
    if (!exchange_begin(&t->x, http2_field_value(&t->x, ":method"),
                        http2_field_value(&t->x, ":path"),
                        http2_length(stream)))
        http_respond(&t->x, &(struct http_response){.status = 400});
    if (t->x.taken && !t->x.done) {
        wait_for_stream_body(t);
        return;
    }
    /* No more input is needed, so the client may stay idle. It can send at most
     * one window of the unwanted body. */
    http2_settle(stream);
    http2_hold(stream, true);
}

static void on_stream_data(struct http2_stream *stream, struct bytes data)
{
    struct http2_exchange *t = http2_user(stream);

    if (!t->x.taken || t->x.done)
        return;
    if (t->x.paused || t->held.len > 0)
        buf_append(&t->held, data.data, data.len);
    else
        exchange_body(&t->x, data);
}

static void on_stream_end(struct http2_stream *stream)
{
    struct http2_exchange *t = http2_user(stream);

    http2_settle(stream);
    t->ended = true;
    if (!t->x.paused && t->held.len == 0)
        body_is_whole(t);
}

static void on_stream_drained(struct http2_stream *stream)
{
    exchange_taken(&((struct http2_exchange *)http2_user(stream))->x);
}

static void on_stream_closed(struct http2_stream *stream, bool clean)
{
    struct http2_exchange *t = http2_user(stream);

    (void)clean;
    exchange_close(&t->x);
    arena_close(&t->x.arena);
    shard_timer_clear(t->x.shard, &t->again);
    buf_close(&t->held);
    free(t);
}

const struct http2_handler http2_exchanges = {
    .on_request = on_stream_request,
    .on_data = on_stream_data,
    .on_end = on_stream_end,
    .on_drained = on_stream_drained,
    .on_closed = on_stream_closed,
};
