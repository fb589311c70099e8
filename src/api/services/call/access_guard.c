/* Checks long calls again after a withdrawal, and suspends, resumes or ends them. */
#define SERVICES_UNCHECKED_ACCESS /* this file checks permissions itself */
#include "services/access_guard.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"

#include <stdlib.h>

/* Tools revoke a permission and grant it again in two steps. */
#define GRACE_NS (10 * NS_PER_S)
/* How soon an idle call is checked, and how soon a suspended one resumes. */
#define SWEEP_NS (200 * NS_PER_MS)
/* Guards that are checked before the shard's other calls run. */
#define SWEEP_GUARDS_MAX 2048

struct access_guards {
    struct auth *auth;
    const _Atomic uint64_t *withdrawals;
    /* Both have the guard that was checked longest ago last. */
    struct list permitted;
    struct list suspended;
    struct list retried; /* suspended, and checked in this sweep */
    struct shard *shard;
    struct shard_timer timer; /* set while there are guards */
    size_t n;
};

static struct access_guards *guards_of(const struct access_guard *guard)
{
    return local_of(guard->call)->guards;
}

static void move_guard(struct access_guard *guard, struct list *list)
{
    list_remove(&guard->link);
    list_add_first(list, &guard->link);
}

/* ---- checks ---- */

void access_guard_identify(struct access_guard *guard)
{
    struct rpc_call *call = guard->call;
    struct auth_who who;
    uint64_t since;

    if (call == NULL || guard->holder.name.len > 0)
        return;
    since = atomic_load(guards_of(guard)->withdrawals);
    if (call_identify_for_check(call, &who) < 0 || who.len == 0)
        return;
    /* An outdated JWT may read no keys, so it identifies nobody here either. */
    if (guard->kind->may_read != NULL &&
        who.rev < auth_revision(guards_of(guard)->auth))
        return;
    guard->holder = (struct auth_holder){
        .name = bytes_of(arena_dup(&call->arena, who.name, who.len), who.len),
        .has_token = call->token.data != NULL,
        .since = since};
}

bool access_guard_may_read(const struct access_guard *guard,
                           const struct auth_who *who, struct bytes key,
                           struct bytes end)
{
    return auth_may_read(guards_of(guard)->auth, who, key, end) == 0;
}

/* `name` is empty for a caller without a user, who passes only if the call reads nothing. */
static bool may_read_all(struct access_guard *guard, struct bytes name)
{
    struct auth *auth = guards_of(guard)->auth;
    struct auth_who who = auth_who_named(auth, name);

    /* A change during the check is another withdrawal, or takes nothing. */
    who.rev = AUTH_ANY_REVISION;
    return auth_may_manage(auth, &who) == 0 ||
           (guard->kind->may_read != NULL &&
            guard->kind->may_read(guard, &who));
}

/* Returns whether no grant can help the caller of a call that may not continue. A token does
 * not pass to a new user of the same name, but its client can log in as that user. The call
 * therefore waits for a deleted user, until the name may read again. */
static bool is_beyond_grant(struct access_guard *guard, enum auth_loss loss)
{
    if (loss == AUTH_LOST_LOGIN || guard->holder.name.len == 0)
        return true;
    if (loss != AUTH_LOST_USER || !guard->holder.has_token)
        return false;
    if (guard->is_shared || may_read_all(guard, guard->holder.name))
        return true;
    /* The new user's permissions must not remain in the marks of the call's parts. */
    (void)may_read_all(guard, bytes_of("", 0));
    return false;
}

/* Returns whether the whole call may continue. If not, sets the time at which it ends. */
static bool check_guard(struct access_guard *guard)
{
    struct access_guards *guards = guards_of(guard);
    uint64_t checked_at = guard->checked_at;
    enum auth_loss loss;

    guard->checked_at = atomic_load(guards->withdrawals);
    if (guard->is_lost)
        return false;
    access_guard_identify(guard);
    loss = auth_loss_since(guards->auth, &guard->holder, checked_at);
    if (loss == AUTH_LOST_NOTHING && guard->end_ns == 0)
        return true;
    if (loss != AUTH_LOST_LOGIN &&
        may_read_all(guard, loss == AUTH_LOST_USER ? bytes_of("", 0)
                                                   : guard->holder.name))
        return true;
    guard->is_lost = is_beyond_grant(guard, loss);
    if (guard->is_lost)
        guard->end_ns = clock_mono_ns();
    else if (guard->end_ns == 0)
        guard->end_ns = clock_mono_ns() + GRACE_NS;
    return false;
}

bool access_guard_permits_parts(struct access_guard *guard)
{
    struct access_guards *guards;

    if (guard->call == NULL)
        return false;
    guards = guards_of(guard);
    if (guard->checked_at == atomic_load(guards->withdrawals))
        return !guard->is_lost;
    if (guard->end_ns != 0)
        (void)check_guard(guard); /* only the sweep resumes a call */
    else
        move_guard(guard, check_guard(guard) ? &guards->permitted
                                             : &guards->suspended);
    return !guard->is_lost;
}

bool access_guard_permits(struct access_guard *guard)
{
    return access_guard_permits_parts(guard) && guard->end_ns == 0;
}

/* ---- the sweep ---- */

static void end_guard(struct access_guard *guard)
{
    struct rpc_call *call = guard->call;

    log_info(
        "closed a call, because its caller has been revoked or has no "
        "permission to read its keys",
        LOG_STR("method", call->method->name),
        LOG_BYTES("user-name", guard->holder.name.data, guard->holder.name.len),
        LOG_STR("remote-addr", rpc_peer(call)));
    access_guard_close(guard);
    guard->kind->end(guard, ERR_STOPPED);
}

static void retry_guard(struct access_guard *guard)
{
    struct access_guards *guards = guards_of(guard);

    if (check_guard(guard))
        guard->end_ns = 0;
    move_guard(guard,
               guard->end_ns == 0 ? &guards->permitted : &guards->retried);
    if (guard->end_ns != 0 && clock_mono_ns() >= guard->end_ns)
        end_guard(guard);
    else if (guard->end_ns == 0 || guard->kind->has_parts)
        guard->kind->resume(guard);
}

static struct access_guard *last_guard(const struct list *list)
{
    return list_is_empty(list)
               ? NULL
               : container_of(list->prev, struct access_guard, link);
}

/* Returns false if no guard is left to check in this sweep. */
static bool check_next_guard(struct access_guards *guards)
{
    struct access_guard *suspended = last_guard(&guards->suspended);
    struct access_guard *permitted = last_guard(&guards->permitted);

    if (suspended != NULL)
        retry_guard(suspended);
    else if (permitted != NULL &&
             permitted->checked_at != atomic_load(guards->withdrawals))
        (void)access_guard_permits(permitted);
    else
        return false;
    return true;
}

static void sweep_guards(struct shard_timer *timer)
{
    struct access_guards *guards =
        container_of(timer, struct access_guards, timer);
    bool continues = true;

    for (size_t i = 0; i < SWEEP_GUARDS_MAX && continues; i++)
        continues = check_next_guard(guards);
    while (!continues && !list_is_empty(&guards->retried))
        move_guard(last_guard(&guards->retried), &guards->suspended);
    if (guards->n > 0)
        shard_timer_set(guards->shard, timer,
                        clock_mono_ns() + (continues ? NS_PER_MS : SWEEP_NS));
}

/* ---- opening and closing ---- */

void access_guard_open(struct access_guard *guard, struct rpc_call *call,
                       const struct access_guard_kind *kind)
{
    struct access_guards *guards = local_of(call)->guards;

    *guard =
        (struct access_guard){.call = call,
                              .kind = kind,
                              .checked_at = atomic_load(guards->withdrawals)};
    access_guard_identify(guard);
    list_add_first(&guards->permitted, &guard->link);
    guards->shard = rpc_shard_thread(call->shard);
    if (guards->n++ == 0)
        shard_timer_set(guards->shard, &guards->timer,
                        clock_mono_ns() + SWEEP_NS);
}

void access_guard_close(struct access_guard *guard)
{
    struct access_guards *guards;

    if (guard->call == NULL)
        return;
    guards = guards_of(guard);
    list_remove(&guard->link);
    guard->call = NULL;
    if (--guards->n == 0)
        shard_timer_clear(guards->shard, &guards->timer);
}

struct access_guards *access_guards_open(struct services *services)
{
    struct access_guards *guards = mem_zalloc(sizeof(*guards));

    guards->auth = services->auth;
    guards->withdrawals = auth_withdrawals(services->auth);
    list_init(&guards->permitted);
    list_init(&guards->suspended);
    list_init(&guards->retried);
    shard_timer_init(&guards->timer, sweep_guards);
    return guards;
}

void access_guards_close(struct access_guards *guards)
{
    CHECK(guards->n == 0);
    free(guards);
}
