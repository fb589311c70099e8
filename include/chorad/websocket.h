/* WebSocket (RFC 6455) on a connection that began with HTTP/1.1, by libwslay:
 * receives whole messages, sends messages whole or in parts, and disconnects
 * clients that do not keep up.
 *
 *     websocket_accept -> on_open -> on_message* ->.
 *                             \____ on_drained* ____\-> on_closed
 *
 * Everything happens on the thread of the connection's shard. on_closed comes
 * exactly once and last; then the websocket is no more.
 *
 * Memory. What a client has under way in both directions is bounded: a message
 * by `message_max`, what waits to be sent by `queue_max` and one message or
 * part more.
 * A handler that answers messages pauses while the queue is full; what the
 * client goes on to send then fills its own socket.
 *
 * Time. A client that has been silent for `timeout_ms` is sent a ping. The
 * connection ends when no byte has come for as long again, and when a message
 * takes that long to come in, or nothing is taken out for that long, or a close
 * isn't answered by then. */
#ifndef CHORAD_WEBSOCKET_H
#define CHORAD_WEBSOCKET_H

#include "chorad/connection.h"
#include "chorad/http.h"

struct websocket;

enum websocket_kind { WEBSOCKET_TEXT, WEBSOCKET_BINARY };

/* Codes that say why a websocket is closed (RFC 6455, 7.4.1). Those from 3000
 * to 4999 mean what both sides agree on. */
enum websocket_code {
    WEBSOCKET_NORMAL = 1000,
    WEBSOCKET_GOING_AWAY = 1001,
    WEBSOCKET_NO_CODE = 1005, /* never sent: the client has given none */
    WEBSOCKET_CUT_OFF = 1006, /* never sent: the client hasn't said goodbye */
    WEBSOCKET_POLICY = 1008,
    WEBSOCKET_INTERNAL = 1011,
};

struct websocket_handler {
    /* Messages may be sent from here on. */
    void (*on_open)(struct websocket *ws);
    /* The bytes are lent for the time of the call. Those of a text are UTF-8.
     */
    void (*on_message)(struct websocket *ws, enum websocket_kind kind,
                       struct bytes message);
    /* The queue has been full, and is empty now. Optional. */
    void (*on_drained)(struct websocket *ws);
    /* `code` is the client's. */
    void (*on_closed)(struct websocket *ws, unsigned code);
};

/* Outlives the connections that it is used for. */
struct websocket_config {
    const struct websocket_handler *handler;
    size_t message_max; /* a client whose message is longer is closed (1009) */
    size_t queue_max;   /* bytes, a little for each message included */
    uint64_t timeout_ms;
};

/* Whether the request asks for a websocket, well or badly: one path may serve
 * those that do and those that don't. */
bool websocket_is_asked(struct http_exchange *x);

/* Answers the request, instead of http_respond. With 101 the connection speaks
 * WebSocket as soon as that is on its way: the exchange ends, then on_open is
 * called, never from inside this. `protocol` is one of those that the client
 * offers by Sec-WebSocket-Protocol, or NULL. ERR_INVALID: the handshake is none
 * of RFC 6455; the client has been told by 400 or 426, and the handler hears
 * nothing. Who may come in, from which origin, is the caller's to know before.
 */
int websocket_accept(struct http_exchange *x,
                     const struct websocket_config *config,
                     const char *protocol, void *user);

/* What was given to websocket_accept. */
void *websocket_user(const struct websocket *ws);
/* For its shard and its peer. */
struct connection *websocket_connection(const struct websocket *ws);

/* Sends a copy of the message, behind those that wait. ERR_AGAIN: the queue is
 * full, nothing has been taken; on_drained will be called. ERR_CANCELED: it is
 * being closed. ERR_NOMEM. Calls nobody back. A text has to be UTF-8. */
int websocket_send(struct websocket *ws, enum websocket_kind kind,
                   struct bytes message);
/* Sends a copy of the first or next part of a message of any length, as
 * fragments. The next websocket_send gives the last part, and leaves the queue
 * full until the message is sent. A part may be empty or end within a
 * character. Errors are those of websocket_send. */
int websocket_send_part(struct websocket *ws, enum websocket_kind kind,
                        struct bytes part);
/* websocket_send would say ERR_AGAIN. */
bool websocket_is_full(const struct websocket *ws);

/* No on_message until websocket_resume, not even of what has come in already. A
 * client's close isn't heard meanwhile, only its leaving. */
void websocket_pause(struct websocket *ws);
void websocket_resume(struct websocket *ws);

/* Closes behind the messages that wait. No message comes in any more; on_closed
 * follows when the client has answered, never from inside this. `reason`,
 * UTF-8, is copied, 123 bytes of it at most; NULL for none. A second close does
 * nothing. A message that lacks its last part stays unfinished, so the client
 * discards it. */
void websocket_close(struct websocket *ws, unsigned code, const char *reason);

#endif
