/* Checks a call's write against the quota. If it does not fit, the node decides on the
 * main loop whether to raise NOSPACE or to let the write proceed. */
#include "services/call.h"

struct room_wait {
    struct rpc_call *call;
    void (*then)(void *arg, int err);
    void *arg;
    struct node_room_request request;
    struct loop_task there;
    struct loop_task back;
};

bool call_has_room(const struct rpc_call *call, uint64_t cost)
{
    return node_within_quota(services_of(call)->node, cost);
}

static void room_back(struct loop_task *task)
{
    struct room_wait *wait = container_of(task, struct room_wait, back);

    wait->then(wait->arg, wait->request.err);
}

static void room_decided(struct node_room_request *request)
{
    struct room_wait *wait = container_of(request, struct room_wait, request);

    rpc_post(wait->call->shard, &wait->back);
}

static void room_there(struct loop_task *task)
{
    struct room_wait *wait = container_of(task, struct room_wait, there);

    node_ask_room(services_of(wait->call)->node, &wait->request);
}

void call_ask_room(struct rpc_call *call, uint64_t cost,
                   void (*then)(void *arg, int err), void *arg)
{
    struct node *node = services_of(call)->node;
    struct room_wait *wait;

    if (alarms_active(node_alarms(node), ALARM_NOSPACE)) {
        then(arg, ERR_NO_SPACE);
        return;
    }
    wait = arena_alloc(&call->arena, sizeof(*wait));
    *wait = (struct room_wait){.call = call,
                               .then = then,
                               .arg = arg,
                               .request = {.cost = cost, .done = room_decided},
                               .there.run = room_there,
                               .back.run = room_back};
    node_run(node, &wait->there);
}

struct reopening {
    struct rpc_call *call;
    void (*open)(struct rpc_call *call);
};

static void reopen_call(void *arg, int err)
{
    const struct reopening *reopening = arg;

    if (err < 0)
        rpc_fail(reopening->call, err);
    else
        reopening->open(reopening->call);
}

bool call_within_quota(struct rpc_call *call, uint64_t cost,
                       void (*open)(struct rpc_call *call))
{
    struct reopening *reopening;

    if (call_has_room(call, cost))
        return true;
    reopening = arena_alloc(&call->arena, sizeof(*reopening));
    *reopening = (struct reopening){call, open};
    call_ask_room(call, cost, reopen_call, reopening);
    return false;
}
