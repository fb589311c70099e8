/* Sends a blocking request to a peer, on a temporary loop. */
#include "exchange.h"

#include "chorad/base/check.h"
#include "chorad/base/queue.h"
#include "chorad/peer.h"
#include "conn_tls.h"
#include <string.h>

struct fetch {
    struct net net;
    struct conn_pool pool;
    struct peer_urls urls;
    struct exchange x;
    struct net_timer end;
    struct peer_fetch *fetch;
    int err;
    struct errmsg *msg;
};

static void on_fetch_closed(struct net *net)
{
    (void)net;
}

/* Closes the pool and the net. It runs from a timer, when the exchange is no
 * longer on the stack. */
static void on_fetch_over(struct net_timer *timer)
{
    struct fetch *f = container_of(timer, struct fetch, end);

    conn_pool_close(&f->pool, ERR_CANCELED);
    net_close(&f->net, on_fetch_closed);
}

static void on_fetched(struct exchange *x, int err)
{
    struct fetch *f = container_of(x, struct fetch, x);

    f->err = err == ERR_MALFORMED ? ERR_IO : err;
    if (err == 0)
        buf_append(&f->fetch->body, x->response.data, x->response.len);
    else
        (void)err_set(f->msg, f->err, "GET %s%s: %s", f->urls.all.items[0].text,
                      x->path, x->why[0] ? x->why : err_text(err));
    net_timer_set(&f->net, &f->end, 0);
}

int peer_fetch(struct peer_fetch *fetch, struct errmsg *msg)
{
    static const struct wire_identity anonymous;
    struct fetch f = {
        .fetch = fetch, .msg = msg, .end = {.due = on_fetch_over}};
    struct url parsed;
    uv_loop_t loop;
    int err = peer_url_parse(fetch->url, &parsed, msg);

    if (err < 0)
        return err;
    err = uv_loop_init(&loop);
    if (err < 0) {
        url_close(&parsed);
        return err_set(msg, ERR_IO, "uv_loop_init: %s", uv_strerror(err));
    }
    urls_add(&f.urls.all, &parsed);
    if (fetch->prefers_tls)
        peer_urls_prefer_tls(&f.urls);
    net_init(&f.net, &loop);
    if (fetch->tls != NULL)
        f.net.tls = net_tls_new(fetch->tls);
    conn_pool_init(&f.pool, &f.net, &anonymous, &f.urls, fetch->timeout_ms,
                   fetch->timeout_ms);
    f.x = (struct exchange){
        .method = "GET",
        .path = fetch->path,
        .content_type = fetch->request.len > 0 ? "application/json" : NULL,
        .body = fetch->request,
        .response_max = fetch->response_max,
        .timeout_ms = fetch->timeout_ms,
        .done = on_fetched};
    exchange_start(&f.pool, &f.x);
    /* uv_run returns once on_fetch_over has closed the net and all handles have
     * closed. */
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    net_tls_free(f.net.tls);
    CHECK(uv_loop_close(&loop) == 0);
    peer_urls_close(&f.urls);
    url_close(&parsed);
    fetch->status = f.x.status;
    fetch->cluster_id = f.x.cluster_id;
    return f.err;
}
