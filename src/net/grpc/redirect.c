/* Sends the clients of new calls and of open streams to another member.
 * node/health/redirection.c decides when, and lists the other parts of that rule. */
#include "internal.h"

#include "chorad/base/err.h"
#include "chorad/base/units.h"

/* The Go client reopens a renewal stream after 500 ms, and a watch sooner. */
#define RECONNECT_DELAY_NS NS_PER_S

/* No handler has run, so the client can safely retry on another member. After the text of
 * ERR_RETRY_ELSEWHERE, etcd's Go client retries even a write. */
void redirect_new_call(struct call *call, const char *reason)
{
    if (call->is_redirectable)
        rpc_fail(&call->pub, ERR_RETRY_ELSEWHERE);
    else
        rpc_fail_text(&call->pub, GRPC_UNAVAILABLE, reason);
}

/* A Go client with a password logs in before it opens a stream, and uses its endpoints in turn.
 * If two of them are connected, the login always succeeds at the other member, and the stream
 * always comes back here. So this connection is taken out of the rotation until the client has
 * tried again.
 *
 * A stream that has had a response is exempt, so that a failover does not make a whole fleet
 * reconnect. The delay is short, so that an operator can still examine this member. */
void redirect_connection(struct call *call, int err)
{
    const struct rpc_call *pub = &call->pub;

    if ((err == ERR_RETRY_ELSEWHERE || err == ERR_NO_LEADER) &&
        pub->method->kind == RPC_BIDI && pub->api_version.len > 0 &&
        pub->token.len > 0 && call->transport == &transport_http2 &&
        stream_is_open(call) && !call->responded)
        http2_send_away(call->stream, RECONNECT_DELAY_NS);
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
