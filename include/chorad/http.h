/* Defines one handler interface for HTTP/1.1 and HTTP/2. An *exchange* is a
 * request and its response. The handler receives the head and, if it wants, the
 * body. It sends a complete or streamed response, even while the body is still
 * arriving.
 *
 *     on_head -> on_body* -> on_request -> http_respond ------------> on_closed
 *         \          \            `-> http_begin, http_send*, http_end -^
 *          `----------`---- may respond as well
 *
 * Everything runs on the thread of the connection's shard. on_closed is called
 * exactly once and last, with or without a response, and never from inside a
 * function of this header. The exchange is then invalid.
 *
 * Bodies. Unless the handler calls http_take_body, on_request follows on_head
 * at once. Body bytes that arrive after the response are discarded; beyond 256
 * KiB the connection is closed, as in Go's net/http.
 *
 * End of input. When an HTTP/1.1 client stops sending, an incomplete exchange
 * ends if its body was taken or its response has begun; on_cut is called first.
 * A half-close cannot be distinguished from a disconnect, and Go also cancels
 * such requests. A handler that takes no body responds in both cases. */
#ifndef CHORAD_HTTP_H
#define CHORAD_HTTP_H

#include "chorad/connection.h"
#include "chorad/http2.h"

struct http_exchange;
struct http_service;

/* All but on_request and on_closed may be NULL. Once the response is complete,
 * only on_closed is called. */
struct http_handler {
    /* The request head has arrived. Call http_take_body here. */
    void (*on_head)(struct http_exchange *x);
    /* The next bytes of a taken body, valid only during the call. */
    void (*on_body)(struct http_exchange *x, struct bytes part);
    /* The head and any taken body have arrived completely. Also called if a
     * streamed response has already begun. */
    void (*on_request)(struct http_exchange *x);
    /* http_queued has fallen below HTTP_LOW_BYTES after reaching it. */
    void (*on_drained)(struct http_exchange *x);
    /* HTTP/1.1: the client's input has ended. `why` is Go's message, such as
     * "context canceled" (disconnected), "unexpected EOF" (within the body) or
     * "malformed chunked encoding". A response that is completed here is sent;
     * otherwise the exchange ends at once. */
    void (*on_cut)(struct http_exchange *x, const char *why);
    void (*on_closed)(struct http_exchange *x);
};

/* The handler of a connection's requests. It must outlive the connection. */
struct http_service {
    const struct http_handler *handler;
    void *arg;
};

/* The HTTP/1.1 protocol for shards_take, and the handler for HTTP/2 streams.
 * Both take a struct http_service as their argument. */
extern const struct connection_protocol http1_protocol;
extern const struct http2_handler http2_exchanges;

/* Transfers the exchange to `service`, which starts at on_head. Call it from
 * on_head or on_request, before responding or taking the body, and then return.
 * The previous handler receives no further callbacks. */
void http_hand_over(struct http_exchange *x,
                    const struct http_service *service);

/* ---- the request ----------------------------------------------------- */

void *http_arg(const struct http_exchange *x);
struct shard *http_shard(const struct http_exchange *x);
/* Returns the connection, for its remote address and client certificate. */
struct connection *http_connection(const struct http_exchange *x);
/* True if the request arrived over TLS. */
bool http_is_secure(const struct http_exchange *x);
/* The handler's own pointer; NULL at first. */
void http_set_user(struct http_exchange *x, void *user);
void *http_user(const struct http_exchange *x);

const char *http_method(const struct http_exchange *x);
/* The path and the query, not decoded. */
const char *http_target(const struct http_exchange *x);
/* Decoded, without the query. */
const char *http_path(const struct http_exchange *x);
/* Returns the value of the first header with this name, or "". It lives as long
 * as the exchange. Use "host" for HTTP/2's :authority. */
const char *http_value(struct http_exchange *x, const char *name);
/* Calls `visit` for each query parameter in order, with decoded strings that
 * are valid only during the call. A name without "=" has the value "". */
void http_query(const struct http_exchange *x,
                void (*visit)(void *arg, const char *name, const char *value),
                void *arg);

/* ---- the body -------------------------------------------------------- */

#define HTTP_ENDLESS SIZE_MAX

/* Requests a body of at most `max` bytes; call it from on_head. A longer body
 * gets a 413 response, or aborts a response that has begun. A client that sends
 * too slowly is cut off, unless `max` is HTTP_ENDLESS, which marks the body as
 * a stream. "Expect: 100-continue" gets a 100 response. */
void http_take_body(struct http_exchange *x, size_t max);
/* Suspend and resume on_body and, for a taken body, on_request. Meanwhile TCP
 * or HTTP/2 flow control holds back the client. Neither function invokes a
 * callback directly. */
void http_pause_body(struct http_exchange *x);
void http_resume_body(struct http_exchange *x);

/* ---- the response ---------------------------------------------------- */

struct http_field {
    const char *name;  /* a literal, in lower case */
    const char *value; /* borrowed only during the call */
};

/* The limits on a response's headers in total, and on those from
 * http_add_field. */
#define HTTP_FIELDS_MAX 20
#define HTTP_ADDED_MAX 10

/* Adds a header to the future response, whichever handler sends it. After
 * http_begin, adds a trailer instead (RFC 9110, 6.5). The value is copied. */
void http_add_field(struct http_exchange *x, const char *name,
                    const char *value);

struct http_response {
    unsigned status;
    const struct http_field *fields; /* without content-length and date */
    size_t fields_n;
    struct bytes body;     /* copied, unless `shared` is set */
    struct shared *shared; /* contains `body`; referenced until it is sent */
};

/* Sends a complete response. Call it once; the request body need not have
 * arrived. */
void http_respond(struct http_exchange *x,
                  const struct http_response *response);

#define HTTP_LOW_BYTES HTTP2_LOW_BYTES

/* Starts a streamed response of unknown length, instead of http_respond.
 * `response` must have no body: use http_send, then http_end. */
void http_begin(struct http_exchange *x, const struct http_response *response);
/* Queues a copy of `part`, which is sent in this loop iteration if the client
 * accepts it. A handler with much data should stop while http_queued is at
 * least HTTP_LOW_BYTES, and continue in on_drained. An HTTP/1.1 client that
 * reads nothing for a minute is disconnected. */
void http_send(struct http_exchange *x, struct bytes part);
/* Returns the number of unsent response bytes; SIZE_MAX after http_abort. */
size_t http_queued(const struct http_exchange *x);
/* Returns the unsent bytes of all exchanges on the same connection. */
size_t http_backlog(const struct http_exchange *x);
void http_end(struct http_exchange *x);

/* Ends the exchange at any time by resetting the stream or closing the
 * connection, so that the client sees an incomplete response. */
void http_abort(struct http_exchange *x);

/* True if the Connection and Upgrade headers request a protocol switch. Only
 * HTTP/1.1 allows this. */
bool http_wants_upgrade(const struct http_exchange *x);
/* Sends `response`, with status 101 and no body, instead of http_respond.
 * Requires http_wants_upgrade; call it from on_head, on_request or later. After
 * on_closed, the connection switches to `protocol`. That is always opened with
 * `arg`, and closed at once if the client has disconnected. */
void http_upgrade(struct http_exchange *x, const struct http_response *response,
                  const struct connection_protocol *protocol, void *arg);

#endif
