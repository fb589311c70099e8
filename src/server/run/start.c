/* Starts the server's components in order, and runs the main loop. */
#include "internal.h"

#include "bootstrap.h"
#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/descriptor_shares.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/pacing.h"
#include "chorad/base/units.h"
#include "chorad/data_dir.h"
#include "chorad/peer.h"
#include "chorad/repair.h"
#include "chorad/trace.h"
#include "log_setup.h"
#include "repair_phase.h"
#include "restart.h"
#include "server/checks/dirs.h"
#include "server/checks/host_checks.h"
#include "server/checks/host_metrics.h"
#include "server/checks/setting_metrics.h"
#include "server/image.h"
#include "server/ports/listen.h"
#include "server/settings/settings.h"
#include "server/tls/client_tls.h"
#include "server/tls/peer_tls.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>

/* Returns the URLs as a NULL-terminated array, which the caller frees. The
 * strings are borrowed from the settings. */
static const char **url_texts(const struct url_list *urls)
{
    const char **texts = mem_zalloc((urls->n + 1) * sizeof(char *));

    for (size_t i = 0; i < urls->n; i++)
        texts[i] = urls->items[i].text;
    return texts;
}

/* The same for the first peer URL of each member in --initial-cluster. */
static const char **initial_peer_urls(const struct config *c)
{
    size_t n = config_is_set(c, "initial-cluster") ? c->n_members : 0;
    const char **texts = mem_zalloc((n + 1) * sizeof(char *));

    for (size_t i = 0; i < n; i++)
        texts[i] = c->members[i].peer_urls.items[0].text;
    return texts;
}

/* As in etcd, a cost that is out of range does not prevent startup. */
static unsigned bcrypt_cost(const struct config *c)
{
    if (c->bcrypt_cost >= AUTH_COST_MIN && c->bcrypt_cost <= AUTH_COST_MAX)
        return (unsigned)c->bcrypt_cost;
    log_warn("--bcrypt-cost is out of range; using the default cost",
             LOG_U64("given-cost", c->bcrypt_cost),
             LOG_U64("min-cost", AUTH_COST_MIN),
             LOG_U64("max-cost", AUTH_COST_MAX),
             LOG_U64("default-cost", AUTH_COST_DEFAULT));
    return AUTH_COST_DEFAULT;
}

static void on_ready(void *arg)
{
    struct server *server = arg;

    server->was_ready = true;
    log_info("ready to serve client requests");
    (void)server_notify("READY=1");
}

/* Exits without a graceful shutdown. The node has met an error that it cannot
 * continue from, such as a failed write to the WAL or the store. */
static void on_node_fatal(void *arg, const char *why)
{
    (void)arg;
    log_fatal("the member has stopped", LOG_STR("error", why));
}

static int on_initial_cluster(void *arg, struct cluster_start *start,
                              struct errmsg *msg)
{
    struct server *server = arg;
    int err = server_initial_cluster(server->config, start, msg);

    server->first_start = true;
    server->discovering = err < 0;
    return err;
}

static int on_join(void *arg, struct cluster_start *start, struct errmsg *msg)
{
    struct server *server = arg;
    int err = server_join_cluster(
        server->config, certificates_tls(server->peer_tls), start, msg);

    server->discovering = err < 0;
    return err;
}

static void on_waiting(void *arg)
{
    struct server *server = arg;

    standby_set(&server->standby, STANDBY_REJOIN);
    if (server->managed != NULL &&
        log_rate_is_due(&server->advice_due_ns, clock_mono_ns(), NS_PER_MIN))
        log_warn(
            "this host cannot reach a cluster that it can rejoin",
            LOG_STR("remedy", "start the other members; " HOST_RESTORE_ADVICE));
}

static size_t count_tls_urls(const struct url_list *urls)
{
    size_t n = 0;

    for (size_t i = 0; i < urls->n; i++)
        n += url_has_tls(&urls->items[i]);
    return n;
}

static struct node_config node_settings(struct server *server)
{
    struct node_config config = settings_for_node(server->config);
    const struct url_list *listen_urls = &server->config->listen_peer_urls;
    const struct url_list *own_urls =
        &server->config->initial_advertise_peer_urls;
    size_t tls_urls = count_tls_urls(listen_urls);

    server->peer_urls = url_texts(own_urls);
    server->client_urls = url_texts(&server->config->advertise_client_urls);
    server->console_urls = url_texts(&server->config->advertise_console_urls);
    config.peer_urls = server->peer_urls;
    config.peer_urls_unset =
        !config_is_set(server->config, "initial-advertise-peer-urls");
    config.peer_listens_tls_only = tls_urls == listen_urls->n;
    config.peer_listens_plain_only = tls_urls == 0;
    config.peer_prefers_tls =
        config.peer_listens_tls_only && count_tls_urls(own_urls) == own_urls->n;
    server->initial_peer_urls = initial_peer_urls(server->config);
    config.initial_peer_urls = server->initial_peer_urls;
    config.client_urls = server->client_urls;
    config.console_urls = server->console_urls;
    config.peer_tls = certificates_tls(server->peer_tls);
    config.auth_tokens = server->auth_tokens;
    config.bcrypt_cost = server->bcrypt_cost;
    config.start = on_initial_cluster;
    config.join = on_join;
    config.fetch = peer_fetch;
    config.waiting = on_waiting;
    config.ready = on_ready;
    config.fatal = on_node_fatal;
    config.removed = server_on_removed;
    config.restart = server_on_restart;
    config.arg = server;
    return config;
}

static struct services *open_services(struct server *server)
{
    struct services_config config = settings_for_services(server->config);

    config.node = server->node;
    config.tracer = server->tracer;
    config.bcrypt_cost = server->bcrypt_cost;
    return services_open(&config);
}

/* Locks current and future pages. With MCL_ONFAULT, the store's pages are
 * locked as they are read, instead of its whole mapping at once. Call it after
 * opening the store, so that a limit too low for the mapping is reported
 * here. */
static int lock_memory(const struct config *c, struct errmsg *msg)
{
    if (!c->memory_mlock ||
        mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT) == 0)
        return 0;
    return err_errno(msg, errno,
                     "--memory-mlock: failed to lock memory (grant "
                     "CAP_IPC_LOCK or raise ulimit -l)");
}

static void on_peer(void *arg, int fd)
{
    node_add_peer_connection(arg, fd);
}

static void on_secure_peer(void *arg, int fd)
{
    node_add_secure_peer_connection(arg, fd);
}

static int start_managed_host(struct server *server, struct errmsg *msg)
{
    const struct url_list *urls = &server->config->listen_join_urls;
    const struct listener_target target = {.take = host_tasks_on_joiner,
                                           .arg = server->managed};
    int err =
        host_tasks_start(server->managed, server->node, &server->loop, msg);

    for (size_t i = 0; err == 0 && i < urls->n; i++)
        err = server_listen(server->listeners, &urls->items[i], &target,
                            "serving join requests", msg);
    return err;
}

static int open_ports(struct server *server, struct errmsg *msg)
{
    int err;

    server->clients.node = server->node;
    server->clients.services = server->services;
    client_server_open(&server->clients);
    server->listeners = server_open_listeners(server->config, &server->loop);
    err = server_listen_for_peers(
        server->config, server->listeners,
        (struct listener_target){.take = on_peer, .arg = server->node},
        (struct listener_target){.take = on_secure_peer, .arg = server->node},
        msg);
    if (err == 0)
        err =
            client_ports_listen(server->clients.ports, server->listeners, msg);
    /* host_tasks_start checks a restored member's former peers. The peer port
     * must already listen, so that two members that start together cannot both
     * miss each other. No client is served before the check, because the loop
     * is not running yet. */
    if (err == 0 && server->managed != NULL)
        err = start_managed_host(server, msg);
    return err;
}

static int open_member(struct server *server, struct errmsg *msg)
{
    const struct config *c = server->config;
    struct node_config settings;
    /* Tokens are set up before the node, whose auth module uses them while the
     * WAL is replayed. */
    int err = auth_tokens_open(c->auth_token, c->auth_token_ttl_s,
                               &server->auth_tokens, msg);

    if (err < 0)
        return err;
    server->bcrypt_cost = bcrypt_cost(c);
    settings = node_settings(server);
    repair_progress_reset(false);
    if (repair_is_pending(&settings)) {
        standby_set(&server->standby, STANDBY_REPAIR);
        err = server_repair(c, &settings, msg);
    }
    if (err == 0)
        err = node_open(&server->loop, &settings, &server->node, msg);
    server->discovering |= server->first_start && err == ERR_EXISTS;
    if (err == 0 && !server->first_start && c->discovery.endpoints.n > 0)
        log_warn("discovery token is ignored since cluster already "
                 "initialized; valid logs are found",
                 LOG_STR("data-dir", c->data_dir));
    if (err == 0)
        err = lock_memory(c, msg);
    if (err < 0)
        return err;
    standby_set(&server->standby, STANDBY_OFF);
    repair_progress_reset(false);
    server->services = open_services(server);
    config_gates_metrics(&server->config->gates);
    host_metrics_open(c);
    setting_metrics_open(c);
    settings_check_start(c);
    backup_dir_check_start(c);
    return open_ports(server, msg);
}

/* An interrupted restore can cause almost any of these failures. */
static _Noreturn void fail_startup(const struct server *server,
                                   const char *text, struct errmsg *msg)
{
    (void)data_old_mention(server->config->data_dir, ERR_INVALID, msg);
    server_log_failure(LOG_FATAL, text, msg);
    log_fatal_exit();
}

/* Runs before the node opens, so that a startup with unusable certificates
 * creates no WAL or store. */
static void open_certificates(struct server *server)
{
    struct errmsg msg = {""};
    const char *stage;

    if (server->config->cluster_dir[0] != '\0' &&
        host_tasks_open(server->config,
                        host_metrics_restart_gauge("cluster-dir"),
                        &server->managed, &msg) < 0)
        fail_startup(server, "failed to start", &msg);
    /* The peer settings are checked before the client settings, as in etcd. */
    if (peer_tls_open(server->config, &server->peer_tls, &stage, &msg) < 0 ||
        client_tls_open(server->config, &server->client_tls, &stage, &msg) < 0)
        fail_startup(server, stage, &msg);
    server->clients.tls = certificates_tls(server->client_tls);
    server->standby.server = server->clients;
}

static void open_tracer(struct server *server)
{
    const struct config *c = server->config;
    const struct tracer_config config = {
        .address = c->distributed_tracing_address,
        .service_name = c->distributed_tracing_service_name,
        .instance_id = c->distributed_tracing_instance_id,
        .samples_per_million = (uint32_t)c->distributed_tracing_sampling_rate};
    struct errmsg msg = {""};

    if (!c->enable_distributed_tracing)
        return;
    if (tracer_open(&config, &server->tracer, &msg) < 0)
        log_fatal("failed to start distributed tracing",
                  LOG_STR("error", msg.text));
    log_info("distributed tracing enabled", LOG_STR("address", config.address),
             LOG_STR("service-name", config.service_name),
             LOG_STR("service-instance-id", config.instance_id),
             LOG_U64("sampling-rate", config.samples_per_million));
}

static int run_member(const struct config *config)
{
    struct server server = {.config = config, .clients = {.config = config}};
    struct errmsg msg = {""};

    descriptor_limit_raise();
    signals_begin();
    log_info("starting chorad", LOG_STR("version", CHORAD_VERSION),
             LOG_STR("git-sha", config_commit),
             LOG_STR("etcd-version", CONFIG_ETCD_VERSION),
             LOG_STR("name", config->name),
             LOG_STR("data-dir", config->data_dir),
             LOG_U64("max-open-files", descriptor_limit()));
    pacing_open(config->background_pacing);
    open_tracer(&server);
    server_check_dirs(config);
    open_certificates(&server);
    CHECK(uv_loop_init(&server.loop) == 0);
    server_turns_start(&server.turns, &server.loop);
    if (open_member(&server, &msg) < 0)
        fail_startup(
            &server,
            server.discovering ? "discovery failed" : "failed to start", &msg);
    server_start_timers(&server);
    CHECK(uv_run(&server.loop, UV_RUN_DEFAULT) == 0);
    /* The signal handles are closed last, so that SIGTERM cannot cut the
     * shutdown short. signals_begin then restores the handlers that exit
     * immediately. */
    signals_close(&server.signals);
    CHECK(uv_run(&server.loop, UV_RUN_DEFAULT) == 0);
    signals_begin();
    CHECK(uv_loop_close(&server.loop) == 0);
    host_tasks_close(server.managed);
    tracer_close(server.tracer);
    certificates_close(server.client_tls);
    certificates_close(server.peer_tls);
    free(server.peer_urls);
    free(server.initial_peer_urls);
    free(server.client_urls);
    free(server.console_urls);
    if (server.restarts)
        server_restart();
    log_info("stopped");
    return server.exit_status;
}

int server_start(struct config *config)
{
    char host[INET6_ADDRSTRLEN];
    struct errmsg msg = {0};

    config_settle(config,
                  config_default_host(host, sizeof(host)) == 0 ? host : NULL);
    config_note_no_effect(config);
    if (config->in_image)
        image_drop_root(config);
    if (server_log_setup(config, &msg) < 0)
        return server_reject_settings(config, &msg);
    server_log_notes(config);
    config_log_settings(config);
    return run_member(config);
}
