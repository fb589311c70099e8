/* Serves calls over WebSocket, and sends each response as one message without a
 * newline. A browser cannot set headers, so the token arrives as in
 * grpc-websocket-proxy: as a subprotocol, "Bearer, <token>", or in a cookie. */
#include "json_stream.h"

#include <stdlib.h>
#include <string.h>

/* The limit on queued output for a client that does not read. */
#define QUEUE_MAX ((size_t)256 * 1024)
#define TIMEOUT_MS 60000

struct socket {
    struct json_stream stream;
    struct websocket *ws; /* NULL: not open yet */
    char *authorization;  /* NULL: none */
};

static struct socket *socket_of(struct json_stream *stream)
{
    return container_of(stream, struct socket, stream);
}

/* ---- output ---- */

/* Closes the WebSocket if sending failed, and pauses the stream once the queue
 * is full. Without the pause, the next send would fail with ERR_AGAIN. */
static void check_sent(struct json_stream *stream, int err)
{
    struct websocket *ws = socket_of(stream)->ws;

    if (err < 0)
        websocket_close(ws, WEBSOCKET_INTERNAL, NULL);
    else if (websocket_is_full(ws))
        json_stream_pause(stream);
}

static void send_text(struct json_stream *stream, struct bytes json)
{
    check_sent(stream,
               websocket_send(socket_of(stream)->ws, WEBSOCKET_TEXT, json));
}

static void send_text_part(struct json_stream *stream, struct bytes json)
{
    check_sent(stream, websocket_send_part(socket_of(stream)->ws,
                                           WEBSOCKET_TEXT, json));
}

static void abort_socket(struct json_stream *stream)
{
    websocket_close(socket_of(stream)->ws, WEBSOCKET_INTERNAL,
                    "the call failed in the middle of a response; retry it");
}

static void send_item(struct json_stream *stream, int code, struct bytes json)
{
    (void)code;
    send_text(stream, json);
}

static void end_socket(struct json_stream *stream)
{
    websocket_close(socket_of(stream)->ws, WEBSOCKET_NORMAL, NULL);
}

static void refuse_socket(struct json_stream *stream, int code,
                          struct bytes text)
{
    struct buf json = {0};

    (void)status_print(&json, code, text);
    send_text(stream, bytes_of(json.data, json.len));
    buf_close(&json);
    end_socket(stream);
}

static void hold_socket(struct json_stream *stream, bool hold)
{
    if (hold)
        websocket_pause(socket_of(stream)->ws);
    else
        websocket_resume(socket_of(stream)->ws);
}

/* Reports no backlog, because a WebSocket shares its connection with no other
 * request, and QUEUE_MAX limits its own output. */
static size_t socket_backlog(const struct json_stream *stream)
{
    (void)stream;
    return 0;
}

static const struct json_output socket_output = {
    .item = send_item,
    .part = send_text_part,
    .abort = abort_socket,
    .refuse = refuse_socket,
    .end = end_socket,
    .hold = hold_socket,
    .backlog = socket_backlog,
};

/* ---- input ---- */

static void on_open(struct websocket *ws)
{
    struct socket *socket = websocket_user(ws);
    struct json_stream *stream = &socket->stream;

    socket->ws = ws;
    stream->shard = connection_shard(websocket_connection(ws));
    stream->metadata.peer = connection_peer(websocket_connection(ws));
    stream->metadata.connection = websocket_connection(ws);
    stream->metadata.account = connection_account(websocket_connection(ws));
    if (stream->path != NULL)
        json_stream_open(stream);
    else
        refuse_socket(stream, GRPC_NOT_FOUND, bytes_of("Not Found", 9));
}

/* Appends a newline, so that a JSON number cannot continue in the next
 * message. */
static void on_message(struct websocket *ws, enum websocket_kind kind,
                       struct bytes message)
{
    struct socket *socket = websocket_user(ws);

    (void)kind;
    if (socket->stream.path == NULL)
        return;
    json_stream_input(&socket->stream, message);
    json_stream_input(&socket->stream, bytes_of("\n", 1));
}

static void on_drained(struct websocket *ws)
{
    struct socket *socket = websocket_user(ws);

    json_stream_resume(&socket->stream);
}

static void on_closed(struct websocket *ws, unsigned code)
{
    struct socket *socket = websocket_user(ws);

    (void)code;
    json_stream_close(&socket->stream);
    free(socket->authorization);
    free(socket);
}

static const struct websocket_handler handler = {
    .on_open = on_open,
    .on_message = on_message,
    .on_drained = on_drained,
    .on_closed = on_closed,
};

/* ---- the handshake --------------------------------------------------- */

static const char *skip_blanks(const char *text)
{
    return text + strspn(text, " \t");
}

/* Returns the value of the "token" cookie and sets *len, or returns NULL. */
static const char *find_cookie(const char *at, size_t *len)
{
    static const char name[] = "token=";

    for (at = skip_blanks(at); *at != '\0'; at = skip_blanks(at)) {
        *len = strcspn(at, ";");
        if (strncmp(at, name, sizeof(name) - 1) == 0) {
            *len -= sizeof(name) - 1;
            return at + sizeof(name) - 1;
        }
        at += *len;
        at += *at == ';';
    }
    return NULL;
}

static char *socket_authorization(struct http_exchange *x)
{
    static const char bearer[] = "Bearer,";
    const char *protocol = http_value(x, "sec-websocket-protocol");
    size_t len = 0;
    const char *token = find_cookie(http_value(x, "cookie"), &len);

    if (token == NULL) {
        token = strstr(protocol, bearer);
        if (token == NULL)
            return NULL;
        token = skip_blanks(token + sizeof(bearer) - 1);
        len = strlen(token);
        while (len > 0 && token[len - 1] == ' ')
            len--;
    }
    return mem_printf("Bearer %.*s", (int)len, token);
}

void socket_accept(struct http_exchange *x)
{
    const struct gateway *gateway = gateway_of(x);
    struct socket *socket = mem_zalloc(sizeof(*socket));
    const char *protocol = http_value(x, "sec-websocket-protocol");
    bool bearer = strncmp(protocol, "Bearer", 6) == 0;

    socket->stream.output = &socket_output;
    socket->stream.gateway = gateway;
    socket->stream.path = head_path(x);
    socket->authorization = socket_authorization(x);
    if (socket->authorization != NULL)
        socket->stream.metadata.authorization =
            bytes_of(socket->authorization, strlen(socket->authorization));
    if (websocket_accept(x, &gateway->sockets, bearer ? "Bearer" : NULL,
                         socket) < 0) {
        free(socket->authorization);
        free(socket);
    }
}

struct websocket_config socket_config(size_t message_max)
{
    return (struct websocket_config){
        .handler = &handler,
        .message_max = message_max,
        .queue_max = QUEUE_MAX,
        .timeout_ms = TIMEOUT_MS,
    };
}
