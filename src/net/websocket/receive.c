/* Passes incoming frames to libwslay, one at a time, and delivers the messages.
 *
 * libwslay reads while bytes are available, and cannot be stopped between two
 * messages. So it is given a frame's header (its "start"), and then at most
 * that frame's payload. After each frame, reading may have to wait, for example
 * if the handler has paused, FRAMES_A_TURN is reached, or the client is not
 * reading its responses. A control frame is passed whole, as one start, because
 * libwslay validates a Close frame's payload piece by piece and takes the first
 * two bytes of each piece for the status code.
 *
 * Fragments are joined here and not by libwslay, which uses about 100 bytes of
 * memory for a one-byte fragment but counts only that byte. */
#include "internal.h"

#include "chorad/base/be.h"

#include <string.h>

/* The most frames that are parsed between two calls of the connection's
 * `output` callback, which resets the count. This bounds the work per loop
 * iteration, because each message may start a request. */
#define FRAMES_A_TURN 64
/* Reading stops once libwslay has queued this many more messages than
 * `queue_max` allows. That bounds the pongs for a client that does not read. */
#define PONGS_MAX 1024
/* A buffer larger than this is not kept for the next message. */
#define MESSAGE_KEPT ((size_t)4 * 1024)

/* ---- the library's callbacks ----------------------------------------- */

static ssize_t give_frame_bytes(wslay_event_context_ptr library, uint8_t *buf,
                                size_t len, int flags, void *arg)
{
    struct websocket *ws = arg;
    size_t n = ws->feed.len < len ? ws->feed.len : len;

    (void)flags;
    if (n == 0) {
        wslay_event_set_error(library, WSLAY_ERR_WOULDBLOCK);
        return -1;
    }
    memcpy(buf, ws->feed.data, n);
    ws->feed.data += n;
    ws->feed.len -= n;
    return (ssize_t)n;
}

static void message_granted(struct budget_reservation *reservation)
{
    connection_want_output(
        container_of(reservation, struct websocket, reservation)->connection);
}

/* Reserves memory for a large message. Before its last frame, the total length
 * is unknown, so `message_max` is reserved. */
static void reserve_message(struct websocket *ws, size_t len, bool is_last)
{
    if (len <= BUDGET_MESSAGE_BYTES || ws->reservation.state != BUDGET_IDLE)
        return;
    (void)budget_reserve(connection_account(ws->connection), &ws->reservation,
                         is_last ? len : ws->config->message_max,
                         message_granted);
}

static void on_frame_start(
    wslay_event_context_ptr library,
    const struct wslay_event_on_frame_recv_start_arg *frame, void *arg)
{
    struct websocket *ws = arg;

    ws->in_control = wslay_is_ctrl_frame(frame->opcode);
    if (ws->in_control)
        return;
    ws->in_message = true;
    /* libwslay has checked only this frame against the limit, not the whole
     * message. */
    if (frame->payload_length > ws->config->message_max - ws->message.len) {
        (void)wslay_event_queue_close(library, WSLAY_CODE_MESSAGE_TOO_BIG, NULL,
                                      0);
        wslay_event_shutdown_read(library);
        return;
    }
    reserve_message(ws, ws->message.len + frame->payload_length, frame->fin);
}

static void on_frame_chunk(
    wslay_event_context_ptr library,
    const struct wslay_event_on_frame_recv_chunk_arg *chunk, void *arg)
{
    struct websocket *ws = arg;

    if (!ws->in_control && ws->state == WS_OPEN &&
        wslay_event_want_read(library))
        buf_append(&ws->message, chunk->data, chunk->data_length);
    budget_progress(&ws->reservation, ws->message.len);
}

static void forget_ws_message(struct websocket *ws)
{
    ws->in_message = false;
    ws->message.len = 0;
    budget_release(&ws->reservation);
    if (ws->message.cap > MESSAGE_KEPT)
        buf_close(&ws->message);
}

/* Delivers a complete data message. libwslay itself responds to Ping and Close
 * frames. */
static void on_ws_message(wslay_event_context_ptr library,
                          const struct wslay_event_on_msg_recv_arg *whole,
                          void *arg)
{
    struct websocket *ws = arg;
    bool is_text = whole->opcode == WSLAY_TEXT_FRAME;

    if (!wslay_is_ctrl_frame(whole->opcode)) {
        if (ws->state == WS_OPEN && wslay_event_want_read(library))
            ws->config->handler->on_message(
                ws, is_text ? WEBSOCKET_TEXT : WEBSOCKET_BINARY,
                bytes_of(ws->message.data, ws->message.len));
        forget_ws_message(ws);
    }
    if (!ws->in_message)
        ws->begun_ns = 0;
}

void receive_set_callbacks(struct wslay_event_callbacks *callbacks)
{
    callbacks->recv_callback = give_frame_bytes;
    callbacks->on_frame_recv_start_callback = on_frame_start;
    callbacks->on_frame_recv_chunk_callback = on_frame_chunk;
    callbacks->on_msg_recv_callback = on_ws_message;
}

/* ---- parsing frames -------------------------------------------------- */

bool receive_is_open(const struct websocket *ws)
{
    size_t messages_max = ws->config->queue_max / MESSAGE_COST + 1;

    if (ws->paused || budget_is_queued(&ws->reservation) ||
        !wslay_event_want_read(ws->library))
        return false;
    /* Once a Close frame is sent, no more pongs follow, and libwslay no longer
     * maintains the count. */
    return !wslay_event_get_write_enabled(ws->library) ||
           wslay_event_get_queued_msg_count(ws->library) <
               messages_max + PONGS_MAX;
}

/* Passes the bytes to libwslay. An invalid frame or any other protocol
 * violation stops reading, and libwslay queues a Close frame. */
static void feed_library(struct websocket *ws, const uint8_t *data, size_t len)
{
    ws->feed = bytes_of(data, len);
    if (wslay_event_recv(ws->library) < 0)
        wslay_event_shutdown_read(ws->library);
}

static bool is_control_frame(const uint8_t *start)
{
    uint8_t opcode = start[0] & 0x0f;

    return wslay_is_ctrl_frame(opcode);
}

/* Returns the length of the frame's start, as far as the bytes so far determine
 * it: the header, and for a control frame also the payload. */
static size_t start_len(const struct websocket *ws)
{
    size_t len = ws->start[1] & 0x7f;
    size_t head = 2;

    if (ws->start_n < 2)
        return head;
    if (len >= 126)
        head += len == 126 ? 2 : 8;
    if ((ws->start[1] & 0x80) != 0)
        head += 4;
    return is_control_frame(ws->start) && len < 126 ? head + len : head;
}

/* Returns the number of payload bytes that follow a complete start. */
static uint64_t payload_len(const uint8_t *start)
{
    size_t len = start[1] & 0x7f;

    if (is_control_frame(start))
        return 0;
    if (len == 126)
        return (uint64_t)start[2] << 8 | start[3];
    return len == 127 ? be_get_u64(start + 2) : len;
}

/* Collects a frame's start, and passes it to libwslay once it is complete.
 * Returns the number of bytes consumed. */
static size_t read_start(struct websocket *ws, struct bytes in)
{
    size_t used = 0;

    if (ws->begun_ns == 0)
        ws->begun_ns = shard_now_ns(connection_shard(ws->connection));
    while (used < in.len && ws->start_n < start_len(ws))
        ws->start[ws->start_n++] = in.data[used++];
    if (ws->start_n < start_len(ws))
        return used;
    ws->frames++;
    ws->payload_left = payload_len(ws->start);
    feed_library(ws, ws->start, ws->start_n);
    ws->start_n = 0;
    return used;
}

static size_t read_payload(struct websocket *ws, struct bytes in)
{
    size_t n = in.len < ws->payload_left ? in.len : (size_t)ws->payload_left;

    ws->payload_left -= n;
    feed_library(ws, in.data, n);
    return n;
}

static size_t read_frames(struct websocket *ws, struct bytes in)
{
    size_t used = 0;

    while (used < in.len && ws->frames < FRAMES_A_TURN && receive_is_open(ws)) {
        struct bytes rest = bytes_of(in.data + used, in.len - used);

        used += ws->payload_left > 0 ? read_payload(ws, rest)
                                     : read_start(ws, rest);
    }
    return used;
}

void receive_input(struct websocket *ws, struct bytes in)
{
    size_t used = ws->held.len > 0 ? 0 : read_frames(ws, in);

    if (used < in.len && wslay_event_want_read(ws->library))
        buf_append(&ws->held, in.data + used, in.len - used);
}

void receive_held(struct websocket *ws)
{
    struct buf *held = &ws->held;

    ws->frames = 0;
    if (held->len > 0)
        ws->held_used += read_frames(ws, bytes_of(held->data + ws->held_used,
                                                  held->len - ws->held_used));
    if (ws->held_used == held->len || !wslay_event_want_read(ws->library)) {
        buf_close(held);
        ws->held_used = 0;
    }
}

bool receive_is_held(const struct websocket *ws)
{
    return ws->held.len > 0 || ws->frames >= FRAMES_A_TURN ||
           !receive_is_open(ws);
}
