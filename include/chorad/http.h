/* HTTP requests and their answers, the same for HTTP/1.1 and HTTP/2: a head, a
 * body if the handler wants one, and an answer, whole or as a stream, also while
 * the body still comes.
 *
 *     on_head -> on_body* -> on_request -> http_respond ------------> on_closed
 *         \          \            `-> http_begin, http_send*, http_end -^
 *          `----------`---- may answer as well
 *
 * Everything happens on the thread of the connection's shard. on_closed comes
 * exactly once and last, with or without an answer, and never from inside a
 * function of this header; then the exchange is no more.
 *
 * Bodies. One that isn't taken (http_take_body) isn't waited for: on_request
 * follows on_head at once. What of it comes behind the answer is read away, 256
 * KiB at most, or the connection ends, as in Go's net/http.
 *
 * Hanging up. A client of HTTP/1.1 that sends no more ends an exchange whose body
 * was taken, or whose answer has begun, and isn't complete; on_cut comes first.
 * One that has shut only its sending side can't be told from it: Go cancels such
 * requests, too. Who takes no body answers both. */
#ifndef CHORAD_HTTP_H
#define CHORAD_HTTP_H

#include "chorad/connection.h"
#include "chorad/http2.h"

struct http_exchange;
struct http_service;

/* All but on_request and on_closed may be NULL. None is called once the answer
 * is complete, but for on_closed. */
struct http_handler {
    /* The head has come: the place for http_take_body. */
    void (*on_head)(struct http_exchange *x);
    /* The next bytes of a body that was taken; lent. */
    void (*on_body)(struct http_exchange *x, struct bytes part);
    /* All of the request that the handler wants has come: with a body that was
     * taken this is its end, also of a stream that is answered meanwhile. */
    void (*on_request)(struct http_exchange *x);
    /* http_queued has fallen below HTTP_LOW_BYTES after it was that or more. */
    void (*on_drained)(struct http_exchange *x);
    /* HTTP/1.1: nothing more comes from the client, and `why` says it in Go's
     * words: "context canceled" (it has hung up), "unexpected EOF" (in its
     * body), "malformed chunked encoding" and the like. Whoever completes the
     * answer here has it sent; else the exchange ends at once. */
    void (*on_cut)(struct http_exchange *x, const char *why);
    void (*on_closed)(struct http_exchange *x);
};

/* The handler of a connection's requests; outlives it. */
struct http_service {
    const struct http_handler *handler;
    void *arg;
};

/* HTTP/1.1, for shards_take; and what to do with streams of HTTP/2. The
 * argument of both is a struct http_service. */
extern const struct connection_protocol http1_protocol;
extern const struct http2_handler http2_exchanges;

/* From inside on_head or on_request, before an answer and before a body was
 * taken: the exchange is another service's from here on, which sees it from its
 * head. The first one hears no more of it, and returns. */
void http_hand_over(struct http_exchange *x,
                    const struct http_service *service);

/* ---- the request ----------------------------------------------------- */

void *http_arg(const struct http_exchange *x);
struct shard *http_shard(const struct http_exchange *x);
/* For its peer and what the client's certificate says. */
struct connection *http_connection(const struct http_exchange *x);
/* It came by TLS. */
bool http_is_secure(const struct http_exchange *x);
/* The handler's own pointer; NULL at first. */
void http_set_user(struct http_exchange *x, void *user);
void *http_user(const struct http_exchange *x);

const char *http_method(const struct http_exchange *x);
/* The path and the query, not decoded. */
const char *http_target(const struct http_exchange *x);
/* Decoded, without the query. */
const char *http_path(const struct http_exchange *x);
/* A header field's value, of the first where there are several; "" where there
 * is none. Lives as long as the exchange. The authority is called "host". */
const char *http_value(struct http_exchange *x, const char *name);
/* Calls `visit` with each pair of the query, decoded, in order, and lent; the
 * value of a name alone is "". */
void http_query(const struct http_exchange *x,
                void (*visit)(void *arg, const char *name, const char *value),
                void *arg);

/* ---- the body -------------------------------------------------------- */

#define HTTP_ENDLESS SIZE_MAX

/* From inside on_head: the body is wanted, of `max` bytes at most; a longer one
 * is answered with 413, or cuts off an answer that has begun. A client that
 * sends it too slowly is cut off, but not with HTTP_ENDLESS: such a body is a
 * stream, whose client may take its time. One that asked by "Expect:
 * 100-continue" is told to go on. */
void http_take_body(struct http_exchange *x, size_t max);
/* No on_body and, behind a taken body, no on_request until resumed: what the
 * client sends meanwhile fills its own socket or window. Neither calls back
 * from inside. */
void http_pause_body(struct http_exchange *x);
void http_resume_body(struct http_exchange *x);

/* ---- the answer ------------------------------------------------------ */

struct http_field {
    const char *name;  /* a literal, in lower case */
    const char *value; /* lent for the time of the call */
};

/* Fields of an answer, with those added. */
#define HTTP_FIELDS_MAX 20
#define HTTP_ADDED_MAX 10

/* Before the answer: it will have this field, too, whoever gives it. Behind
 * http_begin: the field follows the body (RFC 9110, 6.5). The value is copied. */
void http_add_field(struct http_exchange *x, const char *name,
                    const char *value);

struct http_response {
    unsigned status;
    const struct http_field *fields; /* without length and date */
    size_t fields_n;
    struct bytes body;     /* copied; */
    struct shared *shared; /* or (not NULL) a slice of this, which is held */
};

/* The whole answer, once; also before the request's body has come. */
void http_respond(struct http_exchange *x,
                  const struct http_response *response);

#define HTTP_LOW_BYTES HTTP2_LOW_BYTES

/* Instead of http_respond: a body of unknown length follows, in parts, until
 * http_end. `response` has none. */
void http_begin(struct http_exchange *x, const struct http_response *response);
/* Copied, and sent in this turn where the client takes it. Who has much to send
 * stops while http_queued is HTTP_LOW_BYTES or more, and goes on when
 * on_drained is called. A client of HTTP/1.1 that takes nothing of what waits is
 * cut off after a minute. */
void http_send(struct http_exchange *x, struct bytes part);
/* Bytes that the client hasn't taken yet; SIZE_MAX once it has been aborted, as it
 * takes no more. */
size_t http_queued(const struct http_exchange *x);
/* The same of all that share its connection. */
size_t http_backlog(const struct http_exchange *x);
void http_end(struct http_exchange *x);

/* Ends the exchange at any time, so that the client sees that its answer isn't
 * whole: by a reset stream, or the connection's end. */
void http_abort(struct http_exchange *x);

/* The client asks to go on with another protocol on this connection, by its
 * fields "connection" and "upgrade"; HTTP/1.1 alone lets it. */
bool http_wants_upgrade(const struct http_exchange *x);
/* Answers a request that wants it, instead of http_respond, with a status of 101
 * and no body; from on_head, on_request or later. Behind that, and after
 * on_closed, the connection speaks `protocol`, which is opened with `arg` in any
 * case: should the client have gone it is closed at once. */
void http_upgrade(struct http_exchange *x, const struct http_response *response,
                  const struct connection_protocol *protocol, void *arg);

#endif
