/* Sends the node's HTTP requests to other members. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/queue.h"
#include <stdlib.h>

/* The state of one call. It is freed from the `end` timer, because its exchange
 * and its pool may still be in use while `done` runs. */
struct call {
    struct peers *peers;
    struct call *next;
    struct peers_call *call; /* NULL once `done` has been called */
    struct exchange x;
    /* These are used only by a call to a URL instead of a member. */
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
    call->cluster_id = c->x.cluster_id;
    /* Callers do not distinguish a malformed response from a failed
     * connection. */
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
    /* A call to a URL has its own pool. A member's pool stays open. */
    if (c->own_pool)
        conn_pool_close(&c->pool, ERR_CANCELED);
    net_timer_set(&c->peers->net, &c->end, 0);
}

/* Fails the call from a timer, because `done` must not run inside
 * peers_call. */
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
    /* A call to a member uses that member's pool, which follows changes of its
     * URLs. */
    if (c->call->to != 0) {
        *pool = peer != NULL ? &peer->pool : NULL;
        return peer != NULL ? 0 : ERR_NOTFOUND;
    }
    peer_urls_init(&c->urls, (const char *const[]){c->call->url, NULL});
    if (peers->config.prefers_tls)
        peer_urls_prefer_tls(&c->urls);
    /* A call by URL must not use plain text where the member's streams no longer do. */
    for (peer = peers->list; peer != NULL; peer = peer->next)
        if (peer_urls_skip(&peer->urls, c->call->url))
            peer_urls_note_response(&c->urls, 0);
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
    /* The strings and body are borrowed. The caller keeps them valid until
     * `done`. */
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

/* Cancels the pending calls to URLs. Calls to members have already failed when
 * their pools closed. */
void calls_close(struct peers *peers)
{
    struct call *next;

    for (struct call *c = peers->calls; c != NULL; c = next) {
        next = c->next;
        if (c->call != NULL && !c->refused)
            exchange_cancel(&c->x, ERR_STOPPED);
    }
}
