/* Runs in-process calls. Responses reach the caller from a task that is posted
 * to the shard. They wait while the caller has paused the call.
 *
 *   opened --status--> ended --delivered--> over: on_end
 *      |                 |
 *      |---- deadline ---'
 *      `---- rpc_local_cancel ------------> over
 *
 * Only run_local frees a struct rpc_local, so a callback may safely use or
 * cancel the call. */
#include "local.h"

#include "chorad/base/err.h"

#include <stdlib.h>
#include <string.h>

/* The most steps (callbacks or slices) for one call per loop iteration, and the
 * size of a slice of a long response. */
#define TURN_STEPS 8
#define SLICE_BYTES ((size_t)32 * 1024)
/* rpc_local_send asks its caller to yield after this many messages. The caller
 * may have 100,000 short ones ready, which would delay the shard's other
 * calls. */
#define BREAK_MESSAGES 64

/* ---- callbacks to the caller ----------------------------------------- */

static void close_local_call(struct rpc_local *local, bool clean)
{
    struct call *call = local->call;

    local->call = NULL;
    if (call != NULL)
        rpc_call_closed(call, clean);
}

static void notify_end(struct rpc_local *local)
{
    local->over = true;
    close_local_call(local, true);
    local->handler->on_end(local->user, local->code,
                           local->text != NULL ? local->text : "");
}

static struct local_message *first_message(struct rpc_local *local)
{
    return container_of(list_first(&local->messages), struct local_message,
                        link);
}

static void notify_message(struct rpc_local *local)
{
    struct buf body = local_take(local, first_message(local));

    local->handler->on_message(local->user, bytes_of(body.data, body.len));
    buf_close(&body);
    if (local->call == NULL || !local->above ||
        local->bytes >= RPC_DRAIN_BYTES ||
        local->messages_n >= RPC_DRAIN_MESSAGES)
        return;
    local->above = false;
    stream_notify_drained(local->call);
}

/* Produces the next slice of a long response, and passes it to on_part if the
 * handler has one. The last slice stays queued for on_message. */
static void notify_part(struct rpc_local *local)
{
    struct local_message *message = first_message(local);
    struct buf *body = &message->body;
    size_t before = body->len;
    int err = message->source->read(message->source, SLICE_BYTES, body);

    local_charge(local, body->len - before);
    if (err < 0) {
        /* A stream must not send further messages after a lost one. */
        close_local_call(local, false);
        local_fail(local, err);
        return;
    }
    if (message->source->left == 0) {
        local_drop_source(local, message);
        return;
    }
    if (local->handler->on_part == NULL)
        return;
    local->handler->on_part(local->user, bytes_of(body->data, body->len));
    local->bytes -= body->len;
    local_charge(local, 0 - body->len);
    body->len = 0;
}

static void notify_next(struct rpc_local *local)
{
    if (local->ready) {
        local->ready = false;
        if (local->handler->on_ready != NULL)
            local->handler->on_ready(local->user);
    } else if (list_is_empty(&local->messages)) {
        notify_end(local);
    } else if (first_message(local)->source != NULL) {
        notify_part(local);
    } else {
        notify_message(local);
    }
}

static void free_local(struct rpc_local *local)
{
    struct rpc_shard *shard = local->shard;

    local_drop(local);
    budget_account_unref(local->account);
    shard_timer_clear(shard->shard, &local->due);
    free(local->text);
    free(local);
    shard->streams--;
    if (shard->draining)
        shard_check_quiet(shard);
}

static void run_local(struct loop_task *task)
{
    struct rpc_local *local = container_of(task, struct rpc_local, task);

    for (unsigned n = 0; n < TURN_STEPS && local_has_events(local); n++)
        notify_next(local);
    if (local->over) {
        free_local(local);
        return;
    }
    local->posted = false;
    local_post_events(local);
}

/* ---- the caller's side ----------------------------------------------- */

/* Ends the call at its deadline. To the service, this looks like a client that
 * resets its stream. */
static void local_deadline_over(struct shard_timer *timer)
{
    struct rpc_local *local = container_of(timer, struct rpc_local, due);

    close_local_call(local, false);
    local_fail(local, ERR_DEADLINE);
}

static struct bytes copy_value(struct call *call, struct bytes value)
{
    if (value.data == NULL)
        return value;
    return bytes_of(arena_dup(&call->pub.arena, value.data, value.len),
                    value.len);
}

static void open_local_call(struct rpc_local *local, struct slot *slot,
                            const struct rpc_metadata *metadata)
{
    struct call *call =
        rpc_call_new(local->shard, slot, &transport_local, local->account);

    call->local = local;
    call->is_redirectable = metadata->is_redirectable;
    local->call = call;
    call_load_open(call);
    call->pub.token = copy_value(call, metadata->token);
    call->pub.authorization = copy_value(call, metadata->authorization);
    call->pub.api_version = copy_value(call, metadata->api_version);
    call->pub.has_leader = metadata->has_leader;
    call->pub.has_certificate = metadata->has_certificate;
    metadata_keep_trace(call, &call->pub.traceparent, metadata->traceparent);
    metadata_keep_trace(call, &call->pub.tracestate, metadata->tracestate);
    if (metadata->deadline_ns > 0) {
        call->pub.deadline_ns = metadata->deadline_ns;
        shard_timer_set(local->shard->shard, &local->due,
                        metadata->deadline_ns);
    }
    if (slot->method->open == NULL)
        rpc_call_unserved(call);
    else if (slot->method->kind == RPC_BIDI)
        rpc_call_begin(call);
}

struct rpc_local *rpc_local_open(struct rpc_server *server,
                                 struct shard *thread, const char *path,
                                 const struct rpc_metadata *metadata,
                                 const struct rpc_local_handler *handler,
                                 void *user)
{
    struct rpc_shard *shard = &server->shards[shard_index(thread)];
    struct slot *slot = path_find(shard, bytes_of(path, strlen(path)));
    struct rpc_local *local;

    if (slot == NULL)
        return NULL;
    local = mem_zalloc(sizeof(*local));
    local->shard = shard;
    local->handler = handler;
    local->user = user;
    local->account = budget_account_ref(
        metadata->account != NULL ? metadata->account : shard_account(thread));
    local->peer = metadata->peer;
    local->connection = metadata->connection;
    local->task.run = run_local;
    shard_timer_init(&local->due, local_deadline_over);
    list_init(&local->messages);
    shard->streams++;
    /* Create no call during shutdown: the server may already have stopped
     * waiting for calls. */
    if (shard->draining)
        local_fail(local, ERR_STOPPED);
    else
        open_local_call(local, slot, metadata);
    return local;
}

bool rpc_local_send(struct rpc_local *local, struct bytes message)
{
    if (local->call != NULL)
        message_whole(local->call, message);
    if (++local->sent % BREAK_MESSAGES == 0 && !local->held) {
        local->ready = true;
        local_post_events(local);
        return false;
    }
    return !local->held;
}

void rpc_local_half_close(struct rpc_local *local)
{
    if (local->call != NULL)
        message_end(local->call);
}

void rpc_local_pause(struct rpc_local *local)
{
    local->paused = true;
}

void rpc_local_resume(struct rpc_local *local)
{
    local->paused = false;
    local_post_events(local);
}

int rpc_local_error(const struct rpc_local *local)
{
    return local->err;
}

void rpc_local_cancel(struct rpc_local *local)
{
    if (local->over)
        return;
    local->over = true;
    close_local_call(local, false);
    local_post(local);
}
