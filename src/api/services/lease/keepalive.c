/* Implements Lease.LeaseKeepAlive, which processes the renewals of a stream in
 * order.
 *
 *   shard:  messages --> waiting   .--> responses
 *                           |      |
 *                 post when idle   | post when all are renewed
 *                           v      |
 *   loop:                running --+
 *
 * While the main loop has a batch, new requests are collected for the next one.
 * The renewal of a lease that has just expired waits for its revocation. On a
 * follower, renewals wait for the leader's response. */
#include "keepalive.h"
#include "services/access.h"

#include "chorad/base/clock.h"
#include "chorad/base/pb.h"
#include "chorad/base/units.h"

#include <stdlib.h>
#include <string.h>

/* The stream stops reading once this many requests wait for the next batch. */
#define WAITING_MAX NODE_KEPT_MAX
/* The time budget for permission checks in one task on the main loop. */
#define KEEPALIVE_CHECK_NS NS_PER_MS
/* A cut-off member that still knows a leader lets a renewal wait this many
 * election timeouts before it ends the stream, because the link to the leader
 * may only be slow. */
#define RENEWAL_ELECTIONS_MAX 2

/* etcdserverpb.LeaseKeepAliveRequest and Response (proto/rpc_lease.proto). */
enum { REQUEST_ID = 1, RESPONSE_ID = 2, RESPONSE_TTL = 3 };

struct batch {
    struct node_kept *items;
    size_t n;
    size_t cap;
};

struct keepalive {
    struct rpc_call *call;
    /* Owned by the shard. */
    struct batch waiting;
    bool with_loop;     /* the main loop owns `running` */
    uint64_t posted_ns; /* when `with_loop` was last set */
    bool paused;
    bool half_closed;
    bool over;
    /* Owned by the main loop while `with_loop` is set, and by the shard
     * otherwise. */
    struct batch running;
    struct apply_header header; /* for all responses of the batch */
    struct auth_who *who;       /* NULL until a batch needs auth */
    /* If set, the stream ends with this error after the responses for the
     * renewed leases. */
    int err;
    struct loop_task there;
    struct loop_task back;
    /* Written by the main loop. */
    struct node_renewal renewal;
    bool renewing;
    /* For canceling a pending renewal. */
    struct loop_task cancel;
    struct loop_task cancelled;
    bool cancelling;
};

/* Frees the arrays once the call has finished and the main loop has neither a
 * batch nor a cancellation. The struct itself is in the call's arena, which
 * rpc_hold keeps alive. */
static void free_if_idle(struct keepalive *k)
{
    if (!k->over || k->with_loop || k->cancelling)
        return;
    free(k->waiting.items);
    free(k->running.items);
    k->waiting = (struct batch){0};
    k->running = (struct batch){0};
}

/* ---- on the main loop ---- */

static void renewed(struct node_renewal *renewal)
{
    struct keepalive *k = container_of(renewal, struct keepalive, renewal);

    k->renewing = false;
    if (renewal->err < 0)
        k->err = renewal->err;
    rpc_post(k->call->shard, &k->back);
}

/* Returns how many leading leases of the batch may be renewed now. A renewal
 * keeps the lease's keys alive, so it needs write permission for them. The
 * first denial ends the stream. Leases that are not checked within KEEPALIVE_CHECK_NS are
 * left for a later task. */
static size_t count_permitted(struct keepalive *k)
{
    uint64_t began_ns = clock_mono_ns();
    size_t n = 0;

    if (k->who == NULL || k->who->rev == 0)
        return k->running.n;
    while (n < k->running.n && k->err == 0 &&
           (n == 0 || clock_mono_ns() - began_ns < KEEPALIVE_CHECK_NS)) {
        k->err = access_lease(k->call, k->who, k->running.items[n].id, true);
        n += k->err == 0;
    }
    return n;
}

static void run_renewals(struct loop_task *task)
{
    struct keepalive *k = container_of(task, struct keepalive, there);

    k->renewing = true;
    k->renewal = (struct node_renewal){
        .kept = k->running.items, .n = count_permitted(k), .done = renewed};
    if (k->renewal.n > 0)
        node_renew(services_of(k->call)->node, &k->renewal);
    else
        renewed(&k->renewal);
}

static void run_cancel(struct loop_task *task)
{
    struct keepalive *k = container_of(task, struct keepalive, cancel);

    /* If the renewal cannot be canceled here, `renewed` runs later with an
     * error. */
    if (k->renewing &&
        node_renew_cancel(services_of(k->call)->node, &k->renewal)) {
        k->renewing = false;
        rpc_post(k->call->shard, &k->back);
    }
    rpc_post(k->call->shard, &k->cancelled);
}

/* ---- on the shard ---- */

static void send_batch(struct keepalive *k)
{
    struct buf *out = rpc_scratch(k->call->shard);
    size_t header_len;

    out->len = 0;
    apply_put_header(out, &k->header);
    header_len = out->len;
    for (size_t i = 0; i < k->renewal.renewed; i++) {
        const struct node_kept *kept = &k->running.items[i];
        uint8_t *at;

        out->len = header_len;
        at = buf_reserve(out, 24);
        at = pb_put_u64(at, RESPONSE_ID, (uint64_t)kept->id);
        at = pb_put_u64(at, RESPONSE_TTL, (uint64_t)kept->ttl_s);
        rpc_send_copy(k->call, bytes_of(out->data, (size_t)(at - out->data)));
    }
}

/* Identifies the caller again for each batch. The stream's token stays the
 * same, but it may become invalid. */
static int identify(struct keepalive *k)
{
    int err;

    if (k->who == NULL && !call_auth_on(k->call))
        return 0;
    if (k->who == NULL)
        k->who = arena_zalloc(&k->call->arena, sizeof(*k->who));
    err = call_identify_for_check(k->call, k->who);
    return err < 0 ? err : auth_is_somebody(services_of(k->call)->auth, k->who);
}

static void run_batch(struct keepalive *k)
{
    k->with_loop = true;
    k->posted_ns = clock_mono_ns();
    rpc_hold(k->call);
    node_run(services_of(k->call)->node, &k->there);
}

static void start_batch(struct keepalive *k)
{
    struct batch empty = k->running;

    k->err = identify(k);
    if (k->err < 0) {
        rpc_finish(k->call, k->err);
        return;
    }
    empty.n = 0;
    k->running = k->waiting;
    k->waiting = empty;
    /* Take the header before the renewals. A response must not report a
     * revision at which the lease may already have been revoked. */
    k->header = call_header(k->call);
    run_batch(k);
}

static void run_rest(struct keepalive *k)
{
    size_t done = k->renewal.renewed;

    k->running.n -= done;
    memmove(k->running.items, k->running.items + done,
            k->running.n * sizeof(*k->running.items));
    run_batch(k);
}

/* Starts the next batch, finishes the stream or resumes reading, as needed. */
static void continue_stream(struct keepalive *k)
{
    if (k->over || k->with_loop)
        return;
    /* Renew nothing more while the client is not reading its responses. */
    if (k->waiting.n > 0 && !call_is_full(k->call))
        start_batch(k);
    else if (k->waiting.n == 0 && k->half_closed)
        rpc_finish(k->call, 0);
    if (k->paused && k->waiting.n < WAITING_MAX) {
        k->paused = false;
        rpc_resume(k->call);
    }
}

static void batch_back(struct loop_task *task)
{
    struct keepalive *k = container_of(task, struct keepalive, back);
    struct rpc_call *call = k->call;

    k->with_loop = false;
    if (!k->over) {
        send_batch(k);
        if (k->err < 0)
            rpc_finish(call, k->err);
        else if (k->renewal.renewed < k->running.n)
            run_rest(k);
        else
            continue_stream(k);
    }
    free_if_idle(k);
    rpc_release(call);
}

static void cancel_back(struct loop_task *task)
{
    struct keepalive *k = container_of(task, struct keepalive, cancelled);
    struct rpc_call *call = k->call;

    k->cancelling = false;
    free_if_idle(k);
    rpc_release(call);
}

void keepalive_open(struct rpc_call *call)
{
    struct keepalive *k = arena_zalloc(&call->arena, sizeof(*k));

    k->call = call;
    k->there.run = run_renewals;
    k->back.run = batch_back;
    k->cancel.run = run_cancel;
    k->cancelled.run = cancel_back;
    call->state = k;
    if (rpc_connection(call) != NULL)
        connection_note_renewal(rpc_connection(call));
}

static int read_lease_id(struct bytes message, int64_t *id)
{
    struct pb_reader r = {message.data, message.data + message.len};
    struct pb_field field;
    int err;

    *id = 0;
    while ((err = pb_next(&r, &field)) > 0)
        if (field.number == REQUEST_ID && field.wire == PB_VARINT)
            *id = (int64_t)field.value;
    return err;
}

void keepalive_message(struct rpc_call *call, struct bytes message)
{
    struct keepalive *k = call->state;
    struct batch *waiting = &k->waiting;
    struct node_kept *kept;

    waiting->items = mem_grow(waiting->items, &waiting->cap, waiting->n + 1,
                              sizeof(*waiting->items));
    kept = &waiting->items[waiting->n];
    if (read_lease_id(message, &kept->id) < 0) {
        call_fail_malformed(call);
        return;
    }
    waiting->n++;
    if (waiting->n >= WAITING_MAX && !k->paused) {
        k->paused = true;
        rpc_pause(call);
    }
    continue_stream(k);
}

void keepalive_half_close(struct rpc_call *call)
{
    struct keepalive *k = call->state;

    k->half_closed = true;
    continue_stream(k);
}

void keepalive_drained(struct rpc_call *call)
{
    continue_stream(call->state);
}

/* At a follower, renewals need only the leader's response, so they succeed even
 * if the follower lags or its disk hangs. The stream is therefore redirected
 * only if the member is cut off from the leader and a renewal is pending. */
void keepalive_redirect(struct rpc_call *call)
{
    const struct keepalive *k = call->state;
    const struct node *node = services_of(call)->node;
    struct node_health health = node_health(node);

    if (!call_is_from_go_client(call) || !k->with_loop ||
        health.admission[NEED_LEADER] != ADMIT_REDIRECT)
        return;
    if (!health.has_leader ||
        clock_mono_ns() - k->posted_ns >=
            RENEWAL_ELECTIONS_MAX * node_election_ns(node))
        rpc_finish(call, ERR_RETRY_ELSEWHERE);
}

void keepalive_done(struct rpc_call *call)
{
    struct keepalive *k = call->state;

    k->over = true;
    if (k->with_loop) {
        k->cancelling = true;
        rpc_hold(call);
        node_run(services_of(call)->node, &k->cancel);
    }
    free_if_idle(k);
}
