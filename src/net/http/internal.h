/* Defines the exchange, which HTTP/1.1 and HTTP/2 share. */
#ifndef CHORAD_HTTP_INTERNAL_H
#define CHORAD_HTTP_INTERNAL_H

#include "chorad/base/budget.h"
#include "chorad/http.h"
#include "chorad/http1.h"

/* Embedded in each HTTP version's per-request state. */
struct http_exchange {
    const struct http_service *service;
    const struct http_version *version;
    struct shard *shard;
    struct connection *connection;
    struct arena arena;
    const char *method; /* NULL: the handler has not seen this exchange */
    const char *path;
    const char *target; /* as sent */
    const char *query;  /* encoded; "" without one */
    void *user;
    struct http_field added[HTTP_ADDED_MAX];
    unsigned added_n;
    unsigned head_n; /* how many of `added` were sent as headers */
    uint64_t length; /* announced body length; UINT64_MAX: unknown */
    size_t body_max;
    size_t body_len;
    bool secure;    /* received over TLS */
    bool taken;     /* the handler wants the body */
    bool paused;    /* by http_pause_body */
    bool whole;     /* the whole body has arrived */
    bool requested; /* on_request has been called */
    bool begun;     /* a streamed response has begun */
    bool bodiless;  /* the response must have no body */
    bool done;      /* the response is complete or aborted */
    bool above;     /* the queue reached HTTP_LOW_BYTES */
    bool aborted;
};

struct http_version {
    const char *(*value)(struct http_exchange *x, const char *name);
    void (*response)(struct http_exchange *x,
                     const struct http_response *response);
    void (*begin)(struct http_exchange *x,
                  const struct http_response *response);
    void (*send)(struct http_exchange *x, struct bytes part);
    void (*end)(struct http_exchange *x);
    size_t (*queued)(const struct http_exchange *x);
    size_t (*backlog)(const struct http_exchange *x);
    void (*abort)(struct http_exchange *x);
    /* x->paused has changed. */
    void (*pause)(struct http_exchange *x);
    /* Both NULL if the version does not support upgrades. */
    bool (*wants_upgrade)(const struct http_exchange *x);
    void (*upgrade)(struct http_exchange *x,
                    const struct connection_protocol *protocol, void *arg);
};

/* Splits and decodes the request's target, and calls its handler. Returns false,
 * without calling the handler, if the target is malformed. */
bool exchange_begin(struct http_exchange *x, const char *method,
                    const char *target, uint64_t length);
/* Deliver the next bytes of the body, and its end. Do not call them while the
 * body is paused. */
void exchange_body(struct http_exchange *x, struct bytes part);
void exchange_whole(struct http_exchange *x);
/* Calls on_drained if the send queue has fallen below HTTP_LOW_BYTES. */
void exchange_taken(struct http_exchange *x);
/* Calls on_cut at the end of the client's input. Returns whether the response
 * is complete. */
bool exchange_cut(struct http_exchange *x, const char *why);
/* Calls on_closed if the handler has seen the exchange, and resets it for
 * reuse. */
void exchange_close(struct http_exchange *x);

/* Returns the current time for a Date header. The string is thread-local, and
 * valid until the next call. */
const char *http_date(void);

/* ---- version1.c: HTTP/1.1 on a connection ---------------------------- */

/* The most bytes of an unwanted body that are discarded, as in Go's server. */
#define UNWANTED_MAX ((size_t)256 * 1024)

struct talk {
    struct http_exchange x;
    const struct http_service *service; /* initial service of each request */
    struct connection *connection;
    struct http1_reader reader;
    struct buf rest; /* input that cannot be parsed yet */
    size_t rest_at;  /* consumed bytes of `rest` */
    enum { READING, SERVING, SENDING, UPGRADING, OVER } state;
    const struct connection_protocol *next; /* after an upgrade; or NULL */
    void *next_arg;
    struct budget_reservation reservation; /* for a large body */
    size_t charged;                        /* for the first bytes of a body */
    size_t unwanted;    /* bytes of the body that were thrown away */
    uint64_t in_by_ns;  /* input deadline; UINT64_MAX: none */
    uint64_t out_by_ns; /* output deadline */
    uint64_t delivered; /* bytes already counted in `out_by_ns` */
    uint64_t late_ns;   /* deadline of the timer `late` */
    struct shard_timer late;
    bool stopped;   /* we have paused the connection */
    bool expects;   /* the client sent "Expect: 100-continue" */
    bool continued; /* "100 Continue" has been sent */
    bool closes;    /* close the connection after the response */
    bool broken;    /* the rest of the body can't be read */
    bool ended;     /* the client sends no more */
    bool draining;  /* the server is shutting down */
};

static inline struct talk *talk_of(struct http_exchange *x)
{
    return container_of(x, struct talk, x);
}

/* Some of the request's body has yet to come. */
static inline bool talk_has_more(const struct talk *t)
{
    return !t->reader.whole && http1_has_body(&t->reader);
}

/* Stops reading, and closes the connection after the queued output. */
void talk_finish(struct talk *t);

/* ---- version1_read.c: requests --------------------------------------- */

extern const struct http1_events talk_events;
/* Parses as much of `in` as possible now. Returns the number of bytes
 * consumed. */
size_t talk_read(struct talk *t, struct bytes in);
/* True if more input can be parsed now. */
bool talk_reads_on(const struct talk *t);
/* Releases the memory budget charged for the request body. */
void talk_release_body(struct talk *t);
/* Applies a change of x->paused. */
void talk_pause(struct http_exchange *x);

/* ---- version1_response.c: responses ---------------------------------- */

extern const struct http_version version1;

/* ---- version1_head.c: response heads --------------------------------- */

struct head1 {
    const struct http_exchange *x;
    const struct http_response *response;
    unsigned minor; /* of the request's version */
    bool closes;    /* close the connection after the response */
    bool streams;   /* the length isn't known */
    bool upgrades;  /* another protocol follows */
};

void head1_put(struct connection *connection, const struct head1 *head);
/* Queues the last chunk and the trailers. */
void head1_put_end(struct connection *connection,
                   const struct http_exchange *x);

/* ---- version1_timeouts.c: clients that are too slow ----------------------- */

void talk_time_open(struct talk *t);
/* Sets the input deadline to `ns` from now; UINT64_MAX clears it. The
 * connection is aborted when it expires. */
void talk_wait(struct talk *t, uint64_t ns);
/* Sets the input deadline if the server is waiting for the body, else clears
 * it. */
void talk_wait_for_body(struct talk *t);
/* Extends the input deadline in proportion to the body bytes received. */
void talk_body_came(struct talk *t, size_t bytes);
/* Starts the output deadline and requests output. Call it before queuing
 * bytes. */
void talk_begin_output(struct talk *t);

#endif
