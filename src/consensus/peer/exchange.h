/* Sends one request and reads its response, over connections that are reused.
 *
 * A pool holds the connections to one member. An exchange uses an idle connection or
 * dials a new one. If the pool is full, the exchange waits in a queue. */
#ifndef CHORAD_PEER_EXCHANGE_H
#define CHORAD_PEER_EXCHANGE_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include "net.h"
#include "urls.h"
#include "wire.h"

struct slot;

struct exchange {
    /* Set by the caller, and borrowed until `done`. */
    const char *method;
    const char *path;
    const char *content_type;
    const char *authorization;
    struct bytes body;
    size_t response_max;
    uint64_t timeout_ms;
    /* `err` is 0, ERR_DEADLINE, ERR_IO, ERR_TOOBIG, ERR_MALFORMED (invalid HTTP),
     * ERR_NOTFOUND (no URL to try), ERR_STOPPED (closed pool), or the error passed to
     * exchange_cancel or conn_pool_close. Never called from inside exchange_start. */
    void (*done)(struct exchange *x, int err);

    /* The response, valid during `done`. */
    unsigned status;
    uint64_t cluster_id; /* 0: not in the response */
    struct bytes response;
    char why[256];    /* the reason for an error */
    uint64_t sent_ns; /* monotonic time of sending */

    /* Private to the pool. */
    struct conn_pool *pool;
    struct slot *slot;
    struct exchange *next;
    struct net_timer timer;
    uint64_t until_ms;
    size_t tries;
    int failed;
};

struct conn_pool {
    struct net *net;
    const struct wire_identity *self;
    /* The pool moves on to the next URL when a dial fails. */
    struct peer_urls *urls;
    uint64_t dial_ms;
    uint64_t idle_ms;
    size_t slots_max;
    struct slot *slots;
    size_t slot_count;
    struct exchange *waiting;
    struct exchange **waiting_end;
    bool closed;
};

void conn_pool_init(struct conn_pool *pool, struct net *net,
                    const struct wire_identity *self, struct peer_urls *urls,
                    uint64_t dial_ms, uint64_t idle_ms);
/* Fails all exchanges with `err` before returning. Later ones fail with
 * ERR_STOPPED. */
void conn_pool_close(struct conn_pool *pool, int err);
/* Closes the idle connections. Call it when the URLs have changed. */
void conn_pool_forget(struct conn_pool *pool);

void exchange_start(struct conn_pool *pool, struct exchange *x);
/* Cancels the exchange. Calls `done` with `err` before returning. */
void exchange_cancel(struct exchange *x, int err);

#endif
