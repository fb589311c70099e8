/* Controls how much of their requests HTTP/2 clients may send.
 *
 * A stream starts with a window of HTTP2_STREAM_WINDOW. A longer message needs
 * a *reservation*, a grant of memory from the budget (base/budget.h). The
 * stream's window then grows in steps, which costs round trips. If memory
 * allows, a connection that has completed such a message without waiting
 * becomes *wide*: a SETTINGS frame raises the initial window of its streams to
 * the message's size plus a quarter. It becomes *narrow* again, with the
 * default window, when data arrives for a stream that has to wait, or when it
 * has stopped sending large messages. */
#include "internal.h"

#include "chorad/base/units.h"

/* The limit on the window that a reservation adds to a stream at once, and on a
 * wide connection's initial window. */
#define CREDIT_MAX ((size_t)8 * 1024 * 1024)
/* A connection stays narrow for this long after data arrives for a stream that
 * has to wait. */
#define NARROW_NS (10 * NS_PER_S)
/* After WIDE_KEPT_NS without a large message, a wide connection is narrowed if
 * the budget cannot otherwise widen another one. After WIDE_IDLE_NS, it is
 * narrowed in any case. */
#define WIDE_KEPT_NS NS_PER_S
#define WIDE_IDLE_NS (600 * NS_PER_S)
#define ONE_FRAME_WINDOW 16384

/* ---- a stream's window ----------------------------------------------- */

static bool must_wait(const struct http2_stream *s)
{
    return s->held || budget_is_queued(&s->reservation);
}

/* Returns the stream's remaining receive window. It is negative if SETTINGS
 * have reduced the window by more than the client had left. */
static int32_t window_left(const struct http2_stream *s)
{
    nghttp2_session *ng = s->session->ng;

    return nghttp2_session_get_stream_effective_local_window_size(ng, s->id) -
           nghttp2_session_get_stream_effective_recv_data_length(ng, s->id);
}

static void raise_window(struct http2_stream *s, int32_t bytes)
{
    (void)nghttp2_submit_window_update(s->session->ng, NGHTTP2_FLAG_NONE, s->id,
                                       bytes - window_left(s));
    connection_want_output(s->session->connection);
}

static void open_window(struct http2_stream *s)
{
    size_t credit = budget_credit(&s->reservation);
    int32_t wanted = (int32_t)(credit < CREDIT_MAX ? credit : CREDIT_MAX);
    int32_t window;

    if (must_wait(s) || s->remote_ended || s->reset)
        return;
    s->unconsumed = 0;
    window = window_left(s);
    if (window < wanted || window <= (int32_t)HTTP2_STREAM_WINDOW / 2)
        raise_window(s, wanted + (int32_t)HTTP2_STREAM_WINDOW);
}

void http2_hold(struct http2_stream *s, bool hold)
{
    if (s->held == hold)
        return;
    s->held = hold;
    if (!hold && s->expected == 0)
        s->buffered = 0;
    open_window(s);
}

/* ---- the initial window ---------------------------------------------- */

/* Sets the initial window of the connection's streams; 0 makes the connection
 * narrow. Returns false if memory is scarce. */
static bool set_initial_window(struct http2_session *session, size_t bytes)
{
    const nghttp2_settings_entry entry = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
                                          bytes > 0 ? (uint32_t)bytes
                                                    : HTTP2_STREAM_WINDOW};
    bool changes = bytes != session->wide.bytes;

    if (!budget_set_window(session->account->part, &session->wide, bytes))
        return false;
    if (changes) {
        (void)nghttp2_submit_settings(session->ng, NGHTTP2_FLAG_NONE, &entry,
                                      1);
        connection_want_output(session->connection);
    }
    return true;
}

static bool narrow_idlest(struct budget_part *part, uint64_t now_ns)
{
    struct list *first = list_first(&part->windows);
    struct http2_session *idlest;

    if (first == NULL)
        return false;
    idlest = container_of(first, struct http2_session, wide.link);
    return now_ns - idlest->large_ns >= WIDE_KEPT_NS &&
           set_initial_window(idlest, 0);
}

static void widen_connection(struct http2_session *session, size_t len)
{
    size_t wanted = len + len / 4 < CREDIT_MAX ? len + len / 4 : CREDIT_MAX;
    uint64_t now_ns = shard_now_ns(connection_shard(session->connection));

    session->large_ns = now_ns;
    (void)set_initial_window(session, session->wide.bytes);
    if (len + len / 8 <= session->wide.bytes ||
        (session->waited_ns != 0 && now_ns - session->waited_ns < NARROW_NS))
        return;
    while (!set_initial_window(session, wanted))
        if (!narrow_idlest(session->account->part, now_ns))
            return;
}

void window_expire(struct http2_session *session, uint64_t now_ns)
{
    if (now_ns - session->large_ns >= WIDE_IDLE_NS)
        (void)set_initial_window(session, 0);
}

/* Go's net/http can send one more frame on each stream after it has
 * acknowledged a smaller initial window. So on a connection that may have been
 * wide, every stream that is still receiving gets a window of at least one
 * frame, even if it has to wait. */
void window_acknowledged(struct http2_session *session)
{
    if (session->account->round_trip_ns == 0)
        session->account->round_trip_ns =
            shard_now_ns(connection_shard(session->connection)) -
            session->opened_ns + 1;
    LIST_FOR_EACH (link, &session->all) {
        struct http2_stream *s =
            container_of(link, struct http2_stream, in_all);

        open_window(s);
        if (session->large_ns != 0 && !s->remote_ended && !s->reset &&
            window_left(s) < ONE_FRAME_WINDOW)
            raise_window(s, ONE_FRAME_WINDOW);
    }
}

void window_consumed(struct http2_stream *s, size_t len)
{
    s->unconsumed += len;
    if (must_wait(s)) {
        s->session->waited_ns = shard_now_ns(http2_shard(s));
        (void)set_initial_window(s->session, 0);
        return;
    }
    if (s->expected == 0)
        s->buffered = 0;
    /* Most requests are shorter than this, and need no WINDOW_UPDATE. */
    if (s->unconsumed >= HTTP2_STREAM_WINDOW / 4)
        open_window(s);
}

/* ---- large messages -------------------------------------------------- */

static void on_message_granted(struct budget_reservation *reservation)
{
    struct http2_stream *s =
        container_of(reservation, struct http2_stream, reservation);

    /* Time spent waiting for memory does not count towards the idle timeout. */
    stream_touch(s);
    open_window(s);
}

static void end_message(struct http2_stream *s)
{
    if (s->reservation.state != BUDGET_IDLE && s->buffered >= s->expected)
        widen_connection(s->session, s->expected);
    budget_release(&s->reservation);
    s->buffered = 0;
}

void http2_expect(struct http2_stream *s, size_t len)
{
    if (s->expected > 0)
        end_message(s);
    s->expected = len;
    if (len == 0)
        return;
    if (len > BUDGET_MESSAGE_BYTES)
        stream_unsettled(s);
    /* A short message fits in the stream's window, so no memory is reserved for
     * it. */
    if (len <= BUDGET_MESSAGE_BYTES ||
        budget_reserve(s->session->account, &s->reservation, len,
                       on_message_granted))
        on_message_granted(&s->reservation);
}
