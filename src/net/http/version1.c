/* Serves the HTTP/1.1 requests of a connection, one at a time.
 *
 *   READING --head--> SERVING --response end--> SENDING --sent, read--> READING
 *      |                 |                          |
 *      |                 `--upgrade--> UPGRADING    |
 *      `--malformed, cut off, no keep-alive---------`--> OVER
 *
 * Input that follows the current request is buffered, at most one read of it,
 * and the connection is paused. A client that pipelines many requests therefore
 * fills its socket, not the server's memory. Most clients wait for each
 * response; a request then takes one read and one write, without a pause. */
#include "internal.h"

#include "chorad/base/units.h"

#include <stdlib.h>

/* The timeout for a connection that waits for its next request. */
#define IDLE_NS (120 * NS_PER_S)
/* An exchange ends once fewer bytes of its response than this are unsent. */
#define SENT_BYTES ((size_t)16 * 1024)
/* The most pipelined requests that are handled per loop iteration. */
#define REQUESTS_MAX 16

void talk_finish(struct talk *t)
{
    t->state = OVER;
    talk_wait(t, UINT64_MAX);
    connection_finish(t->connection);
}

/* ---- input that cannot be parsed yet --------------------------------- */

static void keep_rest(struct talk *t, struct bytes in)
{
    buf_append(&t->rest, in.data, in.len);
    if (t->stopped)
        return;
    t->stopped = true;
    connection_pause(t->connection);
}

/* Parses the buffered input. Returns false if there is none, or if it cannot be
 * parsed now. */
static bool read_rest(struct talk *t)
{
    if (t->rest.len == 0 || !talk_reads_on(t))
        return false;
    t->rest_at += talk_read(
        t, bytes_of(t->rest.data + t->rest_at, t->rest.len - t->rest_at));
    if (t->rest_at < t->rest.len)
        return true;
    buf_close(&t->rest);
    t->rest_at = 0;
    t->stopped = false;
    connection_resume(t->connection);
    return true;
}

/* ---- the end of an exchange ------------------------------------------ */

/* Closes the exchange once less than SENT_BYTES is queued. Returns true if
 * reading may continue, and false if too much is still queued or the connection
 * is closing. */
static bool end_exchange(struct talk *t)
{
    if (connection_queued(t->connection) >= SENT_BYTES)
        return false;
    exchange_close(&t->x);
    talk_release_body(t);
    connection_note_progress(t->connection);
    if (t->closes || t->draining || t->broken) {
        talk_finish(t);
        return false;
    }
    if (!t->reader.whole)
        return true;
    http1_next(&t->reader);
    t->state = READING;
    talk_wait(t, IDLE_NS);
    return true;
}

/* Handles the end of the client's input. The client may only have half-closed,
 * so a request still gets its response if the handler has neither called
 * http_take_body nor begun a streamed response. */
static void input_is_over(struct talk *t)
{
    const char *why = talk_has_more(t) ? "unexpected EOF" : "context canceled";

    if (t->state == READING || (t->state == SENDING && t->x.method == NULL))
        talk_finish(t);
    else if (t->state == SERVING && (t->x.taken || t->x.begun) &&
             !exchange_cut(&t->x, why))
        http_abort(&t->x);
}

/* ---- the connection -------------------------------------------------- */

static void *talk_open(struct connection *connection, void *arg)
{
    struct talk *t = mem_zalloc(sizeof(*t));

    t->service = arg;
    t->x.version = &version1;
    t->x.shard = connection_shard(connection);
    t->x.connection = connection;
    t->x.secure = connection_is_secure(connection);
    t->connection = connection;
    http1_reader_init(&t->reader, HTTP1_REQUEST, &talk_events, t);
    talk_time_open(t);
    talk_wait(t, IDLE_NS);
    return t;
}

static void talk_input(void *state, const uint8_t *data, size_t len)
{
    struct talk *t = state;
    size_t used = t->rest.len == 0 ? talk_read(t, bytes_of(data, len)) : 0;

    if (used < len && t->state != OVER)
        keep_rest(t, bytes_of(data + used, len - used));
    /* This input may have completed a body that was being discarded. */
    if (t->state == SENDING)
        connection_want_output(t->connection);
}

static void talk_end(void *state)
{
    struct talk *t = state;

    /* If the client has disconnected or half-closed while input is unread, that
     * input is processed first. */
    t->ended = connection_is_read(t->connection);
    if (t->ended && t->rest.len == 0)
        input_is_over(t);
}

static void talk_free(struct talk *t)
{
    exchange_close(&t->x);
    talk_release_body(t);
    arena_close(&t->x.arena);
    shard_timer_clear(t->x.shard, &t->late);
    http1_reader_close(&t->reader);
    buf_close(&t->rest);
    free(t);
}

/* Switches to the upgraded protocol. Passes it the input that followed the
 * request, and calls its `drain` if shutdown has begun. */
static void switch_protocol(struct talk *t)
{
    struct connection *c = t->connection;
    const struct connection_protocol *next = t->next;
    void *next_arg = t->next_arg;
    struct buf rest = t->rest;
    size_t at = t->rest_at;
    bool draining = t->draining;

    t->rest = (struct buf){0};
    talk_free(t);
    connection_resume(c);
    connection_switch(c, next, next_arg,
                      bytes_of(rest.data + at, rest.len - at));
    buf_close(&rest);
    if (draining && next->drain != NULL && connection_state(c) != NULL)
        next->drain(connection_state(c));
}

/* Returns true to be called again after the queued output is written. */
static bool talk_output(void *state)
{
    struct talk *t = state;

    if (t->state == UPGRADING && t->ended) {
        connection_abort(t->connection);
        return false;
    }
    if (t->state == UPGRADING) {
        switch_protocol(t);
        return true;
    }
    exchange_taken(&t->x);
    for (unsigned i = 0; i < REQUESTS_MAX; i++) {
        if (t->state == SENDING && !end_exchange(t))
            break;
        if (!read_rest(t))
            break;
    }
    if (t->ended && t->rest.len == 0)
        input_is_over(t);
    return t->state == UPGRADING || t->x.above ||
           (t->state == SENDING && t->x.method != NULL) ||
           (t->rest.len > 0 && talk_reads_on(t));
}

static void talk_drain(void *state)
{
    struct talk *t = state;

    t->draining = true;
    if (t->state == READING && !t->reader.begun)
        talk_finish(t);
    else if (t->state == SENDING)
        connection_want_output(t->connection);
}

/* True if the connection is only waiting for input from the client. */
static bool talk_is_idle(const void *state)
{
    const struct talk *t = state;

    if (t->state == SERVING)
        return t->x.taken && !t->x.paused && !t->x.begun && !t->reader.whole;
    return t->state == READING || (t->state == SENDING && t->x.method == NULL);
}

static void talk_closed(void *state)
{
    struct talk *t = state;
    struct connection *c = t->connection;
    const struct connection_protocol *next = t->next;
    void *next_arg = t->next_arg;

    talk_free(t);
    /* http_upgrade guarantees that the next protocol is opened, so open and
     * close it. */
    if (next != NULL)
        next->closed(next->open(c, next_arg));
}

const struct connection_protocol http1_protocol = {
    .open = talk_open,
    .input = talk_input,
    .end = talk_end,
    .output = talk_output,
    .drain = talk_drain,
    .is_idle = talk_is_idle,
    .closed = talk_closed,
};
