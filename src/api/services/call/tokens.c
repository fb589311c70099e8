/* Makes a call with an unknown token wait, and renews the tokens of open calls. These are
 * rules 2 and 3 of chorad/token_rules.h. */
#include "services/call.h"

#include "chorad/base/clock.h"
#include "chorad/token_rules.h"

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
    struct rpc_call *call = container_of(task, struct admission, back)->call;

    call_identify_connection(call);
    rpc_admit(call);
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

    if (!has_missing_token(call, &index)) {
        call_identify_connection(call);
        return true;
    }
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

static void renew_call_token(struct rpc_call *call)
{
    uint64_t index;

    (void)has_missing_token(call, &index);
}

void call_renew_tokens(struct services *services, struct rpc_server *server)
{
    uint64_t every_ns = tokens_renewal_interval_ns(services->auth);
    uint64_t now_ns = clock_mono_ns();

    if (every_ns == 0 || !auth_enabled(services->auth) ||
        now_ns - services->tokens_renewed_ns < every_ns)
        return;
    services->tokens_renewed_ns = now_ns;
    rpc_visit_calls(server, renew_call_token);
}
