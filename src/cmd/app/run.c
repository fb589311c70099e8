/* Starts the server's components in order, and shuts them down. */
#include "bootstrap.h"

#include "chorad/app.h"
#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/pacing.h"
#include "chorad/base/units.h"
#include "chorad/console.h"
#include "chorad/gateway.h"
#include "chorad/grpc.h"
#include "chorad/listener.h"
#include "chorad/node.h"
#include "chorad/routes.h"
#include "chorad/services.h"
#include "chorad/store.h"
#include "client_ports.h"
#include "client_tls.h"
#include "dirs.h"
#include "loop_timing.h"
#include "peer_tls.h"
#include "repair_phase.h"
#include "restart.h"
#include "settings.h"
#include "signals.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* Calls in flight get that long when the member stops. */
#define DRAIN_MS 1000
/* A Ctrl-C that follows another that soon is the same one: the terminal's, and
 * a wrapper's that passes it on. */
#define SAME_SIGNAL_MS 1000
/* Added to the signal it is the exit code of a stop that was cut short. */
#define EXIT_SIGNAL 128
/* Descriptors that clients don't get: the log's, the store's and those of
 * connections to members; and those of connections that claim to come from one,
 * of which the port for members takes a quarter of all at most. */
#define FDS_RESERVED 150
#define PEER_FDS_MAX 4096

struct app {
    const struct config *config;
    uv_loop_t loop;
    struct signals signals;
    struct app_turns turns;
    uv_timer_t watch_tick;
    uv_timer_t leader_tick;
    unsigned leaderless; /* ticks in a row */
    uv_work_t stopping_shards;
    struct auth_tokens *auth_tokens;
    unsigned bcrypt_cost;
    struct node *node;
    struct services *services;
    uint64_t fd_limit;
    struct shards *shards;
    struct rpc_server *rpc;
    struct routes *routes;
    struct gateway *gateway;         /* NULL: nobody has it */
    struct console *console;         /* NULL: no URL has it */
    struct certificates *client_tls; /* NULL: no URL has TLS */
    struct certificates *peer_tls;
    struct client_ports *ports;
    struct listeners *listeners;
    const char **peer_urls;
    const char **client_urls;
    const char **console_urls;
    struct node_transfer handing_over;
    bool first_start;
    bool discovering; /* its first start, not done yet */
    bool was_ready;
    int exit_status;
    bool stopping;
    bool restarts;        /* in place, once it has stopped */
    uint64_t stopping_ms; /* since when, by the loop */
};

/* ---- settings ---- */

/* The texts of a list of URLs, ended by NULL; borrowed from the settings. */
static const char **url_texts(const struct url_list *urls)
{
    const char **texts = mem_zalloc((urls->n + 1) * sizeof(char *));

    for (size_t i = 0; i < urls->n; i++)
        texts[i] = urls->items[i].text;
    return texts;
}

/* As etcd has it, a cost that can't be is no reason not to start. */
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

static void on_ready(void *arg);
static void on_member_removed(void *arg);
static void on_repair_restart(void *arg, bool orderly);

/* A member that can't trust its disk must not go on for another moment. */
static void on_node_fatal(void *arg, const char *why)
{
    (void)arg;
    log_fatal("the member has stopped", LOG_STR("error", why));
}

static void on_node_restart(void *arg)
{
    (void)arg;
    app_restart();
}

static int on_first_start(void *arg, struct cluster_start *start,
                          struct errmsg *msg)
{
    struct app *app = arg;
    int err;

    app->first_start = true;
    app->discovering = true;
    err = app_begin(app->config, certificates_tls(app->peer_tls), start, msg);
    app->discovering = err < 0 && start->damage == NULL;
    return err;
}

static struct node_config node_settings(struct app *app)
{
    struct node_config config = settings_for_node(app->config);

    app->peer_urls = url_texts(&app->config->initial_advertise_peer_urls);
    app->client_urls = url_texts(&app->config->advertise_client_urls);
    app->console_urls = url_texts(&app->config->advertise_console_urls);
    config.peer_urls = app->peer_urls;
    config.client_urls = app->client_urls;
    config.console_urls = app->console_urls;
    config.peer_tls = certificates_tls(app->peer_tls);
    config.auth_tokens = app->auth_tokens;
    config.bcrypt_cost = app->bcrypt_cost;
    config.start = on_first_start;
    config.ready = on_ready;
    config.fatal = on_node_fatal;
    config.restart_to_repair = on_repair_restart;
    config.removed = on_member_removed;
    config.restart = on_node_restart;
    config.arg = app;
    return config;
}

static struct services *open_services(struct app *app)
{
    struct services_config config = settings_for_services(app->config);

    config.node = app->node;
    config.bcrypt_cost = app->bcrypt_cost;
    return services_open(&config);
}

static struct rpc_server *open_rpc(struct app *app)
{
    struct rpc_config config = settings_for_rpc(app->config);

    config.services = services_all;
    config.shards = app->shards;
    config.has_leader = services_has_leader;
    config.admit = services_admit;
    config.is_learner = services_is_learner;
    config.is_repairing = services_is_repairing;
    config.open_local = services_open_local;
    config.close_local = services_close_local;
    config.ctx = app->services;
    if (app->config->listen_client_http_urls.n == 0) {
        /* Unless HTTP has a port of its own. */
        config.other = &http2_exchanges;
        config.other_arg = routes_service(app->routes, ROUTES_CLIENT);
    }
    return rpc_open(&config);
}

static struct routes *open_routes(struct app *app)
{
    struct routes_config config = settings_for_routes(app->config);

    config.node = app->node;
    config.shards = app->shards;
    return routes_open(&config);
}

static struct console *open_console(struct app *app)
{
    struct console_config config = settings_for_console(app->config);

    config.node = app->node;
    config.rpc = app->rpc;
    if (app->gateway != NULL)
        config.gateway = gateway_service(app->gateway);
    return app->config->listen_console_urls.n > 0 ? console_open(&config)
                                                  : NULL;
}

static size_t connections_max(uint64_t fd_limit)
{
    uint64_t peers = fd_limit / 4 < PEER_FDS_MAX ? fd_limit / 4 : PEER_FDS_MAX;
    uint64_t reserved = FDS_RESERVED + peers;

    /* With a low limit the reserve would leave nothing for clients. */
    return fd_limit > 2 * reserved ? fd_limit - reserved : fd_limit / 3;
}

static void open_shards(struct app *app)
{
    app->shards = shards_open(&(struct shards_config){
        .name = "shard", .max_connections = connections_max(app->fd_limit)});
    /* Routes before RPC, which hands them the requests that are no calls. */
    app->routes = open_routes(app);
    app->rpc = open_rpc(app);
    /* The console's page asks by it, whatever clients may. */
    if (app->config->enable_grpc_gateway ||
        app->config->listen_console_urls.n > 0)
        app->gateway = gateway_open(
            app->rpc, settings_for_rpc(app->config).max_recv_bytes);
    if (app->config->enable_grpc_gateway)
        routes_set_gateway(app->routes, app->gateway);
    app->console = open_console(app);
    app->ports = client_ports_new(&(struct client_ports_config){
        .config = app->config,
        .shards = app->shards,
        .rpc = app->rpc,
        .routes = app->routes,
        .console = app->console,
        .tls = certificates_tls(app->client_tls),
    });
    /* Last: from here on the threads look at all of the above. */
    shards_start(app->shards);
}

/* ---- connections ---- */

static void on_peer(void *arg, int fd)
{
    struct app *app = arg;

    node_add_peer_connection(app->node, fd);
}

static void on_secure_peer(void *arg, int fd)
{
    struct app *app = arg;

    node_add_secure_peer_connection(app->node, fd);
}

static int listen_for_peers(struct app *app, struct errmsg *msg)
{
    const struct url_list *urls = &app->config->listen_peer_urls;

    for (size_t i = 0; i < urls->n; i++) {
        enum url_scheme scheme = urls->items[i].scheme;
        bool secure = scheme == URL_HTTPS || scheme == URL_UNIXS;
        struct listener_target target = {
            .take = secure ? on_secure_peer : on_peer, .arg = app};
        int err =
            listeners_add(app->listeners, urls->items[i].text, &target, msg);
        if (err < 0)
            return err;
        log_info("serving peer traffic",
                 LOG_STR("address", urls->items[i].text));
    }
    return 0;
}

static int open_front(struct app *app, struct errmsg *msg)
{
    const struct config *c = app->config;
    struct listener_config config = {
        .loop = &app->loop,
        .reuse_port = c->socket_reuse_port,
        .reuse_address = c->socket_reuse_address,
    };
    int err;

    app->listeners = listeners_open(&config);
    err = listen_for_peers(app, msg);
    if (err == 0)
        err = client_ports_listen(app->ports, app->listeners, msg);
    return err;
}

static void on_ready(void *arg)
{
    struct app *app = arg;

    app->was_ready = true;
    log_info("ready to serve client requests");
    (void)app_notify("READY=1");
}

/* ---- the end ---- */

/* signal -> leadership handed on -> listeners closed, shards drained
 *        -> calls and requests in flight answered, for which the loop goes on
 *        -> shards closed -> node closed -> the loop runs out of handles */

static void on_node_closed(void *arg)
{
    struct app *app = arg;

    app->node = NULL;
}

static void close_handle(uv_handle_t *handle)
{
    if (!uv_is_closing(handle))
        uv_close(handle, NULL);
}

/* On a worker: the loop answers what is under way. */
static void stop_shards(uv_work_t *work)
{
    struct app *app = work->data;

    /* First: its streams would have the others wait. */
    console_stop(app->console);
    rpc_stop(app->rpc, DRAIN_MS);
    routes_stop(app->routes);
    shards_close(app->shards);
}

static void on_shards_closed(uv_work_t *work, int status)
{
    struct app *app = work->data;

    (void)status;
    /* Only now: until here the node has answered what calls had asked. */
    node_stop(app->node);
    client_ports_free(app->ports);
    console_close(app->console);
    gateway_close(app->gateway);
    rpc_close(app->rpc);
    routes_close(app->routes);
    services_close(app->services);
    node_close(app->node, on_node_closed, app);
    app_turns_close(&app->turns);
}

static void on_listeners_closed(void *arg)
{
    (void)arg;
}

/* The node goes on for the calls that it was given before; what comes later is
 * refused. */
static void stop_serving(struct node_transfer *transfer)
{
    struct app *app = container_of(transfer, struct app, handing_over);

    listeners_close(app->listeners, on_listeners_closed, app);
    close_handle((uv_handle_t *)&app->watch_tick);
    close_handle((uv_handle_t *)&app->leader_tick);
    certificates_unwatch(app->client_tls);
    certificates_unwatch(app->peer_tls);
    rpc_drain(app->rpc);
    store_end_jobs(node_store(app->node));
    services_stop(app->services);
    feed_stop(node_feed(app->node));
    app->stopping_shards.data = app;
    /* Calls in flight need the loop to be answered, so the wait for them is
     * elsewhere. */
    CHECK(uv_queue_work(&app->loop, &app->stopping_shards, stop_shards,
                        on_shards_closed) == 0);
}

static void begin_stop(struct app *app)
{
    app->stopping = true;
    /* Leadership goes to another member first: its cluster then needn't wait
     * for an election. */
    app->stopping_ms = uv_now(&app->loop);
    if (!app->restarts)
        (void)app_notify("STOPPING=1");
    app->handing_over.done = stop_serving;
    node_hand_over(app->node, &app->handing_over);
}

/* What the member holds is of no use any more. */
static void on_member_removed(void *arg)
{
    struct app *app = arg;

    if (app->stopping)
        return;
    log_error("the member has been permanently removed from the cluster; its "
              "data-dir must be removed",
              LOG_STR("data-dir", app->config->data_dir),
              LOG_STR("remedy",
                      "it was removed by `etcdctl member remove`, `chorad "
                      "recover` or --force-new-cluster; to use this machine "
                      "again, empty the data directory and run `etcdctl member "
                      "add`. After a recovery, --auto-rejoin adds it instead"));
    /* As in etcd, only a startup fails; a running member just stops. */
    app->exit_status = app->was_ready ? 0 : 1;
    begin_stop(app);
}

/* A member that is already shutting down repairs its store at its next startup. */
static void on_repair_restart(void *arg, bool orderly)
{
    struct app *app = arg;

    if (!app->stopping)
        app->restarts = true;
    if (!orderly && app->restarts)
        app_restart();
    if (!app->stopping)
        begin_stop(app);
}

/* At a terminal a second Ctrl-C means at once, and what is acknowledged is on
 * disk. For a second SIGTERM there is SIGKILL. */
static void on_stop_again(const struct app *app, int signum)
{
    if (signum == SIGINT &&
        uv_now(&app->loop) - app->stopping_ms >= SAME_SIGNAL_MS) {
        log_warn("stopping at once on a second signal",
                 LOG_STR("signal", strsignal(signum)));
        _exit(EXIT_SIGNAL + signum);
    }
    log_info("received another signal; still shutting down",
             LOG_STR("signal", strsignal(signum)));
}

static void on_stop(void *arg, int signum)
{
    struct app *app = arg;

    app->restarts = false;
    if (app->stopping) {
        on_stop_again(app, signum);
        return;
    }
    log_info("received signal; shutting down",
             LOG_STR("signal", strsignal(signum)));
    begin_stop(app);
}

static void on_reload(void *arg)
{
    struct app *app = arg;

    if (app->stopping)
        return;
    log_info("received SIGHUP; reloading changed certificates");
    certificates_poll(app->client_tls);
    certificates_poll(app->peer_tls);
}

/* ---- the beginning ---- */

static void on_watch_tick(uv_timer_t *timer)
{
    struct app *app = timer->data;

    services_tick(app->services);
}

/* Streams that asked for a leader end when there has been none for so many
 * election timeouts (source: etcd's maxNoLeaderCnt). */
#define LEADERLESS_MAX 3

static void on_leader_tick(uv_timer_t *timer)
{
    struct app *app = timer->data;

    app->leaderless = node_has_leader(app->node) ? 0 : app->leaderless + 1;
    if (app->leaderless >= LEADERLESS_MAX)
        rpc_leader_lost(app->rpc);
}

static void start_timer(struct app *app, uv_timer_t *timer, uv_timer_cb tick,
                        uint64_t every_ms)
{
    CHECK(uv_timer_init(&app->loop, timer) == 0);
    timer->data = app;
    CHECK(uv_timer_start(timer, tick, every_ms, every_ms) == 0);
}

static void start_ticks(struct app *app)
{
    uint64_t every_ms =
        (uint64_t)app->config->watch_progress_notify_interval_ns / NS_PER_MS /
        10;

    signals_listen(&app->signals, &app->loop, on_stop, app);
    if (app->client_tls != NULL || app->peer_tls != NULL)
        app->signals.reload = on_reload;
    certificates_watch(app->client_tls, &app->loop);
    certificates_watch(app->peer_tls, &app->loop);
    start_timer(app, &app->watch_tick, on_watch_tick,
                every_ms < 10 ? 10 : every_ms);
    start_timer(app, &app->leader_tick, on_leader_tick,
                app->config->election_timeout_ms);
}

/* What is in memory stays there, and what comes once it is there: the store's
 * pages as they are read, rather than all of its address space at once. Behind
 * the opening of the store, as a limit too low for it is found here then. */
static int lock_memory(const struct config *c, struct errmsg *msg)
{
    if (!c->memory_mlock ||
        mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT) == 0)
        return 0;
    return err_errno(msg, errno,
                     "--memory-mlock: failed to lock memory (grant "
                     "CAP_IPC_LOCK or raise ulimit -l)");
}

static int open_member(struct app *app, struct errmsg *msg)
{
    const struct config *c = app->config;
    struct node_config settings;
    /* Before the node: its auth looks at tokens while the log is replayed. */
    int err = auth_tokens_open(c->auth_token, c->auth_token_ttl_s,
                               &app->auth_tokens, msg);

    if (err < 0)
        return err;
    app->bcrypt_cost = bcrypt_cost(c);
    settings = node_settings(app);
    err = app_repair(c, &settings, msg);
    if (err == 0)
        err = node_open(&app->loop, &settings, &app->node, msg);
    if (err == 0 && !app->first_start && c->discovery.endpoints.n > 0)
        log_warn("discovery token is ignored since cluster already "
                 "initialized; valid logs are found",
                 LOG_STR("data-dir", c->data_dir));
    if (err == 0)
        err = lock_memory(c, msg);
    if (err < 0)
        return err;
    /* Clients come last, when there is a member to ask. */
    app->services = open_services(app);
    open_shards(app);
    config_gates_metrics(&app->config->gates);
    return open_front(app, msg);
}

/* Before anything is written: a start that can't succeed leaves no trace. */
static void open_certificates(struct app *app)
{
    struct errmsg msg = {""};
    const char *stage;

    /* etcd's order, where several files are wrong. */
    if (peer_tls_open(app->config, &app->peer_tls, &stage, &msg) < 0 ||
        client_tls_open(app->config, &app->client_tls, &stage, &msg) < 0)
        log_fatal(stage, LOG_STR("error", msg.text));
}

int app_run(const struct config *config)
{
    struct app app = {.config = config, .fd_limit = listener_raise_fd_limit()};
    struct errmsg msg = {""};

    signals_begin();
    log_info("starting chorad", LOG_STR("version", CHORAD_VERSION),
             LOG_STR("etcd-version", CONFIG_ETCD_VERSION),
             LOG_STR("name", config->name),
             LOG_STR("data-dir", config->data_dir),
             LOG_U64("max-open-files", app.fd_limit));
    pacing_open(config->background_pacing);
    open_certificates(&app);
    app_check_dirs(config);
    CHECK(uv_loop_init(&app.loop) == 0);
    app_turns_start(&app.turns, &app.loop);
    if (open_member(&app, &msg) < 0)
        log_fatal(app.discovering ? "discovery failed" : "failed to start",
                  LOG_STR("error", msg.text));
    start_ticks(&app);
    CHECK(uv_run(&app.loop, UV_RUN_DEFAULT) == 0);
    /* All else is closed: a signal may cut the rest short, but not before. */
    signals_close(&app.signals);
    CHECK(uv_run(&app.loop, UV_RUN_DEFAULT) == 0);
    signals_begin();
    CHECK(uv_loop_close(&app.loop) == 0);
    certificates_close(app.client_tls);
    certificates_close(app.peer_tls);
    free(app.peer_urls);
    free(app.client_urls);
    free(app.console_urls);
    if (app.restarts)
        app_restart();
    log_info("stopped");
    return app.exit_status;
}
