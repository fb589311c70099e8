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

int call_identify_for_check(const struct rpc_call *call, struct auth_who *who)
{
    int err = call_identify(call, who);

    if (err == 0 && who->rev != 0 &&
        (call->token.data == NULL || !auth_signs(services_of(call)->auth)))
        who->rev = AUTH_ANY_REVISION;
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
    struct node_token_wait wait;
    struct loop_task back;
};

static bool has_missing_token(const struct rpc_call *call, uint64_t *index)
{
    return call->token.data != NULL && call_auth_on(call) &&
           auth_token_missing(services_of(call)->auth,
                              auth_bare_token(call->token), clock_mono_ns(),
                              index);
}

/* A token that is still unknown after the waits is refused when it is used. */
static void admit_waiting(struct loop_task *task)
{
    rpc_admit(container_of(task, struct admission, back)->call);
}

static void tokens_arrived(struct node_token_wait *wait)
{
    struct admission *a = container_of(wait, struct admission, wait);

    rpc_post(a->call->shard, &a->back);
}

static void index_applied(struct node_barrier *barrier)
{
    struct admission *a = container_of(barrier, struct admission, barrier);
    uint64_t index;

    if (has_missing_token(a->call, &index))
        node_await_tokens(services_of(a->call)->node, &a->wait);
    else
        rpc_post(a->call->shard, &a->back);
}

bool call_admit(struct rpc_call *call)
{
    struct node *node = services_of(call)->node;
    struct admission *a;
    uint64_t index;

    if (!has_missing_token(call, &index))
        return true;
    a = arena_alloc(&call->arena, sizeof(*a));
    *a = (struct admission){.call = call,
                            .barrier.done = index_applied,
                            .wait.done = tokens_arrived,
                            .back.run = admit_waiting};
    if (index > node_status(node).applied_index)
        node_await_index(node, &a->barrier, index);
    else
        node_await_tokens(node, &a->wait);
    return false;
}

/* ---- open calls ---- */

/* Open calls renew their tokens this often per TTL. */
#define RENEWALS_PER_TTL 4

static void renew_call_token(struct rpc_call *call)
{
    uint64_t index;

    (void)has_missing_token(call, &index);
}

void call_renew_tokens(struct services *services, struct rpc_server *server)
{
    uint64_t every_ns = auth_token_ttl_ns(services->auth) / RENEWALS_PER_TTL;
    uint64_t now_ns = clock_mono_ns();

    if (every_ns == 0 || !auth_enabled(services->auth) ||
        now_ns - services->tokens_renewed_ns < every_ns)
        return;
    services->tokens_renewed_ns = now_ns;
    rpc_visit_calls(server, renew_call_token);
}
