/* Serves WebSocket (RFC 6455) with libwslay on an upgraded HTTP/1.1 connection.
 * Receives whole messages, sends messages whole or in parts, and disconnects
 * clients that do not keep up.
 *
 *     websocket_accept -> on_open -> on_message* ->.
 *                             \____ on_drained* ____\-> on_closed
 *
 * Everything runs on the thread of the connection's shard. on_closed is called
 * exactly once and last. The websocket is then invalid.
 *
 * Memory. An incoming message is limited to `message_max`, and the send queue
 * to `queue_max` plus one message or part. A handler that responds to messages
 * should pause while the queue is full; TCP flow control then holds back the
 * client.
 *
 * Timeouts. A client that has been silent for `timeout_ms` is sent a ping. The
 * connection is closed if `timeout_ms` passes with no byte after that ping,
 * with an incoming message incomplete, with no progress in sending, or with no
 * reply to a Close frame. */
#ifndef CHORAD_WEBSOCKET_H
#define CHORAD_WEBSOCKET_H

#include "chorad/connection.h"
#include "chorad/http.h"

struct websocket;

enum websocket_kind { WEBSOCKET_TEXT, WEBSOCKET_BINARY };

/* Close status codes (RFC 6455, 7.4.1). 3000 to 4999 are
 * application-defined. */
enum websocket_code {
    WEBSOCKET_NORMAL = 1000,
    WEBSOCKET_GOING_AWAY = 1001,
    WEBSOCKET_NO_CODE = 1005, /* never sent: the client gave no code */
    WEBSOCKET_CUT_OFF = 1006, /* never sent: no Close frame was received */
    WEBSOCKET_POLICY = 1008,
    WEBSOCKET_INTERNAL = 1011,
};

struct websocket_handler {
    /* Messages may be sent from here on. */
    void (*on_open)(struct websocket *ws);
    /* The bytes are valid only during the call. A text message is UTF-8. */
    void (*on_message)(struct websocket *ws, enum websocket_kind kind,
                       struct bytes message);
    /* The queue has been full, and is empty now. Optional. */
    void (*on_drained)(struct websocket *ws);
    /* `code` is the close status that the client sent. */
    void (*on_closed)(struct websocket *ws, unsigned code);
};

/* Must outlive the connections that use it. */
struct websocket_config {
    const struct websocket_handler *handler;
    size_t message_max; /* a longer message closes the connection (1009) */
    size_t queue_max;   /* bytes, including an overhead per message */
    uint64_t timeout_ms;
};

/* True if the Upgrade header names "websocket", even if the handshake is
 * invalid. This lets one path serve both WebSocket and plain requests. */
bool websocket_is_asked(struct http_exchange *x);

/* Responds to the handshake, instead of http_respond. On success it sends 101
 * and switches to WebSocket: the exchange ends, and then on_open is called,
 * never inside this function. `protocol` is one that the client offered in
 * Sec-WebSocket-Protocol, or NULL. ERR_INVALID: the handshake violates RFC
 * 6455; the client gets 400 or 426, and the handler is never called. The caller
 * must check authorization and the origin first. */
int websocket_accept(struct http_exchange *x,
                     const struct websocket_config *config,
                     const char *protocol, void *user);

/* Returns the `user` argument of websocket_accept. */
void *websocket_user(const struct websocket *ws);
/* Returns the connection, for its shard and remote address. */
struct connection *websocket_connection(const struct websocket *ws);

/* Queues a copy of the message; a text must be UTF-8. Never invokes a callback.
 * ERR_AGAIN: the queue is full and nothing was queued; on_drained will be
 * called. ERR_CANCELED: the websocket is closing. May also return ERR_NOMEM. */
int websocket_send(struct websocket *ws, enum websocket_kind kind,
                   struct bytes message);
/* Sends a copy of the first or next part of a message of any length, as
 * fragments. The next websocket_send gives the last part, and leaves the queue
 * full until the message is sent. A part may be empty or end within a
 * character. Errors are those of websocket_send. */
int websocket_send_part(struct websocket *ws, enum websocket_kind kind,
                        struct bytes part);
/* True if websocket_send would return ERR_AGAIN. */
bool websocket_is_full(const struct websocket *ws);

/* Suspends on_message until websocket_resume, even for data already received.
 * Meanwhile a disconnect is detected, but a Close frame is not. */
void websocket_pause(struct websocket *ws);
void websocket_resume(struct websocket *ws);

/* Sends a Close frame after the queued messages, and delivers no more messages.
 * on_closed follows when the client has replied, never inside this function. At
 * most 123 bytes of `reason` (UTF-8, or NULL) are copied. A second close does
 * nothing. A message that lacks its last part stays unfinished, so the client
 * discards it. */
void websocket_close(struct websocket *ws, unsigned code, const char *reason);

#endif
