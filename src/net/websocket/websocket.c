/* Sends WebSocket messages, closes the connection, and disconnects slow
 * clients.
 *
 *   open --websocket_close--> closing --client's close--> over
 *    |                           `------- timeout -------> aborted
 *    `--client's close, or a protocol violation ---------> over
 *
 * In the state "over", on_closed has been called. The connection closes once
 * any pending Close frame has been sent. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/err.h"
#include "chorad/base/units.h"

#include <stdlib.h>
#include <string.h>

/* The longest reason in a Close frame, in bytes. */
#define REASON_MAX 123
/* The number of timeout checks per `timeout_ms`. */
#define CHECKS 4

static uint64_t ws_now_ns(const struct websocket *ws)
{
    return shard_now_ns(connection_shard(ws->connection));
}

static void schedule_check(struct websocket *ws)
{
    shard_timer_set(connection_shard(ws->connection), &ws->check,
                    ws_now_ns(ws) +
                        ws->config->timeout_ms * NS_PER_MS / CHECKS);
}

/* ---- closing --------------------------------------------------------- */

static void notify_closed(struct websocket *ws)
{
    if (ws->state == WS_OVER)
        return;
    if (ws->state == WS_OPEN)
        ws->closing_ns = ws_now_ns(ws);
    ws->state = WS_OVER;
    ws->config->handler->on_closed(
        ws, wslay_event_get_status_code_received(ws->library));
}

void websocket_close(struct websocket *ws, unsigned code, const char *reason)
{
    if (ws->state != WS_OPEN)
        return;
    ws->state = WS_CLOSING;
    ws->closing_ns = ws_now_ns(ws);
    ws->close_code = code;
    ws->close_reason = reason != NULL ? mem_strdup(reason) : NULL;
    /* The client's Close frame must be read, even if the handler had paused. */
    ws->paused = false;
    connection_want_output(ws->connection);
}

/* Returns the length to send: at most REASON_MAX, without splitting a UTF-8
 * character. */
static size_t reason_len(const char *reason)
{
    size_t len = reason != NULL ? strlen(reason) : 0;

    if (len <= REASON_MAX)
        return len;
    len = REASON_MAX;
    while (len > 0 && ((uint8_t)reason[len] & 0xc0) == 0x80)
        len--;
    return len;
}

/* Call this only after the queued messages are sent: libwslay would send the
 * Close frame ahead of them. */
static void send_close(struct websocket *ws)
{
    (void)wslay_event_queue_close(ws->library, (uint16_t)ws->close_code,
                                  (const uint8_t *)ws->close_reason,
                                  reason_len(ws->close_reason));
    ws->close_code = 0;
}

/* ---- output ---------------------------------------------------------- */

static ssize_t put_frame_bytes(wslay_event_context_ptr library,
                               const uint8_t *data, size_t len, int flags,
                               void *arg)
{
    struct websocket *ws = arg;
    size_t room = connection_room(ws->connection);

    (void)flags;
    if (room == 0) {
        wslay_event_set_error(library, WSLAY_ERR_WOULDBLOCK);
        return -1;
    }
    if (len > room)
        len = room;
    connection_put(ws->connection, data, len);
    return (ssize_t)len;
}

bool websocket_is_full(const struct websocket *ws)
{
    return ws->full;
}

static size_t queued_bytes(const struct websocket *ws)
{
    return wslay_event_get_queued_msg_length(ws->library) +
           ws->fragments.data.len;
}

static int queue_data(struct websocket *ws, enum websocket_kind kind,
                      struct bytes data, bool last)
{
    struct wslay_event_msg msg = {.opcode = kind == WEBSOCKET_TEXT
                                                ? WSLAY_TEXT_FRAME
                                                : WSLAY_BINARY_FRAME,
                                  .msg = data.data,
                                  .msg_length = data.len};
    bool fragmented = !last || ws->fragments.open;
    size_t cost;
    int err;

    if (ws->state != WS_OPEN)
        return ERR_CANCELED;
    if (ws->full)
        return ERR_AGAIN;
    err = fragmented ? fragments_add(&ws->fragments, ws->library, msg.opcode,
                                     data, last)
                     : wslay_event_queue_msg(ws->library, &msg);
    if (err < 0)
        return err == WSLAY_ERR_NOMEM ? ERR_NOMEM : ERR_CANCELED;
    cost = queued_bytes(ws) +
           wslay_event_get_queued_msg_count(ws->library) * MESSAGE_COST;
    /* `fragments` holds only one message. After its last part, the queue
     * therefore counts as full until that message is sent. */
    ws->full = (fragmented && last) || cost >= ws->config->queue_max;
    connection_want_output(ws->connection);
    return 0;
}

int websocket_send(struct websocket *ws, enum websocket_kind kind,
                   struct bytes message)
{
    return queue_data(ws, kind, message, true);
}

int websocket_send_part(struct websocket *ws, enum websocket_kind kind,
                        struct bytes part)
{
    return queue_data(ws, kind, part, false);
}

static int send_frames(struct websocket *ws)
{
    ws->fragments.starved = false;
    return wslay_event_send(ws->library);
}

/* True if libwslay has frames to send. Call it after send_frames: while
 * `starved` is set, a control frame that was queued since then is not
 * detected. */
static bool has_frames(const struct websocket *ws)
{
    return wslay_event_want_write(ws->library) && !ws->fragments.starved;
}

static void send_queued(struct websocket *ws)
{
    const struct websocket_handler *handler = ws->config->handler;

    if (send_frames(ws) < 0) {
        connection_abort(ws->connection);
        return;
    }
    if (has_frames(ws))
        return;
    if (ws->full) {
        ws->full = false;
        if (ws->state == WS_OPEN && handler->on_drained != NULL)
            handler->on_drained(ws);
    }
    if (ws->close_code != 0 && !has_frames(ws)) {
        send_close(ws);
        (void)send_frames(ws);
    }
}

/* ---- input ----------------------------------------------------------- */

void websocket_pause(struct websocket *ws)
{
    ws->paused = ws->state == WS_OPEN;
}

void websocket_resume(struct websocket *ws)
{
    ws->paused = false;
    ws->heard_ns = ws_now_ns(ws);
    connection_want_output(ws->connection);
}

static void charge_unsent(struct websocket *ws, size_t bytes)
{
    budget_charge(connection_account(ws->connection), BUDGET_SENDING,
                  &ws->unsent_charged, bytes);
}

/* Updates the close state, the budget charge and the socket's pause after any
 * input or output. */
static void settle_socket(struct websocket *ws)
{
    if (!wslay_event_want_read(ws->library)) {
        notify_closed(ws);
        if (!wslay_event_want_write(ws->library))
            connection_finish(ws->connection);
    }
    charge_unsent(ws, queued_bytes(ws));
    if (receive_is_held(ws))
        connection_pause(ws->connection);
    else
        connection_resume(ws->connection);
}

/* ---- timeouts -------------------------------------------------------- */

static bool has_timed_out(const struct websocket *ws, uint64_t since_ns)
{
    return ws_now_ns(ws) - since_ns >= ws->config->timeout_ms * NS_PER_MS;
}

/* True if a timeout has expired. The input timeouts restart while the server is
 * not reading, because the client's silence then means nothing. */
static bool is_too_late(struct websocket *ws)
{
    if (ws->state != WS_OPEN && has_timed_out(ws, ws->closing_ns))
        return true;
    if (!connection_is_sent(ws->connection) && has_timed_out(ws, ws->output_ns))
        return true;
    if (!receive_is_open(ws)) {
        if (ws->begun_ns != 0)
            ws->begun_ns = ws_now_ns(ws);
        ws->heard_ns = ws_now_ns(ws);
        ws->pinged_ns = 0;
        return false;
    }
    return (ws->begun_ns != 0 && has_timed_out(ws, ws->begun_ns)) ||
           (ws->pinged_ns != 0 && has_timed_out(ws, ws->pinged_ns));
}

static void inspect_client(struct shard_timer *timer)
{
    struct websocket *ws = container_of(timer, struct websocket, check);
    const struct wslay_event_msg ping = {.opcode = WSLAY_PING};

    if (is_too_late(ws)) {
        connection_abort(ws->connection);
        return;
    }
    if (ws->state == WS_OPEN && ws->pinged_ns == 0 && receive_is_open(ws) &&
        has_timed_out(ws, ws->heard_ns)) {
        ws->pinged_ns = ws_now_ns(ws);
        (void)wslay_event_queue_msg(ws->library, &ping);
        connection_want_output(ws->connection);
    }
    schedule_check(ws);
}

/* ---- the connection's protocol --------------------------------------- */

static void *socket_open(struct connection *connection, void *arg)
{
    struct websocket *ws = arg;
    struct wslay_event_callbacks callbacks = {.send_callback = put_frame_bytes};
    int err;

    ws->connection = connection;
    ws->output_ns = ws_now_ns(ws);
    ws->heard_ns = ws->output_ns;
    receive_set_callbacks(&callbacks);
    err = wslay_event_context_server_init(&ws->library, &callbacks, ws);
    CHECK(err == 0);
    wslay_event_config_set_no_buffering(ws->library, 1);
    wslay_event_config_set_max_recv_msg_length(ws->library,
                                               ws->config->message_max);
    shard_timer_init(&ws->check, inspect_client);
    schedule_check(ws);
    ws->config->handler->on_open(ws);
    return ws;
}

static void socket_input(void *state, const uint8_t *data, size_t len)
{
    struct websocket *ws = state;

    ws->heard_ns = ws_now_ns(ws);
    ws->pinged_ns = 0;
    receive_input(ws, bytes_of(data, len));
    settle_socket(ws);
    connection_want_output(ws->connection);
}

/* Sends queued frames, and also resets the FRAMES_A_TURN quota for input
 * (receive.c). No new call of this function is scheduled while the socket is
 * blocked, so the server soon stops reading from a client that does not
 * read. */
static bool socket_output(void *state)
{
    struct websocket *ws = state;

    ws->output_ns = ws_now_ns(ws);
    receive_held(ws);
    send_queued(ws);
    settle_socket(ws);
    return has_frames(ws) || (receive_is_held(ws) && receive_is_open(ws));
}

static void socket_drain(void *state)
{
    websocket_close(state, WEBSOCKET_GOING_AWAY, "server stopped");
}

static void socket_closed(void *state)
{
    struct websocket *ws = state;

    notify_closed(ws);
    shard_timer_clear(connection_shard(ws->connection), &ws->check);
    charge_unsent(ws, 0);
    budget_release(&ws->reservation);
    wslay_event_context_free(ws->library);
    buf_close(&ws->held);
    buf_close(&ws->message);
    buf_close(&ws->fragments.data);
    free(ws->close_reason);
    free(ws);
}

const struct connection_protocol websocket_protocol = {
    .open = socket_open,
    .input = socket_input,
    .output = socket_output,
    .drain = socket_drain,
    .closed = socket_closed,
};

/* ---- accessors ------------------------------------------------------- */

void *websocket_user(const struct websocket *ws)
{
    return ws->user;
}

struct connection *websocket_connection(const struct websocket *ws)
{
    return ws->connection;
}
