/* Runs HTTP exchanges over a pool of connections. A slot is one connection of a
 * pool:
 *
 *   dialing --connected--> busy --response--> idle --next exchange--> busy
 *      | failure            | error, timeout   | EOF, idle timeout
 *      v                    v                  v
 *   next URL              closed             closed
 *
 * If a reused connection fails before any response arrives, the request is sent
 * again on a new one. A POST is never repeated: the peer may have processed it,
 * and a forwarded proposal would then be applied twice. */
#include "exchange.h"
#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/queue.h"
#include "conn.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Maximum connections of a pool. Further requests wait in its queue. */
#define SLOTS_MAX 64

struct slot {
    struct conn_pool *pool;
    struct slot *next;
    struct exchange *x; /* NULL: idle */
    struct dial *dial;
    struct conn *conn;
    struct http1_reader reader;
    size_t picked;   /* index of the dialed URL */
    char *authority; /* that URL's host and port */
    struct buf head;
    struct buf response;
    bool reused;
    bool responded; /* a byte of the response has arrived */
    bool closed;
    bool ending; /* its exchange's `done` is being called */
    int refused; /* error for a rejected response, or 0 */
};

static void on_slot_data(void *arg, struct bytes in);
static void on_slot_ended(void *arg, const char *why);
static void place_waiting(struct conn_pool *pool);

static const struct conn_events slot_conn_events = {on_slot_data, on_slot_ended,
                                                    NULL};

/* ---- slots --------------------------------------------------------------- */

static void slot_free(void *arg)
{
    struct slot *slot = arg;

    http1_reader_close(&slot->reader);
    free(slot->authority);
    buf_close(&slot->head);
    buf_close(&slot->response);
    free(slot);
}

/* Frees a slot that has no exchange and is no longer in the pool. A slot with a
 * connection is freed after the connection has closed. */
static void drop_slot(struct slot *slot)
{
    CHECK(!slot->closed);
    slot->closed = true;
    if (slot->dial != NULL)
        dial_cancel(slot->dial);
    slot->dial = NULL;
    if (slot->conn != NULL)
        conn_close(slot->conn, slot_free, slot);
    else
        slot_free(slot);
}

static void slot_close(struct slot *slot)
{
    struct slot **at = &slot->pool->slots;

    while (*at != slot)
        at = &(*at)->next;
    *at = slot->next;
    slot->pool->slot_count--;
    drop_slot(slot);
}

static struct exchange *detach_exchange(struct slot *slot)
{
    struct exchange *x = slot->x;

    slot->x = NULL;
    x->slot = NULL;
    net_timer_stop(slot->pool->net, &x->timer);
    return x;
}

/* Fails the slot's exchange and closes the slot. */
static void fail_exchange(struct slot *slot, int err, const char *why)
{
    struct conn_pool *pool = slot->pool;
    struct exchange *x = detach_exchange(slot);

    (void)snprintf(x->why, sizeof(x->why), "%s", why);
    /* The slot is closed before `done`, which may start another exchange or
     * close the pool. */
    slot_close(slot);
    x->done(x, err);
    place_waiting(pool);
}

/* ---- the response -------------------------------------------------------- */

static int on_response_head(void *arg)
{
    struct slot *slot = arg;
    struct exchange *x = slot->x;

    x->status = slot->reader.status;
    if (!wire_parse_id(http1_value(&slot->reader, WIRE_CLUSTER_ID),
                       &x->cluster_id))
        x->cluster_id = 0;
    return 0;
}

static int on_response_body(void *arg, struct bytes part)
{
    struct slot *slot = arg;

    /* The size is limited because the peer controls it. */
    if (part.len > slot->x->response_max - slot->response.len) {
        slot->refused = ERR_TOOBIG;
        return ERR_TOOBIG;
    }
    buf_append(&slot->response, part.data, part.len);
    return 0;
}

static int on_response_whole(void *arg)
{
    (void)arg;
    return 0;
}

static const struct http1_events slot_wire_events = {
    on_response_head, on_response_body, on_response_whole};

static void finish_exchange(struct slot *slot, bool keep)
{
    struct conn_pool *pool = slot->pool;
    struct exchange *x = detach_exchange(slot);

    x->response = bytes_of(slot->response.data, slot->response.len);
    /* The slot must not be reused while `done` reads the response from its
     * buffer. */
    slot->ending = true;
    x->done(x, 0);
    if (slot->closed)
        return;
    slot->ending = false;
    /* The idle timeout is shorter than the server's, so that the server rarely
     * closes the connection while a request is in flight. */
    if (keep) {
        http1_next(&slot->reader);
        slot->response.len = 0;
        conn_limit(slot->conn, pool->idle_ms, pool->idle_ms);
    } else {
        slot_close(slot);
    }
    place_waiting(pool);
}

static void on_slot_data(void *arg, struct bytes in)
{
    struct slot *slot = arg;
    size_t used;
    int err;

    if (slot->x == NULL) {
        /* No request is pending, so these bytes are a protocol error. */
        slot_close(slot);
        return;
    }
    slot->responded = true;
    err = http1_read(&slot->reader, in, &used);
    /* After an error the connection cannot be reused, because the start of the
     * next response is unknown. */
    if (err < 0)
        fail_exchange(slot, slot->refused ? slot->refused : ERR_MALFORMED,
                      slot->refused ? "response too large"
                                    : "malformed response");
    else if (slot->reader.whole)
        finish_exchange(slot, slot->reader.keep_alive && used == in.len &&
                                  !conn_is_writing(slot->conn));
}

/* ---- the request --------------------------------------------------------- */

static bool may_repeat(const struct slot *slot)
{
    return slot->reused && !slot->responded &&
           strcmp(slot->x->method, "POST") != 0;
}

static void send_request(struct slot *slot)
{
    struct exchange *x = slot->x;
    bool has_body = x->body.len > 0 || strcmp(x->method, "POST") == 0;
    struct wire_request request = {
        .method = x->method,
        .host = slot->authority,
        .path = x->path,
        .content_type = x->content_type,
        .authorization = x->authorization,
        .body_len = has_body ? (int64_t)x->body.len : WIRE_NO_BODY,
    };
    uv_buf_t pieces[2];
    int err;

    slot->head.len = 0;
    slot->responded = false;
    wire_put_request(&slot->head, slot->pool->self, &request);
    pieces[0] = uv_buf_init((char *)slot->head.data, (unsigned)slot->head.len);
    /* Casting away const is safe, because libuv does not modify the buffer. */
    pieces[1] =
        (uv_buf_t){.base = (char *)(uintptr_t)x->body.data, .len = x->body.len};
    /* The exchange's timer replaces the connection's idle timeout. */
    conn_limit(slot->conn, 0, 0);
    x->sent_ns = clock_mono_ns();
    err = conn_write(slot->conn, pieces, x->body.len > 0 ? 2 : 1);
    if (err >= 0)
        return;
    if (may_repeat(slot)) {
        on_slot_ended(slot, uv_strerror(err));
        return;
    }
    /* The timer fails the exchange, because `done` must not run inside
     * exchange_start. */
    x->failed = ERR_IO;
    (void)snprintf(x->why, sizeof(x->why), "%s", uv_strerror(err));
    net_timer_set(slot->pool->net, &x->timer, 0);
}

static void on_slot_dialed(void *arg, struct conn *conn, const char *why);

static void dial_slot(struct slot *slot)
{
    struct conn_pool *pool = slot->pool;
    struct exchange *x = slot->x;
    const struct url *url = peer_urls_pick(pool->urls);
    uint64_t now = net_now_ms(pool->net);
    uint64_t left = x->until_ms > now ? x->until_ms - now : 1;
    size_t to_try =
        pool->urls->all.n > x->tries ? pool->urls->all.n - x->tries : 1;
    /* The remaining time is divided among the remaining dials. */
    uint64_t share = left / to_try;

    /* The member's URLs have changed, and none of the new ones is valid. */
    if (url == NULL) {
        x->failed = ERR_NOTFOUND;
        net_timer_set(pool->net, &x->timer, 0);
        return;
    }
    if (share == 0)
        share = 1;
    slot->picked = pool->urls->picked;
    free(slot->authority);
    slot->authority = url_authority(url);
    slot->dial = dial_start(pool->net, url,
                            share < pool->dial_ms ? share : pool->dial_ms,
                            on_slot_dialed, slot);
}

static void on_slot_dialed(void *arg, struct conn *conn, const char *why)
{
    struct slot *slot = arg;
    struct conn_pool *pool = slot->pool;

    slot->dial = NULL;
    if (conn != NULL) {
        slot->conn = conn;
        conn_use(conn, &slot_conn_events, slot);
        send_request(slot);
        return;
    }
    peer_urls_rotate(pool->urls, slot->picked);
    /* The exchange dials at most as many times as there are URLs. */
    if (++slot->x->tries < pool->urls->all.n)
        dial_slot(slot);
    else
        fail_exchange(slot, ERR_IO, why);
}

static void start_on_new(struct conn_pool *pool, struct exchange *x)
{
    struct slot *slot = mem_zalloc(sizeof(*slot));

    slot->pool = pool;
    slot->x = x;
    x->slot = slot;
    http1_reader_init(&slot->reader, HTTP1_RESPONSE, &slot_wire_events, slot);
    slot->next = pool->slots;
    pool->slots = slot;
    pool->slot_count++;
    dial_slot(slot);
}

/* Sends the request on an idle connection. If the peer is closing it at this
 * moment, may_repeat decides whether the request is sent again. */
static void start_on_idle(struct slot *slot, struct exchange *x)
{
    slot->x = x;
    x->slot = slot;
    slot->reused = true;
    send_request(slot);
}

static void on_slot_ended(void *arg, const char *why)
{
    struct slot *slot = arg;
    struct conn_pool *pool = slot->pool;

    if (slot->closed)
        return;
    if (slot->x == NULL) {
        slot_close(slot);
        return;
    }
    /* A response without a length is complete when the connection closes
     * cleanly. */
    if (strcmp(why, CONN_EOF) == 0)
        http1_read_end(&slot->reader);
    if (slot->reader.whole) {
        finish_exchange(slot, false);
    } else if (may_repeat(slot)) {
        struct exchange *x = slot->x;
        slot->x = NULL;
        x->slot = NULL;
        slot_close(slot);
        start_on_new(pool, x);
    } else {
        fail_exchange(slot, ERR_IO, why);
    }
}

/* ---- exchanges ----------------------------------------------------------- */

static void unlink_exchange(struct exchange *x)
{
    struct conn_pool *pool = x->pool;
    struct exchange **at = &pool->waiting;

    while (*at != NULL && *at != x)
        at = &(*at)->next;
    if (*at == NULL)
        return;
    *at = x->next;
    if (*at == NULL)
        pool->waiting_end = at;
}

/* Removes the exchange from its slot or from the queue, and fails it with
 * `err`. */
static void end_exchange(struct exchange *x, int err)
{
    struct conn_pool *pool = x->pool;
    struct slot *slot = x->slot;

    net_timer_stop(pool->net, &x->timer);
    if (slot != NULL) {
        (void)detach_exchange(slot);
        slot_close(slot);
    } else {
        unlink_exchange(x);
    }
    if (err == ERR_DEADLINE)
        (void)snprintf(x->why, sizeof(x->why), "no response within %llu ms",
                       (unsigned long long)x->timeout_ms);
    x->done(x, err);
}

static void on_exchange_timer(struct net_timer *timer)
{
    struct exchange *x = container_of(timer, struct exchange, timer);
    struct conn_pool *pool = x->pool;

    end_exchange(x, x->failed ? x->failed : ERR_DEADLINE);
    place_waiting(pool);
}

static struct slot *idle_slot(const struct conn_pool *pool)
{
    for (struct slot *slot = pool->slots; slot != NULL; slot = slot->next) {
        if (slot->x == NULL && !slot->ending)
            return slot;
    }
    return NULL;
}

static bool place_exchange(struct conn_pool *pool, struct exchange *x)
{
    struct slot *idle = idle_slot(pool);

    if (idle != NULL)
        start_on_idle(idle, x);
    else if (pool->slot_count < pool->slots_max)
        start_on_new(pool, x);
    else
        return false;
    return true;
}

/* Starts waiting exchanges in FIFO order while slots are available. */
static void place_waiting(struct conn_pool *pool)
{
    while (pool->waiting != NULL && !pool->closed) {
        struct exchange *x = pool->waiting;
        pool->waiting = x->next;
        if (pool->waiting == NULL)
            pool->waiting_end = &pool->waiting;
        x->next = NULL;
        if (place_exchange(pool, x))
            continue;
        x->next = pool->waiting;
        pool->waiting = x;
        if (x->next == NULL)
            pool->waiting_end = &x->next;
        return;
    }
}

void exchange_start(struct conn_pool *pool, struct exchange *x)
{
    x->pool = pool;
    x->slot = NULL;
    x->next = NULL;
    x->tries = 0;
    x->failed = 0;
    x->status = 0;
    x->why[0] = '\0';
    x->timer = (struct net_timer){.due = on_exchange_timer};
    x->until_ms = net_now_ms(pool->net) + x->timeout_ms;
    /* The timer reports the failure, because `done` must not run inside
     * exchange_start. */
    if (pool->closed || pool->urls->all.n == 0) {
        x->failed = pool->closed ? ERR_STOPPED : ERR_NOTFOUND;
        net_timer_set(pool->net, &x->timer, 0);
        return;
    }
    net_timer_set(pool->net, &x->timer, x->timeout_ms);
    if (place_exchange(pool, x))
        return;
    *pool->waiting_end = x;
    pool->waiting_end = &x->next;
}

void exchange_cancel(struct exchange *x, int err)
{
    struct conn_pool *pool = x->pool;

    end_exchange(x, err);
    place_waiting(pool);
}

/* ---- pools --------------------------------------------------------------- */

void conn_pool_init(struct conn_pool *pool, struct net *net,
                    const struct wire_identity *self, struct peer_urls *urls,
                    uint64_t dial_ms, uint64_t idle_ms)
{
    *pool = (struct conn_pool){.net = net,
                               .self = self,
                               .urls = urls,
                               .dial_ms = dial_ms,
                               .idle_ms = idle_ms,
                               .slots_max = SLOTS_MAX};
    pool->waiting_end = &pool->waiting;
}

void conn_pool_forget(struct conn_pool *pool)
{
    struct slot *next;

    for (struct slot *slot = pool->slots; slot != NULL; slot = next) {
        next = slot->next;
        if (slot->x == NULL && !slot->ending)
            slot_close(slot);
    }
}

void conn_pool_close(struct conn_pool *pool, int err)
{
    pool->closed = true;
    while (pool->waiting != NULL)
        end_exchange(pool->waiting, err);
    while (pool->slots != NULL) {
        struct slot *slot = pool->slots;
        struct exchange *x = slot->x != NULL ? detach_exchange(slot) : NULL;
        pool->slots = slot->next;
        pool->slot_count--;
        drop_slot(slot);
        if (x != NULL)
            x->done(x, err);
    }
}
