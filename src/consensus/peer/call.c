/* Sends the node's HTTP requests to other members. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/queue.h"
#include <stdlib.h>

/* Freed in a turn of its own, when neither the exchange nor the pool it was in
 * are on the stack. */
struct call {
    struct peers *peers;
    struct call *next;
    struct peers_call *call; /* NULL: it has been told */
    struct exchange x;
    /* For a call that names an URL. */
    struct peer_urls urls;
    struct conn_pool pool;
    bool own_pool;
    int refused;
    struct net_timer end;
};

static void respond_to_call(struct call *c, int err, unsigned status,
                            struct bytes body)
{
    struct peers_call *call = c->call;

    c->call = NULL;
    call->inner = NULL;
    /* Whether the line or the answer was bad makes no difference to the
     * caller. */
    call->done(call, err == ERR_MALFORMED ? ERR_IO : err, status, body);
}

static void on_call_over(struct net_timer *timer)
{
    struct call *c = container_of(timer, struct call, end);
    struct call **at = &c->peers->calls;

    if (c->call != NULL)
        respond_to_call(c, c->refused, 0, bytes_of(NULL, 0));
    while (*at != c)
        at = &(*at)->next;
    *at = c->next;
    peer_urls_close(&c->urls);
    free(c);
}

static void on_call_done(struct exchange *x, int err)
{
    struct call *c = container_of(x, struct call, x);

    respond_to_call(c, err, x->status,
                    err == 0 ? x->response : bytes_of(NULL, 0));
    /* Made for this call alone; others go over the member's connections. */
    if (c->own_pool)
        conn_pool_close(&c->pool, ERR_CANCELED);
    net_timer_set(&c->peers->net, &c->end, 0);
}

/* From the loop: `done` must not be called from inside. */
static void refuse_call(struct call *c, int err)
{
    c->refused = err;
    net_timer_set(&c->peers->net, &c->end, 0);
}

static int find_pool(struct call *c, struct conn_pool **pool)
{
    struct peers *peers = c->peers;
    struct peer *peer =
        c->call->to ? peers_find_member(peers, c->call->to) : NULL;

    if (peers->closing)
        return ERR_STOPPED;
    /* A member's URLs may change, and what is known of them is in its pool. */
    if (c->call->to != 0) {
        *pool = peer != NULL ? &peer->pool : NULL;
        return peer != NULL ? 0 : ERR_NOTFOUND;
    }
    peer_urls_init(&c->urls, (const char *const[]){c->call->url, NULL});
    conn_pool_init(&c->pool, &peers->net, &peers->self, &c->urls,
                   peers->limits.dial_ms, peers->limits.pool_idle_ms);
    c->own_pool = true;
    *pool = &c->pool;
    return c->urls.all.n > 0 ? 0 : ERR_IO;
}

void peers_call(struct peers *peers, struct peers_call *call)
{
    struct call *c = mem_zalloc(sizeof(*c));
    struct conn_pool *pool = NULL;
    int err;

    c->peers = peers;
    c->call = call;
    c->end.due = on_call_over;
    c->next = peers->calls;
    peers->calls = c;
    call->inner = c;
    err = find_pool(c, &pool);
    if (err < 0) {
        refuse_call(c, err);
        return;
    }
    /* Lent strings: the caller keeps them until `done`. */
    c->x = (struct exchange){.method = call->method,
                             .path = call->path,
                             .content_type = call->content_type,
                             .authorization = call->authorization,
                             .body = call->body,
                             .response_max = call->response_max,
                             .timeout_ms = call->timeout_ms,
                             .done = on_call_done};
    exchange_start(pool, &c->x);
}

void peers_call_cancel(struct peers *peers, struct peers_call *call)
{
    struct call *c = call->inner;

    CHECK(c && c->peers == peers);
    if (c->refused)
        respond_to_call(c, ERR_CANCELED, 0, bytes_of(NULL, 0));
    else
        exchange_cancel(&c->x, ERR_CANCELED);
}

/* Calls to members have ended with their pools. */
void calls_close(struct peers *peers)
{
    struct call *next;

    for (struct call *c = peers->calls; c != NULL; c = next) {
        next = c->next;
        if (c->call != NULL && !c->refused)
            exchange_cancel(&c->x, ERR_STOPPED);
    }
}
