/* Sends the clients of new calls and of open streams to another member.
 * node/health/redirection.c decides when, and lists the other parts of that rule. */
#include "internal.h"

#include "chorad/base/err.h"

/* No handler has run, so the client can safely retry on another member. After the text of
 * ERR_RETRY_ELSEWHERE, etcd's Go client retries even a write. */
void redirect_new_call(struct call *call, const char *reason)
{
    if (call->is_redirectable)
        rpc_fail(&call->pub, ERR_RETRY_ELSEWHERE);
    else
        rpc_fail_text(&call->pub, GRPC_UNAVAILABLE, reason);
}

void redirect_shard_streams(struct rpc_shard *shard)
{
    LIST_FOR_EACH (link, &shard->open) {
        struct call *call = container_of(link, struct call, link);

        if (call->pub.method->on_redirect != NULL && call->started &&
            stream_is_open(call))
            call->pub.method->on_redirect(&call->pub);
    }
}

void rpc_redirect_streams(struct rpc_server *server)
{
    for (unsigned i = 0; i < server->shards_n; i++)
        shard_notify_streams(&server->shards[i], NOTICE_REDIRECT);
}
