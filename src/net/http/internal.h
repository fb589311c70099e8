/* Defines the exchange, which HTTP/1.1 and HTTP/2 share. */
#ifndef CHORAD_HTTP_INTERNAL_H
#define CHORAD_HTTP_INTERNAL_H

#include "chorad/base/budget.h"
#include "chorad/http.h"
#include "chorad/http1.h"

/* Embedded by each version in what it keeps of a request. */
struct http_exchange {
    const struct http_service *service;
    const struct http_version *version;
    struct shard *shard;
    struct connection *connection;
    struct arena arena;
    const char *method; /* NULL: the handler doesn't know of it */
    const char *path;
    const char *target; /* as sent */
    const char *query;  /* encoded; "" without one */
    void *user;
    struct http_field added[HTTP_ADDED_MAX];
    unsigned added_n;
    unsigned head_n; /* so many of them were in the head */
    uint64_t length; /* of the body, as announced; UINT64_MAX: not */
    size_t body_max;
    size_t body_len;
    bool secure;    /* it came by TLS */
    bool taken;     /* the handler wants the body */
    bool paused;    /* but not now */
    bool whole;     /* all of the body has come */
    bool requested; /* on_request has been called */
    bool begun;     /* a stream is the answer */
    bool bodiless;  /* the answer has none, whatever is sent */
    bool done;      /* the answer is complete, or never will be */
    bool above;     /* has been over the mark of on_drained */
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
    /* Both NULL: there is no other protocol to go on with. */
    bool (*wants_upgrade)(const struct http_exchange *x);
    void (*upgrade)(struct http_exchange *x,
                    const struct connection_protocol *protocol, void *arg);
};

/* The request's target is split and decoded, and its handler called. False: the
 * target is malformed, the handler wasn't called. */
bool exchange_begin(struct http_exchange *x, const char *method,
                    const char *target, uint64_t length);
/* The next bytes of the body, and its end; not while it is paused. */
void exchange_body(struct http_exchange *x, struct bytes part);
void exchange_whole(struct http_exchange *x);
/* Some of what was sent has been taken. */
void exchange_taken(struct http_exchange *x);
/* Nothing more comes from the client. False: the answer isn't complete. */
bool exchange_cut(struct http_exchange *x, const char *why);
/* Tells the handler, if it knows of the exchange. */
void exchange_close(struct http_exchange *x);

/* Now, as a field has it; of the calling thread, until the next call. */
const char *http_date(void);

/* ---- version1.c: HTTP/1.1 on a connection ---------------------------- */

/* Of a body that nobody wants; Go's server has the same. */
#define UNWANTED_MAX ((size_t)256 * 1024)

struct talk {
    struct http_exchange x;
    const struct http_service *service; /* of each request at first */
    struct connection *connection;
    struct http1_reader reader;
    struct buf rest; /* bytes that have come too early */
    size_t rest_at;  /* those before it are used */
    enum { READING, SERVING, SENDING, UPGRADING, OVER } state;
    const struct connection_protocol *next; /* after an upgrade; or NULL */
    void *next_arg;
    struct budget_reservation reservation; /* for a large body */
    size_t charged;                        /* for the first bytes of a body */
    size_t unwanted;    /* bytes of the body that were thrown away */
    uint64_t in_by_ns;  /* when something has to have come, UINT64_MAX: never */
    uint64_t out_by_ns; /* when it has to have been taken */
    uint64_t written;   /* by the connection, when that was set */
    uint64_t late_ns;   /* what the timer is set to */
    struct shard_timer late;
    bool stopped;   /* we have paused the connection */
    bool expects;   /* the client waits for "100 Continue", or has */
    bool continued; /* it was told */
    bool closes;    /* the connection ends behind the answer */
    bool broken;    /* the rest of the body can't be read */
    bool ended;     /* the client sends no more */
    bool draining;  /* the server stops */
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

/* Nothing more is read, and the connection ends behind what was put. */
void talk_finish(struct talk *t);

/* ---- version1_read.c: requests --------------------------------------- */

extern const struct http1_events talk_events;
/* Up to where it can be read now: the number of bytes. */
size_t talk_read(struct talk *t, struct bytes in);
/* Bytes that come now can be read. */
bool talk_reads_on(const struct talk *t);
/* The handler does not keep the body any longer. */
void talk_release_body(struct talk *t);
/* The handler has paused the body, or wants it again. */
void talk_pause(struct http_exchange *x);

/* ---- version1_response.c: answers -------------------------------------- */

extern const struct http_version version1;

/* ---- version1_head.c: their heads ------------------------------------ */

struct head1 {
    const struct http_exchange *x;
    const struct http_response *response;
    unsigned minor; /* of the request's version */
    bool closes;    /* the connection ends behind the answer */
    bool streams;   /* the length isn't known */
    bool upgrades;  /* another protocol follows */
};

void head1_put(struct connection *connection, const struct head1 *head);
/* The end of a body in chunks, and the fields behind it. */
void head1_put_end(struct connection *connection,
                   const struct http_exchange *x);

/* ---- version1_timeouts.c: clients that are too slow ----------------------- */

void talk_time_open(struct talk *t);
/* The connection ends unless it is called again by then; UINT64_MAX: never. */
void talk_wait(struct talk *t, uint64_t ns);
/* The same for what of the body is still to come, if we wait for that. */
void talk_wait_for_body(struct talk *t);
/* So many bytes of it have: they buy time. */
void talk_body_came(struct talk *t, size_t bytes);
/* Before something is put. */
void talk_begin_output(struct talk *t);

#endif
