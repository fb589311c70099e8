/* Counts the load of calls by client and by key prefix. Each shard keeps its
 * own counts, which rpc_load_collect merges into one report. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/key_prefix.h"
#include "chorad/grpc_load.h"

void rpc_load_enable(struct rpc_server *server)
{
    uint64_t seed = random_u64();

    for (unsigned i = 0; i < server->shards_n; i++)
        server->shards[i].load = (struct shard_load){
            .clients = top_list_new(),
            .prefixes = top_list_new(),
            .seed = seed,
            .since_ns = clock_mono_ns(),
        };
}

static bool counts_load(const struct rpc_call *pub)
{
    return pub->shard->load.clients != NULL;
}

/* ---- names ---- */

/* Records the client's address without its port. It is copied now, because the
 * connection can close before the call ends. */
void call_load_open(struct call *call)
{
    if (counts_load(&call->pub))
        top_name_set(&call->load.client, call->pub.shard->load.seed,
                     RPC_LOAD_ADDRESS,
                     peer_without_port(call->transport->peer(call)));
}

void rpc_load_set_user(const struct rpc_call *pub, struct bytes user)
{
    if (counts_load(pub) && user.len > 0)
        top_name_set(&call_of(pub)->load.client, pub->shard->load.seed,
                     RPC_LOAD_USER, user);
}

void rpc_load_set_key(struct rpc_call *pub, struct bytes key)
{
    if (counts_load(pub) && key.len > 0)
        top_name_set(&call_of(pub)->load.prefix, pub->shard->load.seed,
                     RPC_LOAD_PREFIX, key_prefix(key, TOP_NAME_MAX));
}

/* ---- counting ---- */

static void add_pending_load(struct call *call, uint64_t now_ns)
{
    const struct shard_load *lists = &call->pub.shard->load;
    struct call_load *load = &call->load;

    top_list_add(lists->clients, now_ns, &load->client, &load->pending);
    if (load->prefix.len > 0)
        top_list_add(lists->prefixes, now_ns, &load->prefix, &load->pending);
    load->pending = (struct top_amounts){0};
}

/* Does nothing while on_message runs, so that a response sent from there is
 * counted together with its request. */
void call_load_flush(struct call *call)
{
    if (!counts_load(&call->pub) || call->delivering)
        return;
    add_pending_load(call, shard_now_ns(call->pub.shard->shard));
    if (call->pub.method->kind == RPC_BIDI)
        call->load.prefix.len = 0;
}

void call_load_close(struct call *call)
{
    struct top_amounts *pending = &call->load.pending;

    if (!counts_load(&call->pub))
        return;
    /* Count a unary call even if it was refused before its message was
     * complete. */
    if (call->pub.method->kind == RPC_UNARY)
        pending->of[TOP_REQUESTS] = 1;
    if (!rpc_call_lasts(call->pub.method))
        pending->of[TOP_TIME_NS] = clock_mono_ns() - call->pub.start_ns;
    if (pending->of[TOP_REQUESTS] > 0)
        add_pending_load(call, shard_now_ns(call->pub.shard->shard));
}

/* ---- collecting ---- */

static void collect_shard_load(struct loop_task *task)
{
    struct rpc_load_report *report =
        container_of(task, struct rpc_load_report, task);
    const struct rpc_shard *shard = report->shard;
    uint64_t now_ns = clock_mono_ns();
    uint64_t start_ns = top_window_start_ns(now_ns);

    top_report_add(&report->clients, shard->load.clients, now_ns);
    top_report_add(&report->prefixes, shard->load.prefixes, now_ns);
    if (shard->index + 1 < shard->server->shards_n) {
        report->shard++;
        rpc_post(report->shard, task);
        return;
    }
    if (start_ns < shard->load.since_ns)
        start_ns = shard->load.since_ns;
    report->window_ns = now_ns - start_ns;
    report->done(report);
}

void rpc_load_collect(struct rpc_server *server, struct rpc_load_report *report)
{
    CHECK(server->shards[0].load.clients != NULL);
    report->shard = &server->shards[0];
    report->task.run = collect_shard_load;
    rpc_post(report->shard, &report->task);
}
