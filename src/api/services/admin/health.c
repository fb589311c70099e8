/* Implements grpc.health.v1.Health. The only known service is the empty name,
 * which stands for the whole server. */
#include "internal.h"

#include "chorad/base/utf8.h"
#include "health.pb-c.h"

#include <string.h>

/* grpc.health.v1.HealthCheckResponse.ServingStatus (proto/health.proto). */
enum { SERVING = 1, NOT_SERVING = 2, SERVICE_UNKNOWN = 3 };

/* A Health.Watch stream, in the call's arena. The call is held while the watch
 * is listed or its task is posted. */
struct health_watch {
    struct rpc_call *call;
    struct loop_task task;
    bool posted;  /* guarded by health_lock */
    bool unknown; /* the service name is unknown; shard only */
    int sent;     /* the last status sent; shard only */
    bool listed;  /* written by the shard, under health_lock */
    struct list link;
};

static int status_now(const struct rpc_call *call)
{
    const struct services *services = services_of(call);

    return atomic_load(&services->admin->serving) &&
                   node_health(services->node).is_serving
               ? SERVING
               : NOT_SERVING;
}

/* Returns false if the call has been failed. */
static bool read_service_name(struct rpc_call *call, struct bytes *name)
{
    const Grpc__Health__V1__HealthCheckRequest *req =
        call_unpack(call, &grpc__health__v1__health_check_request__descriptor);

    if (req == NULL)
        return false;
    *name = bytes_of(req->service, strlen(req->service));
    if (utf8_is_valid(*name))
        return true;
    call_fail_utf8(call);
    return false;
}

static struct bytes encode_status(uint8_t out[2], int status)
{
    out[0] = 1 << 3;
    out[1] = (uint8_t)status;
    return bytes_of(out, 2);
}

static void open_check(struct rpc_call *call)
{
    struct bytes name;
    uint8_t out[2];

    if (!read_service_name(call, &name))
        return;
    if (name.len > 0)
        rpc_fail_text(call, GRPC_NOT_FOUND, "unknown service");
    else
        rpc_reply_copy(call, encode_status(out, status_now(call)));
}

static void open_list(struct rpc_call *call)
{
    /* A map with one entry: the empty key, and a HealthCheckResponse. */
    uint8_t out[] = {0x0a, 6, 0x0a, 0,
                     0x12, 2, 0x08, (uint8_t)status_now(call)};

    if (call_unpack(call, &grpc__health__v1__health_list_request__descriptor) !=
        NULL)
        rpc_reply_copy(call, bytes_of(out, sizeof(out)));
}

/* ---- Watch ---- */

static void send_status(struct health_watch *w)
{
    int status = w->unknown ? SERVICE_UNKNOWN : status_now(w->call);
    uint8_t out[2];

    if (status == w->sent)
        return;
    w->sent = status;
    rpc_send_copy(w->call, encode_status(out, status));
}

static void on_change(struct loop_task *task)
{
    struct health_watch *w = container_of(task, struct health_watch, task);
    struct admin_service *admin = services_of(w->call)->admin;
    bool listed;

    pthread_mutex_lock(&admin->health_lock);
    w->posted = false;
    listed = w->listed;
    pthread_mutex_unlock(&admin->health_lock);
    /* If the stream ended while this task was posted, done_watch left it to
     * this task to release the call. */
    if (listed)
        send_status(w);
    else
        rpc_release(w->call);
}

void health_notify_watches(struct admin_service *admin)
{
    pthread_mutex_lock(&admin->health_lock);
    LIST_FOR_EACH (link, &admin->health_watches) {
        struct health_watch *w = container_of(link, struct health_watch, link);

        if (w->posted)
            continue;
        w->posted = true;
        rpc_post(w->call->shard, &w->task);
    }
    pthread_mutex_unlock(&admin->health_lock);
}

void health_set_serving(struct admin_service *admin, bool serving)
{
    atomic_store(&admin->serving, serving);
    health_notify_watches(admin);
}

static void open_watch(struct rpc_call *call)
{
    struct admin_service *admin = services_of(call)->admin;
    struct health_watch *w = arena_zalloc(&call->arena, sizeof(*w));
    struct bytes name;

    w->call = call;
    w->task.run = on_change;
    call->state = w;
    if (!read_service_name(call, &name))
        return;
    w->unknown = name.len > 0;
    rpc_hold(call);
    pthread_mutex_lock(&admin->health_lock);
    list_add_first(&admin->health_watches, &w->link);
    w->listed = true;
    pthread_mutex_unlock(&admin->health_lock);
    send_status(w);
}

static void done_watch(struct rpc_call *call)
{
    struct admin_service *admin = services_of(call)->admin;
    struct health_watch *w = call->state;
    bool held;

    if (!w->listed)
        return;
    pthread_mutex_lock(&admin->health_lock);
    list_remove(&w->link);
    w->listed = false;
    held = w->posted;
    pthread_mutex_unlock(&admin->health_lock);
    /* If the task is posted, it releases the call instead. */
    if (!held)
        rpc_release(call);
}

static const struct rpc_method health_methods[] = {
    {.name = "Check", .kind = RPC_UNARY, .open = open_check},
    {.name = "List", .kind = RPC_UNARY, .open = open_list},
    {.name = "Watch",
     .kind = RPC_SERVER_STREAM,
     .open = open_watch,
     .on_done = done_watch},
};

const struct rpc_service service_health = {
    .name = "grpc.health.v1.Health",
    .exempt = true,
    .methods = health_methods,
    .n = sizeof(health_methods) / sizeof(health_methods[0]),
    .preset_metrics = true,
};
