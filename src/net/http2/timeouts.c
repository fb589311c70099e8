/* Closes stalled HTTP/2 streams and connections, sends keepalive pings, and
 * enforces gRPC's policy for the client's pings. */
#include "internal.h"

#include "chorad/base/units.h"

#define CHECK_INTERVAL_NS (10 * NS_PER_S)
/* The timeouts for the client's first SETTINGS and for a header block. */
#define GREETING_NS (30 * NS_PER_S)
#define BLOCK_NS (30 * NS_PER_S)
/* The timeout for an incomplete request that receives no input, unless its
 * stream is marked as long-lived. */
#define IDLE_NS (60 * NS_PER_S)

/* The minimum interval between a client's pings while it has no streams, as in
 * gRPC's servers. */
#define PING_IDLE_NS (7200 * NS_PER_S)
#define STRIKES_MAX 2

static void check_session(struct shard_timer *timer);

/* nghttp2 does not report the end of a header block whose stream is closed.
 * Such a block holds no stream's memory, so it has no timeout. */
static bool block_is_overdue(struct http2_session *session, uint64_t now_ns)
{
    return session->block_ns != 0 && now_ns - session->block_ns >= BLOCK_NS &&
           session_stream(session, session->block_id) != NULL;
}

void session_ping(void *state)
{
    struct http2_session *session = state;

    (void)nghttp2_submit_ping(session->ng, NGHTTP2_FLAG_NONE, NULL);
    connection_want_output(session->connection);
}

void session_ping_returned(struct http2_session *session)
{
    session->own_ping_ns = 0;
    connection_ping_returned(session->connection);
}

/* Sends a keepalive ping to a silent client, and aborts the connection if the
 * ping times out. Returns false in that case. */
static bool check_silence(struct http2_session *session, uint64_t now_ns)
{
    const struct http2_config *config = session->config;
    uint64_t last_ns = connection_last_input_ns(session->connection);

    if (config->keepalive_interval_ms == 0)
        return true;
    if (session->own_ping_ns != 0) {
        /* Any input since the ping shows that the client is alive, even if it
         * is not the acknowledgement. */
        if (last_ns > session->own_ping_ns)
            session->own_ping_ns = 0;
        else if (now_ns - session->own_ping_ns >=
                 config->keepalive_timeout_ms * NS_PER_MS) {
            connection_abort(session->connection);
            return false;
        }
        return true;
    }
    if (now_ns - last_ns < config->keepalive_interval_ms * NS_PER_MS)
        return true;
    session->own_ping_ns = now_ns;
    session_ping(session);
    return true;
}

static void end_idle_streams(struct http2_session *session, uint64_t now_ns)
{
    struct http2_stream *s;

    while ((s = stream_oldest(session)) != NULL &&
           now_ns - s->since_ns >= IDLE_NS) {
        /* A stream that waits for the memory budget is not reset, because the
         * server is withholding its flow-control window. */
        if (!s->long_lived && !budget_is_queued(&s->reservation)) {
            http2_reset(s, NGHTTP2_CANCEL);
            continue;
        }
        stream_touch(s);
        s->since_ns = now_ns;
    }
}

/* Returns the time of the next check, which is earlier than usual if the
 * keepalive interval or timeout is short, or if the session is quiet. */
static uint64_t next_check(const struct http2_session *session, uint64_t now_ns)
{
    const struct http2_config *config = session->config;
    uint64_t wait_ns = CHECK_INTERVAL_NS;

    if (session->quiet_until_ns > now_ns)
        return session->quiet_until_ns;
    if (config->keepalive_interval_ms > 0) {
        uint64_t ns = session->own_ping_ns != 0
                          ? config->keepalive_timeout_ms * NS_PER_MS
                          : config->keepalive_interval_ms * NS_PER_MS;

        if (ns < wait_ns)
            wait_ns = ns;
    }
    return now_ns + wait_ns;
}

static void check_session(struct shard_timer *timer)
{
    struct http2_session *session =
        container_of(timer, struct http2_session, timer);
    struct shard *shard = connection_shard(session->connection);
    uint64_t now_ns = shard_now_ns(shard);

    if (session->quiet_until_ns != 0)
        connection_want_output(session->connection);
    /* Skip all timeouts while the memory budget throttles the connection. It is
     * not read, so an active client would appear silent. */
    if (input_is_throttled(session)) {
        shard_timer_set(shard, timer, next_check(session, now_ns));
        return;
    }
    if ((!session->greeted && now_ns - session->opened_ns >= GREETING_NS) ||
        block_is_overdue(session, now_ns)) {
        connection_abort(session->connection);
        return;
    }
    if (!check_silence(session, now_ns))
        return;
    end_idle_streams(session, now_ns);
    window_expire(session, now_ns);
    shard_timer_set(shard, timer, next_check(session, now_ns));
}

void session_watch(struct http2_session *session)
{
    struct shard *shard = connection_shard(session->connection);

    shard_timer_init(&session->timer, check_session);
    shard_timer_set(shard, &session->timer,
                    next_check(session, shard_now_ns(shard)));
}

/* Follows gRPC's keepalive document and grpc-go's server: the third ping that
 * comes too soon, with no headers or data sent in between, closes the
 * connection. */
void session_pinged(struct http2_session *session)
{
    uint64_t now_ns = shard_now_ns(connection_shard(session->connection));
    uint64_t min_ns = session->streams_n > 0
                          ? session->config->keepalive_min_ms * NS_PER_MS
                          : PING_IDLE_NS;
    bool first = session->ping_ns == 0;
    bool soon = !first && now_ns - session->ping_ns < min_ns;

    session->ping_ns = now_ns;
    if (session->sent_since_ping || session->pings_allowed) {
        session->sent_since_ping = false;
        session->strikes = 0;
        return;
    }
    if (soon && ++session->strikes > STRIKES_MAX)
        session_end(session, NGHTTP2_ENHANCE_YOUR_CALM, "too_many_pings");
}
