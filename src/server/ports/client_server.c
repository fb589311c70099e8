/* Opens and closes the shards, the gRPC server, the HTTP routes, the gateway and the
 * console, in the order of their dependencies. */
#include "client_server.h"

#include "chorad/base/budget.h"
#include "chorad/base/descriptor_shares.h"
#include "chorad/base/usage.h"
#include "server/settings/settings.h"

/* At shutdown, calls in flight have this long to finish. */
#define DRAIN_MS 1000

static struct rpc_server *open_rpc(const struct client_server *server)
{
    struct rpc_config config = settings_for_rpc(server->config);

    config.services = services_all;
    config.shards = server->shards;
    config.unavailable = server->unavailable;
    if (server->services != NULL) {
        config.has_leader = services_has_leader;
        config.admit = services_admit;
        config.refusal = services_refusal;
        config.is_learner = services_is_learner;
        config.repairs_damage = services_repairs_damage;
        config.open_local = services_open_local;
        config.close_local = services_close_local;
        config.ctx = server->services;
        config.on_status = services_on_status;
    }
    if (server->config->listen_client_http_urls.n == 0) {
        /* Without a separate HTTP port, the gRPC port also serves other HTTP/2
         * requests. */
        config.other = &http2_exchanges;
        config.other_arg = routes_service(server->routes, ROUTES_CLIENT);
    }
    return rpc_open(&config);
}

static struct routes *open_routes(const struct client_server *server)
{
    struct routes_config config = settings_for_routes(server->config);

    config.node = server->node;
    config.unavailable = server->unavailable;
    config.shards = server->shards;
    return routes_open(&config);
}

static struct console *open_console(const struct client_server *server)
{
    struct console_config config = settings_for_console(server->config);

    config.node = server->node;
    config.unavailable = server->unavailable;
    config.rpc = server->rpc;
    config.tls = server->tls;
    config.gateway = gateway_service(server->gateway);
    return console_open(&config);
}

static size_t memory_budget(const struct config *c)
{
    uint64_t megabytes = c->memory_budget_megabytes;

    if (megabytes == 0)
        return budget_default((uint64_t)usage_memory_limit("/proc/self"));
    return megabytes < SIZE_MAX >> 20 ? (size_t)megabytes << 20 : SIZE_MAX;
}

void client_server_open(struct client_server *server)
{
    const struct config *c = server->config;
    bool has_console = c->listen_console_urls.n > 0;

    if (server->services != NULL)
        services_set_tls(server->services, server->tls);
    server->shards = shards_open(&(struct shards_config){
        .name = "shard",
        .max_connections = descriptor_shares_of(descriptor_limit()).clients,
        .memory_budget = memory_budget(c)});
    /* The routes are opened first, because the gRPC server passes them the
     * requests that are not gRPC. */
    server->routes = open_routes(server);
    server->rpc = open_rpc(server);
    /* The console's web page calls the gateway, so the console needs it even
     * with --enable-grpc-gateway=false. */
    if (c->enable_grpc_gateway || has_console)
        server->gateway =
            gateway_open(server->rpc, settings_for_rpc(c).max_recv_bytes,
                         c->flags.redirect_clients);
    if (c->enable_grpc_gateway)
        routes_set_gateway(server->routes, server->gateway);
    if (has_console)
        server->console = open_console(server);
    if (server->node != NULL)
        server->certificates =
            client_certificates_open(node_auth(server->node), server->tls);
    server->ports = client_ports_new(&(struct client_ports_config){
        .config = c,
        .shards = server->shards,
        .rpc = server->rpc,
        .routes = server->routes,
        .console = server->console,
        .tls = server->tls,
        .check = server->certificates != NULL
                     ? client_certificates_check(server->certificates)
                     : NULL,
    });
    /* The shards start last, because their threads use everything above. */
    shards_start(server->shards);
}

void client_server_stop(struct client_server *server)
{
    /* The console ends its jobs and live streams through the shards, so it
     * must stop before shards_close. */
    console_stop(server->console);
    rpc_stop(server->rpc, DRAIN_MS);
    routes_stop(server->routes);
    shards_close(server->shards);
}

void client_server_close(struct client_server *server)
{
    client_ports_free(server->ports);
    client_certificates_close(server->certificates);
    console_close(server->console);
    gateway_close(server->gateway);
    rpc_close(server->rpc);
    routes_close(server->routes);
}
