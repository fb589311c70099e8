/* Delays new calls while this member catches up after its startup, or is
 * unavailable. A call of etcd's Go client may then be redirected: it is refused
 * with ERR_RETRY_ELSEWHERE, and the client retries it at its next endpoint.
 * node/health/redirection.c decides which calls are held or redirected.
 *
 * All this happens before the call's handler runs. A refused call was therefore
 * never proposed, and a delayed call's permissions are checked after the
 * wait. */
#include "services/redirection.h"

#include "call_needs.h"
#include "hold_time.h"
#include "services/admin.h"

#include "chorad/base/clock.h"
#include "chorad/base/rare.h"
#include "chorad/base/units.h"
#include "chorad/connection.h"

/* A delayed call checks this often whether it can proceed. A startup usually
 * takes milliseconds, so calls that wait for it begin with the shorter
 * interval. */
#define POLL_NS (50 * NS_PER_MS)
#define FIRST_POLL_NS (2 * NS_PER_MS)

/* A call that waits to be admitted or refused. Allocated in the call's
 * arena. */
struct delayed_call {
    struct rpc_call *call;
    struct shard_timer timer;
    uint64_t poll_ns;
    enum node_stage stage; /* the awaited stage; NODE_STARTING: none */
    enum health_need need;
    bool redirectable;
    /* When the call may be redirected if the member is still unavailable.
     * Shutdown or cancellation ends the wait sooner. */
    uint64_t refusal_ns;
    /* Shows whether a member with a stalled disk can still serve this read. */
    struct call_barrier trial;
    bool trial_passed;
    bool decided;
};

static uint64_t refusal_time_ns(const struct rpc_call *call,
                                bool awaits_startup)
{
    uint64_t timeout_ns = node_timeout_ns(services_of(call)->node);
    uint64_t remaining_ns = call->deadline_ns > call->start_ns
                                ? call->deadline_ns - call->start_ns
                                : 0;

    if (awaits_startup && call->method->kind == RPC_UNARY)
        return call->start_ns +
               hold_time_in_startup_ns(remaining_ns, timeout_ns);
    return call->start_ns +
           hold_time_ns(call_is_repeated(call), remaining_ns, timeout_ns);
}

static void set_timer(struct delayed_call *delayed, uint64_t due_ns)
{
    shard_timer_set(rpc_shard_thread(delayed->call->shard), &delayed->timer,
                    due_ns);
}

static void delay_call(struct delayed_call *delayed)
{
    uint64_t now_ns = clock_mono_ns();
    uint64_t due_ns = now_ns + delayed->poll_ns;

    if (delayed->refusal_ns > now_ns && delayed->refusal_ns < due_ns)
        due_ns = delayed->refusal_ns;
    set_timer(delayed, due_ns);
    delayed->poll_ns += delayed->poll_ns / 4;
    if (delayed->poll_ns > POLL_NS)
        delayed->poll_ns = POLL_NS;
}

static void end_trial(struct call_barrier *barrier, int err)
{
    struct delayed_call *delayed =
        container_of(barrier, struct delayed_call, trial);

    delayed->trial_passed = err == 0;
    if (delayed->trial_passed && !delayed->decided)
        set_timer(delayed, clock_mono_ns());
    rpc_release(delayed->call);
}

/* Holds the call, because it may be refused before the trial barrier ends. */
static void start_trial(struct delayed_call *delayed)
{
    rpc_hold(delayed->call);
    delayed->trial =
        (struct call_barrier){.call = delayed->call, .then = end_trial};
    call_barrier(&delayed->trial);
}

/* Returns whether the member is in NODE_LEADERLESS and the call is older than
 * the request timeout. Without a leader, the call would also time out after the
 * startup. Watches and lease renewals are exempt, and so is every call to a
 * member that has never caught up. */
static bool has_waited_too_long(const struct rpc_call *call,
                                const struct node_health *health)
{
    return call->method->kind != RPC_BIDI && health->stage == NODE_LEADERLESS &&
           health->first_read_stage == NODE_LEADERLESS &&
           clock_mono_ns() - call->start_ns >=
               node_timeout_ns(services_of(call)->node);
}

/* Returns 0 if the call may start, ERR_AGAIN if it must wait, or its error. */
static int check_startup(const struct delayed_call *delayed,
                         const struct node_health *health)
{
    const struct rpc_call *call = delayed->call;
    int err;

    if (health->refusal != NULL)
        return call_is_from_go_client(call) ? ERR_RETRY_ELSEWHERE : ERR_STOPPED;
    if (delayed->stage == NODE_STARTING)
        return 0;
    err = rpc_check_role(call);
    if (err < 0 || health->stage >= delayed->stage)
        return err;
    return has_waited_too_long(call, health) ? ERR_TIMEOUT : ERR_AGAIN;
}

/* Decides on a redirectable call, for which check_startup has returned `err`.
 * Returns 0 if the call may start, ERR_AGAIN if it must wait, or its error. */
static int check_redirection(const struct delayed_call *delayed,
                             const struct node_health *health, int err)
{
    /* The client would not retry a write after ERR_TIMEOUT. That error is
     * treated like ERR_AGAIN, so that the call can be redirected instead. */
    bool awaits_startup = err == ERR_AGAIN || err == ERR_TIMEOUT;
    /* The startup ends with a read barrier, so a call that awaits the startup
     * counts as NEED_BARRIER. */
    enum health_admission admission =
        health->admission[awaits_startup ? NEED_BARRIER : delayed->need];

    if (admission == ADMIT_SERVE || (err < 0 && !awaits_startup) ||
        (err == 0 && delayed->trial_passed))
        return err;
    if (admission == ADMIT_HOLD || clock_mono_ns() < delayed->refusal_ns)
        return ERR_AGAIN;
    MARK_RARE("services: call is redirected");
    return ERR_RETRY_ELSEWHERE;
}

static int check_delayed_call(const struct delayed_call *delayed)
{
    struct node_health health = node_health(services_of(delayed->call)->node);
    int err;

    if (!rpc_may_wait(delayed->call)) {
        if (delayed->redirectable)
            return ERR_RETRY_ELSEWHERE;
        return rpc_cancelled(delayed->call) ? ERR_DEADLINE : ERR_STOPPED;
    }
    err = check_startup(delayed, &health);
    return delayed->redirectable ? check_redirection(delayed, &health, err)
                                 : err;
}

/* A trial barrier began after the call arrived, so a read whose trial has
 * passed needs no other barrier. A second one might wait for the stalled disk,
 * at a time when the read can no longer be redirected. */
static void start_delayed_call(const struct delayed_call *delayed)
{
    struct service_local *local = local_of(delayed->call);

    local->confirmed = delayed->trial_passed ? delayed->call : NULL;
    rpc_admit(delayed->call);
    local->confirmed = NULL;
}

static void decide_delayed_call(struct shard_timer *timer)
{
    struct delayed_call *delayed =
        container_of(timer, struct delayed_call, timer);
    int err = check_delayed_call(delayed);

    delayed->decided = err != ERR_AGAIN;
    if (err == ERR_AGAIN)
        delay_call(delayed);
    else if (err < 0)
        rpc_reject(delayed->call, err);
    else if (call_admit(delayed->call))
        start_delayed_call(delayed);
}

/* Returns the stage for which the call must wait, or NODE_STARTING. */
static enum node_stage awaited_stage(struct rpc_call *call,
                                     enum node_stage stage)
{
    enum node_stage required =
        stage == NODE_SERVING ? stage : call_required_stage(call);

    return stage < required ? required : NODE_STARTING;
}

/* Classifying a call may decode it, so a healthy member skips that. */
static bool serves_everything(const struct node_health *health)
{
    for (int need = 0; need < HEALTH_NEEDS; need++)
        if (health->admission[need] != ADMIT_SERVE)
            return false;
    return health->stage == NODE_SERVING;
}

/* Returns whether the member's availability delays the call. A LeaseKeepAlive
 * stream is not delayed here: keepalive_redirect ends it if a renewal cannot
 * reach the leader. */
static bool must_wait(const struct rpc_call *call, enum health_need need,
                      const struct node_health *health)
{
    return health->admission[need] != ADMIT_SERVE &&
           !(need == NEED_LEADER && call->method->kind == RPC_BIDI);
}

bool redirection_admit_call(const struct services *services,
                            struct rpc_call *call)
{
    struct node_health health = node_health(services->node);
    struct delayed_call *delayed;
    enum node_stage stage;
    enum health_need need;

    if (call->service == &service_health)
        return true;
    if (serves_everything(&health))
        return call_admit(call);
    stage = awaited_stage(call, health.stage);
    need = call_need(call);
    if (stage == NODE_STARTING && !must_wait(call, need, &health))
        return call_admit(call);
    delayed = arena_alloc(&call->arena, sizeof(*delayed));
    *delayed = (struct delayed_call){
        .call = call,
        .poll_ns = stage == NODE_STARTING ? POLL_NS : FIRST_POLL_NS,
        .stage = stage,
        .need = need,
        .redirectable =
            need != NEED_NOTHING || call_is_local_read_of_go_client(call),
        .refusal_ns = refusal_time_ns(call, stage != NODE_STARTING)};
    shard_timer_init(&delayed->timer, decide_delayed_call);
    delay_call(delayed);
    if (need == NEED_BARRIER && health.tries_reads)
        start_trial(delayed);
    return false;
}
