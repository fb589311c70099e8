/* Decodes requests, builds response headers, and provides small helpers for
 * responses and streams. */
#include "services/call.h"

#include "chorad/codec.h"

#include <stdio.h>

/* Uses grpc-go's error texts, which differ between unary and streaming
 * calls. */
static void fail_unmarshal(struct rpc_call *call, const char *why)
{
    char text[256];

    (void)snprintf(text, sizeof(text), "grpc: %s: %s",
                   call->method->kind == RPC_UNARY
                       ? "error unmarshalling request"
                       : "failed to unmarshal the received message",
                   why);
    rpc_fail_text(call, GRPC_INTERNAL, text);
}

void call_fail_malformed(struct rpc_call *call)
{
    fail_unmarshal(call, "proto: cannot parse invalid wire-format data");
}

void call_fail_utf8(struct rpc_call *call)
{
    fail_unmarshal(call, "string field contains invalid UTF-8");
}

void *call_unpack(struct rpc_call *call, const ProtobufCMessageDescriptor *type)
{
    void *message = codec_unpack(type, &call->arena, call->request);

    if (message == NULL)
        call_fail_malformed(call);
    return message;
}

struct apply_header call_header(const struct rpc_call *call)
{
    struct services *services = services_of(call);
    struct apply_header header = node_header(services->node);

    header.revision = mvcc_revision(services->mvcc);
    return header;
}

Etcdserverpb__ResponseHeader call_pb_header(const struct rpc_call *call)
{
    struct apply_header header = call_header(call);
    Etcdserverpb__ResponseHeader out = ETCDSERVERPB__RESPONSE_HEADER__INIT;

    out.cluster_id = header.cluster_id;
    out.member_id = header.member_id;
    out.revision = header.revision;
    out.raft_term = header.raft_term;
    return out;
}

/* A response of up to this size is copied, and the shard keeps its scratch
 * buffer. The copy is cheaper than a new buffer for the next call. */
#define SCRATCH_KEEP ((size_t)16 * 1024)

size_t call_reply_scratch(struct rpc_call *call, struct buf *scratch)
{
    size_t len = scratch->len;

    if (len <= SCRATCH_KEEP)
        rpc_reply_copy(call, bytes_of(scratch->data, len));
    else
        rpc_reply(call, scratch);
    return len;
}

bool call_is_full(const struct rpc_call *call)
{
    return rpc_queued_bytes(call) >= RPC_DRAIN_BYTES ||
           rpc_queued_messages(call) >= RPC_DRAIN_MESSAGES;
}

void call_end_if_leader_lost(struct rpc_call *call)
{
    if (call->has_leader &&
        node_health(services_of(call)->node).outage_ends_leader_watches)
        rpc_finish(call, ERR_NO_LEADER);
}

/* The Go client retries a unary call that a learner refuses, but gives up a watch. Its
 * streams are therefore treated as at a voter: they are redirected while the learner
 * catches up, and then served. Redirecting them for longer would never end if the learner
 * is the client's only endpoint, or one of two with a login before each attempt. */
bool call_stream_on_learner(const struct rpc_call *call)
{
    return call_is_from_go_client(call) &&
           node_health(services_of(call)->node).learner_takes_streams;
}
