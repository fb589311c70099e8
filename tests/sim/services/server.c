/* Starts and stops the services of each life in the order that src/server/run uses. */
#include "server.h"

#include "api_call.h"
#include "chorad/base/budget.h"
#include "chorad/base/check.h"
#include "chorad/connection.h"
#include "node/internal.h"
#include "senders.h"
#include "system/member.h"

#include <stdio.h>

#define DRAIN_MS 300
#define ELECTION_MS 1000
#define REQUEST_OVERHEAD_BYTES 4096

struct server_settings server_settings;

static struct server *servers[SIM_SLOTS];

/* Thread pools are sized by it, so it must not come from the real machine. */
SIM_WRAP(unsigned, cpu_count, void)
{
    return 2;
}

static void on_watch_tick(uv_timer_t *timer)
{
    services_tick(container_of(timer, struct server, watch_tick)->services);
}

/* A member that has reached a new revision within 20 election timeouts has been able to
 * feed its watches. */
static void check_outage_is_long(struct server *server)
{
    struct node *node = server->life->node;
    int64_t revision = mvcc_revision(node_mvcc(node));
    bool ends_watches = node_health(node).ends_watches;

    SIM_RULE(!ends_watches || server->ends_watches ||
                 sim.now_ns - server->revision_ns >= 20 * ELECTION_MS * SIM_MS,
             "member %u ends watches after a short outage", server->life->slot);
    server->ends_watches = ends_watches;
    if (revision != server->revision)
        server->revision_ns = sim.now_ns;
    server->revision = revision;
}

static void on_leader_tick(uv_timer_t *timer)
{
    struct server *server = container_of(timer, struct server, leader_tick);

    check_outage_is_long(server);
    services_check_availability(server->services, server->rpc);
}

static void start_timer(struct server *server, uv_timer_t *timer,
                        uv_timer_cb tick, uint64_t every_ms)
{
    CHECK(uv_timer_init(&server->life->loop, timer) == 0);
    CHECK(uv_timer_start(timer, tick, every_ms, every_ms) == 0);
}

static struct rpc_server *open_rpc(const struct server *server)
{
    return rpc_open(&(struct rpc_config){
        .services = services_all,
        .shards = server->shards,
        .max_recv_bytes = (uint32_t)server_settings.services.max_request_bytes +
                          REQUEST_OVERHEAD_BYTES,
        .max_concurrent_streams = UINT32_MAX,
        .has_leader = services_has_leader,
        .admit = services_admit,
        .refusal = services_refusal,
        .is_learner = services_is_learner,
        .repairs_damage = services_repairs_damage,
        .open_local = services_open_local,
        .close_local = services_close_local,
        .ctx = server->services,
    });
}

void server_open(struct life *life)
{
    struct server *server = mem_zalloc(sizeof(*server));
    struct services_config config = server_settings.services;

    server->life = life;
    list_init(&server->calls);
    config.node = life->node;
    server->services = services_open(&config);
    server->shards = shards_open(&(struct shards_config){
        .n = server_settings.shards,
        .name = "shard",
        .memory_budget = server_settings.memory_budget});
    server->rpc = open_rpc(server);
    shards_start(server->shards);
    if (server_settings.has_senders)
        server->senders = senders_start(shards_at(server->shards, 0));
    start_timer(server, &server->watch_tick, on_watch_tick,
                config.flags.watch_progress_ns / SIM_MS / 10);
    start_timer(server, &server->leader_tick, on_leader_tick,
                ELECTION_MS / SERVICES_CHECKS_PER_ELECTION);
    servers[life->slot] = server;
}

/* ---- shutdown ----------------------------------------------------------- */

static void stop_shards(uv_work_t *work)
{
    struct server *server = container_of(work, struct server, stopping);

    rpc_stop(server->rpc, DRAIN_MS);
    server->state = SERVER_QUIET;
    shards_close(server->shards);
}

static void on_shards_closed(uv_work_t *work, int status)
{
    (void)status;
    container_of(work, struct server, stopping)->state = SERVER_SHARDS_CLOSED;
}

static void begin_drain(struct server *server)
{
    struct life *life = server->life;

    server->state = SERVER_DRAINING;
    server->drain_end_ns = sim.now_ns + DRAIN_MS * SIM_MS;
    uv_close((uv_handle_t *)&server->watch_tick, NULL);
    uv_close((uv_handle_t *)&server->leader_tick, NULL);
    if (server->senders != NULL)
        senders_stop(server->senders);
    rpc_drain(server->rpc);
    store_end_jobs(node_store(life->node));
    services_stop(server->services);
    feed_stop(node_feed(life->node));
    CHECK(uv_queue_work(&life->loop, &server->stopping, stop_shards,
                        on_shards_closed) == 0);
}

bool server_drain(struct life *life)
{
    struct server *server = servers[life->slot];

    if (server == NULL)
        return true;
    if (server->state == SERVER_SERVING)
        begin_drain(server);
    /* A real server closes the remaining connections at this point. */
    if (sim.now_ns >= server->drain_end_ns)
        api_call_cancel_all(server);
    return server->state == SERVER_SHARDS_CLOSED;
}

void server_close(struct life *life)
{
    const struct server *server = servers[life->slot];

    if (server == NULL)
        return;
    rpc_close(server->rpc);
    services_close(server->services);
}

void server_ended(struct life *life)
{
    struct server *server = servers[life->slot];

    if (server == NULL || server->life != life)
        return;
    server->state = SERVER_SHARDS_CLOSED;
    api_call_cancel_all(server);
    servers[life->slot] = NULL;
}

/* ---- for clients -------------------------------------------------------- */

struct server *server_at(unsigned slot)
{
    return servers[slot];
}

struct server *server_random(void)
{
    struct server *open[SIM_SLOTS];
    unsigned n = 0;

    for (unsigned i = 0; i < SIM_SLOTS; i++)
        if (servers[i] != NULL && servers[i]->state == SERVER_SERVING)
            open[n++] = servers[i];
    return n > 0 ? open[sim_below(n)] : NULL;
}

const char *server_holding_memory(void)
{
    static char text[96];

    for (unsigned i = 0; i < SIM_SLOTS; i++) {
        const struct budget *budget;
        size_t bytes = 0;

        if (servers[i] == NULL || servers[i]->state != SERVER_SERVING)
            continue;
        budget = shard_account(shards_at(servers[i]->shards, 0))->part->budget;
        for (enum budget_kind kind = 0; kind < BUDGET_KINDS; kind++)
            bytes += budget_used(budget, kind);
        if (bytes == 0)
            continue;
        (void)snprintf(text, sizeof(text),
                       "%u still uses %zu bytes of its memory budget", i,
                       bytes);
        return text;
    }
    return NULL;
}

bool server_is_stranded(const struct server *server)
{
    const struct member *member = member_at(server->life->slot);
    const struct life *leader = member_leader();

    return member->harmed ||
           (leader != NULL &&
            cluster_find(leader->node->domain.cluster, member->id) == NULL);
}
