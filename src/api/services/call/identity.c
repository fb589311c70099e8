/* Identifies the caller and checks privileged operations. This is repeated for
 * each request, because a token may expire or its user change while the
 * connection stays open. */
#include "services/call.h"

#include "chorad/base/clock.h"

int call_identify(const struct rpc_call *call, struct auth_who *who)
{
    struct auth *auth = services_of(call)->auth;
    int err = 0;

    who->rev = 0;
    who->len = 0;
    if (!auth_enabled(auth))
        return 0;
    if (call->token.data != NULL)
        err = auth_identify(auth, auth_bare_token(call->token), clock_mono_ns(),
                            clock_wall_ns(), who);
    else if (call->common_name.data != NULL)
        *who = auth_who_named(auth, call->common_name);
    if (err == 0)
        rpc_load_set_user(call, auth_name(who));
    return err;
}

static bool require_who(struct rpc_call *call, bool root)
{
    struct auth *auth = services_of(call)->auth;
    struct auth_who who;
    int err;

    if (!call_auth_on(call))
        return true;
    err = call_identify(call, &who);
    if (err == 0)
        err = root ? auth_may_manage(auth, &who) : auth_is_somebody(auth, &who);
    if (err < 0)
        rpc_fail(call, err);
    return err == 0;
}

bool call_require_user(struct rpc_call *call)
{
    return require_who(call, false);
}

bool call_require_root(struct rpc_call *call)
{
    return require_who(call, true);
}

/* ---- calls that wait for their token ---- */

struct admission {
    struct rpc_call *call;
    struct node_barrier barrier;
    struct loop_task back;
};

/* A token that is still unknown after the wait is refused when it is used. */
static void admit_waiting(struct loop_task *task)
{
    rpc_admit(container_of(task, struct admission, back)->call);
}

static void index_applied(struct node_barrier *barrier)
{
    struct admission *a = container_of(barrier, struct admission, barrier);

    rpc_post(a->call->shard, &a->back);
}

bool call_admit(struct rpc_call *call)
{
    struct services *services = services_of(call);
    struct admission *a;
    uint64_t index;

    if (call->token.data == NULL || !call_auth_on(call) ||
        !auth_token_pending(services->auth, auth_bare_token(call->token),
                            node_status(services->node).applied_index,
                            clock_mono_ns(), &index))
        return true;
    a = arena_alloc(&call->arena, sizeof(*a));
    *a = (struct admission){
        .call = call, .barrier.done = index_applied, .back.run = admit_waiting};
    node_await_index(services->node, &a->barrier, index);
    return false;
}
