/* Visits the open streams of all shards, one shard after another. */
#include "internal.h"

static void scan_shard_streams(struct loop_task *task)
{
    struct rpc_stream_scan *scan =
        container_of(task, struct rpc_stream_scan, task);
    struct rpc_shard *shard = scan->shard;

    LIST_FOR_EACH (link, &shard->open) {
        struct call *call = container_of(link, struct call, link);

        if (call->started && call->pub.method->kind == RPC_BIDI &&
            stream_is_open(call))
            scan->visit(scan, &call->pub);
    }
    if (shard->index + 1 < shard->server->shards_n)
        rpc_post(++scan->shard, task);
    else
        scan->done(scan);
}

void rpc_scan_streams(const struct rpc_call *call, struct rpc_stream_scan *scan)
{
    scan->shard = &call->shard->server->shards[0];
    scan->task.run = scan_shard_streams;
    rpc_post(scan->shard, &scan->task);
}
