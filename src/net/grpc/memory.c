/* Charges calls to the memory budget of their connection, and refuses them if
 * it is exceeded. */
#include "internal.h"

#include "chorad/base/err.h"

/* An estimate of a call's fixed memory, including its stream, its arena and
 * nghttp2's state. */
#define CALL_BYTES ((size_t)4096)

bool rpc_is_exempt(const struct rpc_call *pub)
{
    return pub->service->exempt || pub->method->exempt;
}

static bool renews_leases(const struct call *call)
{
    return call->pub.method->exempt && call->pub.method->kind == RPC_BIDI;
}

/* A throttled connection waits for its BUDGET_EXECUTING calls, so calls that
 * can stay open for long count as BUDGET_WAITING. So do exempt calls. */
static enum budget_kind kind_of_call(const struct call *call)
{
    return rpc_call_lasts(call->pub.method) || rpc_is_exempt(&call->pub)
               ? BUDGET_WAITING
               : BUDGET_EXECUTING;
}

/* Returns the call's charge. Calls that can stay open for long, such as watches
 * and lock waiters, are not charged CALL_BYTES, so that a client can keep many
 * of them. */
static size_t bytes_of_call(const struct call *call)
{
    const struct rpc_call *pub = &call->pub;
    size_t bytes = pub->request.len + pub->token.len + pub->authorization.len +
                   pub->api_version.len + call->in.backlog.len;

    /* Count a partial message only up to BUDGET_MESSAGE_BYTES, because the
     * transport charges a longer one separately, with budget_reserve. */
    if (pub->method->kind == RPC_BIDI)
        bytes += call->in.body.len < BUDGET_MESSAGE_BYTES
                     ? call->in.body.len
                     : BUDGET_MESSAGE_BYTES;
    return rpc_call_lasts(pub->method) ? bytes : bytes + CALL_BYTES;
}

void call_account_open(struct call *call, struct budget_account *account)
{
    call->pub.account = budget_account_ref(account);
    account->urgent_n += renews_leases(call);
}

/* True for a BUDGET_EXECUTING call with a large, uncompressed request. Such a
 * request normally had a reservation while it arrived (budget_reserve), so it
 * is not refused afterwards. */
static bool had_reservation(const struct call *call)
{
    return kind_of_call(call) == BUDGET_EXECUTING && !call->in.compressed &&
           call->pub.request.len > BUDGET_MESSAGE_BYTES;
}

int call_account_update(struct call *call)
{
    enum budget_kind kind = kind_of_call(call);
    size_t before = call->charged;

    budget_charge(call->pub.account, kind, &call->charged, bytes_of_call(call));
    if (call->charged <= before || had_reservation(call) ||
        !budget_is_exceeded(call->pub.account, kind))
        return 0;
    return ERR_TOO_MANY_REQUESTS;
}

void call_account_close(struct call *call)
{
    struct budget_account *account = call->pub.account;

    account->urgent_n -= renews_leases(call);
    budget_charge(account, kind_of_call(call), &call->charged, 0);
    budget_account_unref(account);
}

bool rpc_must_refuse_unread(struct rpc_call *pub)
{
    return rpc_backlog(pub) > RPC_UNREAD_BYTES &&
           budget_is_exceeded(pub->account, BUDGET_SENDING);
}
