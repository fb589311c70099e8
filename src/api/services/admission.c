/* Delays new calls while this member catches up after its startup, or is unavailable, and
 * sends Go clients to other members.
 *
 * A call waits or is refused only before its handler has run. It was therefore never
 * proposed, and its permissions are checked after the wait. */
#include "chorad/services.h"

#include "call_needs.h"
#include "refusal_pacer.h"
#include "services/admin.h"
#include "services/kv.h"

#include "chorad/base/clock.h"
#include "chorad/base/crc32c.h"
#include "chorad/base/rare.h"
#include "chorad/base/units.h"
#include "chorad/connection.h"

#include <string.h>

/* A delayed call checks this often whether it can proceed. A startup usually
 * takes milliseconds, so calls that wait for it begin with the shorter
 * interval. */
#define POLL_NS (50 * NS_PER_MS)
#define FIRST_POLL_NS (2 * NS_PER_MS)
/* Deadlines are rounded down to a multiple of this, so that the attempts of one
 * call, whose deadlines differ slightly, usually get the same key in the
 * pacer. */
#define DEADLINE_GRAIN_NS (50 * NS_PER_MS)

/* A call that waits to be admitted or refused. Allocated in the call's
 * arena. */
struct delayed_call {
    struct rpc_call *call;
    struct shard_timer timer;
    uint64_t poll_ns;
    enum node_stage stage; /* that it needs; NODE_STARTING if it had that */
    bool redirectable;
    /* The earliest refusal because the member is unavailable, or 0 if it has
     * not been. Shutdown or cancellation ends the wait sooner. */
    uint64_t refusal_ns;
};

static uint64_t refusal_time_ns(struct rpc_call *call)
{
    struct service_local *local = local_of(call);
    const char *peer = rpc_peer(call);
    uint32_t key = (uint32_t)(call->deadline_ns / DEADLINE_GRAIN_NS);

    key = crc32c(key, peer, strlen(peer));
    key = crc32c(key, call->method->name, strlen(call->method->name));
    key = crc32c(key, call->request.data, call->request.len);
    if (local->pacer == NULL)
        local->pacer = mem_zalloc(sizeof(*local->pacer));
    return refusal_pacer_due_ns(local->pacer, key, clock_mono_ns());
}

static void delay_call(struct delayed_call *delayed)
{
    struct rpc_call *call = delayed->call;

    if (delayed->redirectable && delayed->refusal_ns == 0 &&
        node_availability(services_of(call)->node) != NODE_AVAILABLE)
        delayed->refusal_ns = refusal_time_ns(call);
    shard_timer_set(rpc_shard_thread(call->shard), &delayed->timer,
                    clock_mono_ns() + delayed->poll_ns);
    delayed->poll_ns += delayed->poll_ns / 4;
    if (delayed->poll_ns > POLL_NS)
        delayed->poll_ns = POLL_NS;
}

/* The request timeout applies without a leader, as at a running member. Other
 * calls wait as long as their clients, as in etcd. So do watches, lease
 * renewals, and all calls to a new member. */
static bool has_waited_too_long(const struct rpc_call *call,
                                enum node_stage stage)
{
    const struct node *node = services_of(call)->node;

    return call->method->kind != RPC_BIDI && node_has_caught_up(node) &&
           stage == NODE_LEADERLESS &&
           clock_mono_ns() - call->start_ns >= node_timeout_ns(node);
}

/* Returns 0 if the call may start, ERR_AGAIN if it must wait, or its error. */
static int check_startup(const struct delayed_call *delayed)
{
    const struct rpc_call *call = delayed->call;
    const struct node *node = services_of(call)->node;
    /* Read first, because the checks below are final only after NODE_STARTING. */
    enum node_stage stage = node_startup_stage(node);
    int err;

    if (delayed->stage == NODE_STARTING)
        return 0;
    if (node_refusal(node) != NULL)
        return call_is_from_go_client(call) ? ERR_RETRY_ELSEWHERE : ERR_STOPPED;
    err = rpc_check_role(call);
    if (err < 0 || stage >= delayed->stage)
        return err;
    return has_waited_too_long(call, stage) ? ERR_TIMEOUT : ERR_AGAIN;
}

/* The same for a redirectable call, after check_startup has returned `err`. */
static int check_redirection(const struct delayed_call *delayed, int err)
{
    enum node_availability state =
        node_availability(services_of(delayed->call)->node);

    /* A serializable read is redirected only while it cannot be served here. */
    if (state == NODE_AVAILABLE || (err < 0 && err != ERR_AGAIN) ||
        (err == 0 && delayed->stage == NODE_LEADERLESS))
        return err;
    if (state != NODE_UNAVAILABLE || delayed->refusal_ns == 0 ||
        clock_mono_ns() < delayed->refusal_ns)
        return ERR_AGAIN;
    MARK_RARE("services: call is redirected");
    return ERR_RETRY_ELSEWHERE;
}

static int check_delayed_call(const struct delayed_call *delayed)
{
    int err;

    if (!rpc_may_wait(delayed->call)) {
        if (delayed->redirectable)
            return ERR_RETRY_ELSEWHERE;
        return rpc_cancelled(delayed->call) ? ERR_DEADLINE : ERR_STOPPED;
    }
    err = check_startup(delayed);
    return delayed->redirectable ? check_redirection(delayed, err) : err;
}

static void decide_delayed_call(struct shard_timer *timer)
{
    struct delayed_call *delayed =
        container_of(timer, struct delayed_call, timer);
    int err = check_delayed_call(delayed);

    if (err == ERR_AGAIN)
        delay_call(delayed);
    else if (err < 0)
        rpc_reject(delayed->call, err);
    else if (call_admit(delayed->call))
        rpc_admit(delayed->call);
}

/* Returns the stage for which the call must wait, or NODE_STARTING. */
static enum node_stage awaited_stage(struct rpc_call *call)
{
    enum node_stage stage = node_startup_stage(services_of(call)->node);
    enum node_stage required =
        stage == NODE_SERVING ? stage : call_required_stage(call);

    return stage < required ? required : NODE_STARTING;
}

bool services_admit(void *ctx, struct rpc_call *call)
{
    const struct services *services = ctx;
    struct delayed_call *delayed;
    enum node_stage stage;

    if (call->service == &service_health)
        return true;
    stage = awaited_stage(call);
    if (stage == NODE_STARTING &&
        (node_availability(services->node) == NODE_AVAILABLE ||
         !call_is_redirectable(call)))
        return call_admit(call);
    delayed = arena_alloc(&call->arena, sizeof(*delayed));
    *delayed = (struct delayed_call){
        .call = call,
        .poll_ns = stage == NODE_STARTING ? POLL_NS : FIRST_POLL_NS,
        .stage = stage,
        .redirectable =
            call_is_redirectable(call) ||
            (call_is_from_go_client(call) && call->service == &service_kv &&
             call->method->kind == RPC_UNARY)};
    shard_timer_init(&delayed->timer, decide_delayed_call);
    delay_call(delayed);
    return false;
}
