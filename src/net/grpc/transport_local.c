/* Queues the responses of in-process calls until the caller reads them. */
#include "local.h"

#include "chorad/base/err.h"

#include <stdlib.h>

/* ---- the queue ------------------------------------------------------- */

bool local_has_events(const struct rpc_local *local)
{
    return !local->over && !local->paused &&
           (local->ready || local->ended || !list_is_empty(&local->messages));
}

void local_post(struct rpc_local *local)
{
    if (local->posted)
        return;
    local->posted = true;
    shard_post(local->shard->shard, &local->task);
}

void local_post_events(struct rpc_local *local)
{
    if (local_has_events(local))
        local_post(local);
}

void local_charge(struct rpc_local *local, size_t delta)
{
    budget_charge(local->account, BUDGET_SENDING, &local->charged,
                  local->charged + delta);
}

/* Takes ownership of `body` and of `source`, which may be NULL. */
static void queue_message(struct rpc_local *local, struct buf body,
                          struct http2_source *source)
{
    struct local_message *message = mem_alloc(sizeof(*message));

    message->body = body;
    message->source = source;
    list_add(&local->messages, &message->link);
    local->bytes += body.len + (source != NULL ? source->left : 0);
    local->messages_n++;
    local_charge(local, body.len);
    if (local->bytes >= RPC_DRAIN_BYTES ||
        local->messages_n >= RPC_DRAIN_MESSAGES)
        local->above = true;
    local_post_events(local);
}

struct buf local_take(struct rpc_local *local, struct local_message *message)
{
    struct buf body = message->body;

    local_drop_source(local, message);
    list_remove(&message->link);
    free(message);
    local->bytes -= body.len;
    local->messages_n--;
    local_charge(local, 0 - body.len);
    return body;
}

void local_drop_source(struct rpc_local *local, struct local_message *message)
{
    struct http2_source *source = message->source;

    if (source == NULL)
        return;
    message->source = NULL;
    local->bytes -= source->left;
    source->release(source);
}

void local_drop(struct rpc_local *local)
{
    LIST_FOR_EACH (link, &local->messages) {
        struct buf body =
            local_take(local, container_of(link, struct local_message, link));

        buf_close(&body);
    }
}

static void set_status(struct rpc_local *local, int err, int code,
                       const char *text)
{
    free(local->text);
    local->text = text != NULL ? mem_strdup(text) : NULL;
    local->err = err;
    local->code = code;
    local->ended = true;
    local_post_events(local);
}

void local_fail(struct rpc_local *local, int err)
{
    local_drop(local);
    set_status(local, err, err_grpc_status(err), err_text(err));
}

/* ---- the transport --------------------------------------------------- */

/* In-process messages arrive whole, so no memory has to be reserved for
 * collecting them. */
static void local_expect(struct call *call, size_t len)
{
    (void)call;
    (void)len;
}

static void local_hold(struct call *call, bool hold)
{
    struct rpc_local *local = call->local;

    local->ready = !hold && (local->ready || local->held);
    local->held = hold;
    local_post_events(local);
}

static void local_send(struct call *call, const struct rpc_piece *pieces,
                       size_t n, size_t len)
{
    struct buf body = {0};

    (void)buf_reserve(&body, len);
    for (size_t i = 0; i < n; i++)
        if (pieces[i].bytes.len > 0)
            buf_append(&body, pieces[i].bytes.data, pieces[i].bytes.len);
    queue_message(call->local, body, NULL);
}

static void local_send_taken(struct call *call, struct buf taken,
                             struct http2_source *source)
{
    queue_message(call->local, taken, source);
}

static void local_end(struct call *call, int code, const char *text)
{
    struct rpc_local *local = call->local;

    if (call->pub.method->kind == RPC_UNARY)
        local->call = NULL;
    set_status(local, call->err, code, text);
}

static struct backlog local_backlog(const struct call *call)
{
    const struct rpc_local *local = call->local;
    size_t beyond = 0;

    if (local->handler->backlog != NULL)
        beyond = local->handler->backlog(local->user);
    return (struct backlog){local->bytes, local->messages_n,
                            local->bytes + beyond};
}

static const char *local_peer(const struct call *call)
{
    return call->local->peer != NULL ? call->local->peer : "unknown";
}

static struct connection *local_connection(const struct call *call)
{
    return call->local->connection;
}

const struct transport transport_local = {
    .expect = local_expect,
    .hold = local_hold,
    .send = local_send,
    .send_taken = local_send_taken,
    .end = local_end,
    .backlog = local_backlog,
    .peer = local_peer,
    .connection = local_connection,
};
