/* Finishes streaming calls.
 *
 *   opened --rpc_finish--> finishing --all sent--> closed: on_done
 *      |                       |                     ^
 *      `---- client gone ------+---------------------' */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/err.h"

bool stream_is_open(const struct call *call)
{
    return !call->cancelled && !call->finishing;
}

void stream_notify_drained(struct call *call)
{
    if (stream_is_open(call) && call->pub.method->on_drained != NULL)
        call->pub.method->on_drained(&call->pub);
}

void rpc_finish_text(struct rpc_call *pub, int grpc_code, const char *text)
{
    struct call *call = call_of(pub);

    if (!stream_is_open(call))
        return;
    call->finishing = true;
    rpc_call_handled(call, grpc_code, text);
    call->transport->end(call, grpc_code, text);
}

void rpc_finish(struct rpc_call *pub, int err)
{
    call_of(pub)->err = err;
    redirect_connection(call_of(pub), err);
    if (err == 0)
        rpc_finish_text(pub, GRPC_OK, NULL);
    else
        rpc_finish_text(pub, rpc_status_of(pub, err), err_text(err));
}

size_t rpc_backlog(const struct rpc_call *pub)
{
    const struct call *call = container_of(pub, const struct call, pub);

    return call->transport->backlog(call).connection_bytes;
}

size_t rpc_queued_bytes(const struct rpc_call *pub)
{
    const struct call *call = container_of(pub, const struct call, pub);

    return call->transport->backlog(call).bytes;
}

size_t rpc_queued_messages(const struct rpc_call *pub)
{
    const struct call *call = container_of(pub, const struct call, pub);

    return call->transport->backlog(call).messages;
}

void stream_closed(struct call *call, bool clean)
{
    /* The stream counts as cancelled unless everything was sent, including the
     * status. */
    if (!clean || !call->finishing)
        call->cancelled = true;
    if (!call->finishing && clock_mono_ns() >= call->pub.deadline_ns)
        rpc_call_handled(call, GRPC_DEADLINE_EXCEEDED, err_text(ERR_DEADLINE));
    else if (!call->finishing)
        rpc_call_handled(call, GRPC_CANCELLED, NULL);
    if (call->started)
        call->pub.method->on_done(&call->pub);
    rpc_call_end(call);
}
