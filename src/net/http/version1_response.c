/* Sends HTTP/1.1 responses: complete, chunked, or as a protocol upgrade. */
#include "internal.h"

#include <stdio.h>
#include <string.h>

static bool is_connect(const struct http1_reader *reader)
{
    return strcmp(http1_method(reader), "CONNECT") == 0;
}

/* True if another parser could place the end of the request elsewhere, and so
 * misread the bytes that follow. The reader ignores the body of a CONNECT
 * request, whatever its length, and HTTP/1.0 has no transfer codings (RFC 9112,
 * 6.1). */
static bool is_end_disputed(const struct http1_reader *reader)
{
    return (is_connect(reader) && http1_has_body(reader)) ||
           (reader->minor == 0 && reader->chunked);
}

/* True if the connection must close after the response. An unread rest of the
 * request body is discarded to keep the connection open, unless it exceeds
 * UNWANTED_MAX or the client may never send it. */
static bool talk_closes(const struct talk *t)
{
    if (!t->reader.keep_alive || t->draining || t->broken ||
        is_end_disputed(&t->reader))
        return true;
    if (!talk_has_more(t))
        return false;
    return t->expects || t->ended || t->unwanted > UNWANTED_MAX ||
           (!t->reader.chunked && t->reader.left > UNWANTED_MAX);
}

static void put_talk_head(struct talk *t, const struct http_response *response,
                          bool streams)
{
    struct head1 head = {
        .x = &t->x,
        .response = response,
        .minor = t->reader.minor,
        .streams = streams,
        .upgrades = t->next != NULL,
    };

    /* For HTTP/1.0, closing the connection marks the end of a streamed
     * response. */
    t->closes =
        talk_closes(t) || (streams && !t->x.bodiless && head.minor == 0);
    head.closes = t->closes && !head.upgrades;
    talk_begin_output(t);
    head1_put(t->connection, &head);
}

/* Marks the response as complete. The rest of the request body is discarded,
 * subject to a timeout. */
static void response_is_whole(struct talk *t)
{
    t->state = t->next != NULL ? UPGRADING : SENDING;
    talk_wait_for_body(t);
}

static void unref_http1_body(void *owner)
{
    shared_unref(owner);
}

static void put_http1_response(struct http_exchange *x,
                               const struct http_response *response)
{
    struct talk *t = talk_of(x);

    put_talk_head(t, response, false);
    response_is_whole(t);
    if (x->bodiless)
        return;
    if (response->shared != NULL)
        connection_put_ref(t->connection, response->body, unref_http1_body,
                           shared_ref(response->shared));
    else
        connection_put(t->connection, response->body.data, response->body.len);
}

static void begin_http1_stream(struct http_exchange *x,
                               const struct http_response *response)
{
    put_talk_head(talk_of(x), response, true);
}

static void send_http1_part(struct http_exchange *x, struct bytes part)
{
    struct talk *t = talk_of(x);
    char size[24];

    talk_begin_output(t);
    if (t->reader.minor == 0) {
        connection_put(t->connection, part.data, part.len);
        return;
    }
    connection_put(t->connection, size,
                   (size_t)snprintf(size, sizeof(size), "%zx\r\n", part.len));
    connection_put(t->connection, part.data, part.len);
    connection_put(t->connection, "\r\n", 2);
}

static void end_http1_stream(struct http_exchange *x)
{
    struct talk *t = talk_of(x);

    talk_begin_output(t);
    if (!x->bodiless && t->reader.minor > 0)
        head1_put_end(t->connection, x);
    response_is_whole(t);
}

static size_t http1_queued(const struct http_exchange *x)
{
    return connection_queued(container_of(x, const struct talk, x)->connection);
}

static void abort_http1(struct http_exchange *x)
{
    talk_of(x)->state = OVER;
    connection_abort(talk_of(x)->connection);
}

static const char *http1_field_value(struct http_exchange *x, const char *name)
{
    return http1_value(&talk_of(x)->reader, name);
}

/* ---- upgrades -------------------------------------------------------- */

static bool talk_wants_upgrade(const struct http_exchange *x)
{
    const struct talk *t = container_of(x, const struct talk, x);

    return t->reader.minor > 0 && t->reader.upgrade &&
           !is_connect(&t->reader) && !talk_has_more(t);
}

static void set_next_protocol(struct http_exchange *x,
                              const struct connection_protocol *protocol,
                              void *arg)
{
    talk_of(x)->next = protocol;
    talk_of(x)->next_arg = arg;
}

const struct http_version version1 = {
    .value = http1_field_value,
    .response = put_http1_response,
    .begin = begin_http1_stream,
    .send = send_http1_part,
    .end = end_http1_stream,
    .queued = http1_queued,
    .backlog = http1_queued,
    .abort = abort_http1,
    .pause = talk_pause,
    .wants_upgrade = talk_wants_upgrade,
    .upgrade = set_next_protocol,
};
