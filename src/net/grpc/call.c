/* Allocates, starts and ends gRPC calls, and enforces their deadlines. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/err.h"
#include "chorad/base/units.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The most idle calls that a shard keeps for reuse. */
#define POOL_MAX ((size_t)1024)

/* ---- the pool -------------------------------------------------------- */

/* Every request needs a call, so calls are pooled. This saves allocations, and
 * a reused call's arena usually still has a block. */
static struct call *pool_take(struct rpc_shard *shard)
{
    struct call *call = shard->idle;

    if (call == NULL)
        return mem_zalloc(sizeof(*call));
    shard->idle = call->next;
    shard->idle_n--;
    return call;
}

/* Resets the call, keeping only its arena's block, and returns it to the pool.
 * Frees it if the pool is full. */
static void pool_give(struct call *call)
{
    struct rpc_shard *shard = call->pub.shard;
    struct arena arena;

    message_close(call);
    call_account_close(call);
    free(call->peer);
    arena_reset(&call->pub.arena);
    if (shard->idle_n >= POOL_MAX) {
        arena_close(&call->pub.arena);
        free(call);
        return;
    }
    arena = call->pub.arena;
    memset(call, 0, sizeof(*call));
    call->pub.arena = arena;
    call->next = shard->idle;
    shard->idle = call;
    shard->idle_n++;
}

void rpc_call_close_pool(struct rpc_shard *shard)
{
    while (shard->idle != NULL) {
        struct call *call = shard->idle;

        shard->idle = call->next;
        arena_close(&call->pub.arena);
        free(call);
    }
    shard->idle_n = 0;
}

/* ---- deadlines ------------------------------------------------------- */

/* Streams, and unary calls whose method has on_cancel, can stay open for long,
 * so deadline_watch sets a timer for them. Clients normally reset a call at its
 * deadline; the timer is for clients that have gone silent. */
bool rpc_call_lasts(const struct rpc_method *method)
{
    return method->kind != RPC_UNARY || method->on_cancel != NULL;
}

static void deadline_over(struct shard_timer *timer)
{
    struct call *call = container_of(timer, struct call, due);

    /* A call that awaits admission has no handler to notify yet. rpc_cancelled
     * reports its expired deadline. */
    if (!call->started)
        return;
    if (call->pub.method->kind == RPC_UNARY)
        rpc_call_cancel(call);
    else
        rpc_finish(&call->pub, ERR_DEADLINE);
}

static void deadline_watch(struct call *call)
{
    if (call->pub.deadline_ns != UINT64_MAX && rpc_call_lasts(call->pub.method))
        shard_timer_set(call->pub.shard->shard, &call->due,
                        call->pub.deadline_ns);
}

bool rpc_cancelled(const struct rpc_call *pub)
{
    return container_of(pub, const struct call, pub)->cancelled ||
           (pub->deadline_ns != UINT64_MAX &&
            clock_mono_ns() >= pub->deadline_ns);
}

const atomic_bool *rpc_cancel_flag(const struct rpc_call *pub)
{
    return &container_of(pub, const struct call, pub)->cancelled;
}

struct connection *rpc_connection(const struct rpc_call *pub)
{
    const struct call *call = call_of(pub);

    return call->transport->connection(call);
}

void rpc_await_backlog(struct rpc_call *pub, struct backlog_wait *wait)
{
    struct connection *connection = rpc_connection(pub);

    if (connection != NULL)
        connection_await_backlog(connection, wait);
    else
        wait->then(wait);
}

bool rpc_enforce_certificate(struct rpc_call *pub)
{
    struct connection *connection = rpc_connection(pub);

    return connection == NULL || connection_enforce_certificate(connection);
}

/* ---- starting a call ------------------------------------------------- */

static void open_link(struct call *call)
{
    struct rpc_shard *shard = call->pub.shard;

    list_add_first(&shard->open, &call->link);
    count(&shard->open_n, 1);
}

static void open_unlink(struct call *call)
{
    list_remove(&call->link);
    count(&call->pub.shard->open_n, UINT64_MAX);
}

struct call *rpc_call_new(struct rpc_shard *shard, struct slot *slot,
                          const struct transport *transport,
                          struct budget_account *account)
{
    struct call *call = pool_take(shard);

    call->pub.service = slot->service;
    call->pub.method = slot->method;
    call->pub.shard = shard;
    call->pub.deadline_ns = UINT64_MAX;
    call->pub.start_ns = shard_now_ns(shard->shard);
    call->slot = slot;
    call->transport = transport;
    call->holds = 1;
    call_account_open(call, account);
    shard_timer_init(&call->due, deadline_over);
    open_link(call);
    count(&slot->started, 1);
    if (!slot->shown)
        rpc_metrics_show(slot, shard->server);
    return call;
}

void rpc_call_unserved(struct call *call)
{
    char text[256];

    (void)snprintf(text, sizeof(text), "unknown method %s for service %s",
                   call->pub.method->name, call->pub.service->name);
    rpc_fail_text(&call->pub, GRPC_UNIMPLEMENTED, text);
}

static void start_call(struct call *call)
{
    call->started = true;
    call->pub.method->open(&call->pub);
    /* Deliver the input that arrived while the call awaited admission. */
    if (call->pub.method->kind == RPC_BIDI)
        message_input(call, bytes_of("", 0));
    if (call->pub.shard->draining)
        rpc_call_drain(call);
}

void rpc_admit(struct rpc_call *pub)
{
    struct call *call = call_of(pub);

    /* A stream may have ended while it waited. */
    if (pub->method->kind == RPC_UNARY ? !call->cancelled
                                       : stream_is_open(call))
        start_call(call);
    else if (pub->method->kind == RPC_UNARY)
        rpc_fail(pub, ERR_CANCELED);
    rpc_release(pub);
}

bool rpc_may_wait(struct rpc_call *pub)
{
    return !pub->shard->draining && !rpc_cancelled(pub) &&
           (pub->method->kind == RPC_UNARY || stream_is_open(call_of(pub)));
}

void rpc_reject(struct rpc_call *pub, int err)
{
    if (pub->method->kind == RPC_UNARY || stream_is_open(call_of(pub)))
        rpc_fail(pub, err);
    rpc_release(pub);
}

void rpc_call_begin(struct call *call)
{
    const struct rpc_config *config = &call->pub.shard->server->config;
    const char *unavailable = config->refusal != NULL
                                  ? config->refusal(config->ctx)
                                  : config->unavailable;
    int err;

    deadline_watch(call);
    if (unavailable != NULL) {
        redirect_new_call(call, unavailable);
        return;
    }
    err = metadata_check(call);
    if (err == 0 && call->pub.shard->draining &&
        call->pub.method->kind != RPC_UNARY)
        err = ERR_STOPPED;
    if (err == 0 && call->pub.method->kind != RPC_UNARY &&
        clock_mono_ns() >= call->pub.deadline_ns)
        err = ERR_DEADLINE; /* it expired before the call began */
    if (err == 0)
        err = call_account_update(call);
    if (err < 0) {
        rpc_fail(&call->pub, err);
        return;
    }
    /* The handler may respond before it returns, which would free the call
     * without this hold. */
    rpc_hold(&call->pub);
    if (config->admit != NULL && !config->admit(config->ctx, &call->pub))
        return; /* held until rpc_admit or rpc_reject */
    start_call(call);
    rpc_release(&call->pub);
}

/* ---- ending a call --------------------------------------------------- */

void rpc_call_drain(struct call *call)
{
    const struct rpc_method *method = call->pub.method;

    if (call->started && !call->completed && !call->ended &&
        method->on_drain != NULL)
        method->on_drain(&call->pub);
}

void rpc_call_cancel(struct call *call)
{
    if (call->completed || call->cancelled)
        return;
    call->cancelled = true;
    if (call->started && call->pub.method->on_cancel != NULL)
        call->pub.method->on_cancel(&call->pub);
}

/* A disconnect does not end a unary call whose request has arrived: the handler
 * may still be using the call, and must respond to it. */
void rpc_call_closed(struct call *call, bool clean)
{
    /* The logs still need the client's address. */
    (void)rpc_peer(&call->pub);
    call->transport = &transport_gone;
    if (call->pub.method->kind != RPC_UNARY) {
        stream_closed(call, clean);
    } else if (call->has_request) {
        /* The handler, or the code that admits the call, still responds. */
        rpc_call_cancel(call);
    } else {
        rpc_call_handled(call, GRPC_CANCELLED, NULL);
        rpc_call_end(call);
    }
}

void rpc_call_handled(struct call *call, int status, const char *text)
{
    const struct rpc_config *config = &call->pub.shard->server->config;

    if (status < 0 || status >= RPC_CODES)
        status = GRPC_UNKNOWN;
    count(&call->slot->handled[status], 1);
    /* ERR_TOO_MANY_REQUESTS has no gRPC status code of its own, so it is
     * recognized by its text. */
    if (text != NULL && strcmp(text, err_text(ERR_TOO_MANY_REQUESTS)) == 0)
        shard_count_refusal(call->pub.shard->shard);
    if (call->slot->seconds != NULL)
        metric_observe(call->slot->seconds,
                       (double)(clock_mono_ns() - call->pub.start_ns) /
                           NS_PER_S);
    /* A call with malformed metadata is not reported to on_status. Its error
     * text quotes the header's value, and on_status would record that text in a
     * trace. */
    if (config->on_status != NULL && !call->malformed)
        config->on_status(&call->pub, (enum grpc_code)status, text);
}

/* The call holds itself until it ends, and each rpc_hold adds a hold. Dropping
 * the last one returns the call to the pool. */
static void unhold(struct call *call)
{
    CHECK(call->holds > 0);
    if (--call->holds == 0)
        pool_give(call);
}

void rpc_call_end(struct call *call)
{
    struct rpc_shard *shard = call->pub.shard;

    CHECK(!call->ended);
    call_load_close(call);
    shard_timer_clear(shard->shard, &call->due);
    open_unlink(call);
    call->ended = true;
    if (call->holds > 1)
        shard->held++;
    unhold(call);
    if (shard->draining)
        shard_check_quiet(shard);
}

void rpc_hold(struct rpc_call *pub)
{
    call_of(pub)->holds++;
}

void rpc_release(struct rpc_call *pub)
{
    struct call *call = call_of(pub);
    struct rpc_shard *shard = pub->shard;

    if (call->ended && call->holds == 1)
        shard->held--;
    unhold(call);
    if (shard->draining)
        shard_check_quiet(shard);
}

/* The address is copied, because the connection that owns it may close before
 * the call ends. It is copied on first use, because most calls never need
 * it. */
const char *rpc_peer(struct rpc_call *pub)
{
    struct call *call = call_of(pub);

    if (call->peer != NULL)
        return call->peer;
    call->peer = mem_strdup(call->transport->peer(call));
    return call->peer;
}
