/* Starts and stops the console, and routes each request to an endpoint, the
 * gateway or a static file. */
#include "internal.h"

#include "attempts.h"
#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/grpc_load.h"
#include "live.h"
#include "samples.h"
#include "times.h"

#include <stdlib.h>
#include <string.h>

#define BODY_MAX ((size_t)64 * 1024)
#define OWN "/console/v1/"
#define GATEWAY "/v3/"

static const struct endpoint endpoints[] = {
    {"session", session_run, .for_anybody = true, .examines = true},
    {"tree", tree_run},
    {"search", search_run, search_end},
    {"history", history_run},
    {"changes", changes_run, changes_end},
    {"recent", recent_run, recent_end},
    {"audit", audit_records_run, .reply = audit_records_reply},
    {"cluster", cluster_run, cluster_end, .examines = true},
    {"member/defrag", member_defrag_run, .changes = true, .examines = true},
    {"member/lead", member_lead_run, .changes = true},
    {"times", times_run},
    {"samples", samples_run, .examines = true},
    {"load", load_run, load_end},
    {"permit", permit_run},
    {"space", space_run, space_end},
    {"limits", limits_run},
    {"ticket", ticket_run},
    {"live", live_run, live_end, .reply = live_reply},
};

static const struct endpoint *find_endpoint(const char *path)
{
    if (strncmp(path, OWN, strlen(OWN)) != 0)
        return NULL;
    for (size_t i = 0; i < sizeof(endpoints) / sizeof(endpoints[0]); i++)
        if (strcmp(path + strlen(OWN), endpoints[i].name) == 0)
            return &endpoints[i];
    return NULL;
}

/* ---- requests ------------------------------------------------------------ */

static struct guard_refusal inspect_request(struct http_exchange *x,
                                            const struct console *console)
{
    struct guard_request request = {
        .method = http_method(x),
        .path = http_path(x),
        .host = http_value(x, "host"),
        .origin = http_value(x, "origin"),
        .site = http_value(x, "sec-fetch-site"),
        .mode = http_value(x, "sec-fetch-mode"),
        .content_type = http_value(x, "content-type"),
    };

    return guard_check(&request, &console->names);
}

/* The gateway would close the connection of a member that serves no clients, but the page
 * shows the reason. */
static void pass_to_gateway(struct http_exchange *x,
                            const struct console *console)
{
    const char *refusal = node_health(console->config.node).refusal;

    if (console->config.gateway == NULL) {
        respond_error(x, 404, GRPC_NOT_FOUND, "Not Found");
    } else if (refusal != NULL) {
        respond_error(x, 503, GRPC_UNAVAILABLE, refusal);
    } else {
        http_add_field(x, "cache-control", "no-store");
        http_hand_over(x, console->config.gateway);
    }
}

static void on_console_head(struct http_exchange *x)
{
    struct console *console = http_arg(x);
    struct guard_refusal refusal = inspect_request(x, console);
    const char *path = http_path(x);
    const struct endpoint *endpoint = find_endpoint(path);
    bool gateway = strncmp(path, GATEWAY, strlen(GATEWAY)) == 0;
    bool changes = gateway ? !guard_only_reads(path)
                           : endpoint != NULL && endpoint->changes;

    respond_secure(x);
    if (refusal.status != 0) {
        respond_error(x, refusal.status, refusal.grpc_code, refusal.why);
    } else if (console->config.unavailable != NULL &&
               (gateway || strncmp(path, OWN, strlen(OWN)) == 0)) {
        respond_unavailable(x, console->config.unavailable);
    } else if (changes && console->config.flags.console_read_only) {
        respond_error(
            x, 403, GRPC_PERMISSION_DENIED,
            "chorad: this console is read-only (--console-read-only); use the "
            "client port to make changes");
    } else if (strcmp(path, login_endpoint.name) == 0) {
        (void)job_new(x, console, &login_endpoint);
        http_take_body(x, BODY_MAX);
    } else if (gateway) {
        pass_to_gateway(x, console);
    } else if (endpoint != NULL) {
        (void)job_new(x, console, endpoint);
        http_take_body(x, BODY_MAX);
    } else if (strcmp(path, OWN "export") == 0) {
        download_new(x, console);
    } else if (strncmp(path, OWN, strlen(OWN)) == 0) {
        respond_error(x, 404, GRPC_NOT_FOUND, "Not Found");
    } else {
        page_respond(x);
    }
}

static void on_console_body(struct http_exchange *x, struct bytes part)
{
    job_add_body(http_user(x), part);
}

static void on_console_request(struct http_exchange *x)
{
    struct responder *responder = http_user(x);

    responder->received(responder);
}

static void on_console_drained(struct http_exchange *x)
{
    struct responder *responder = http_user(x);

    if (responder != NULL && responder->drained != NULL)
        responder->drained(responder);
}

static void on_console_closed(struct http_exchange *x)
{
    struct responder *responder = http_user(x);

    if (responder != NULL)
        responder->closed(responder);
}

static const struct http_handler handler = {
    .on_head = on_console_head,
    .on_body = on_console_body,
    .on_request = on_console_request,
    .on_drained = on_console_drained,
    .on_closed = on_console_closed,
};

/* ---- lifecycle ---- */

static void open_memory(struct console *console)
{
    struct metric_total totals[FIGURES_N];
    int64_t now_ms = (int64_t)(clock_wall_ns() / NS_PER_MS);

    figures_read(totals);
    console->times = times_new(now_ms, mvcc_revision(console->mvcc));
    console->samples = samples_new(now_ms, totals);
}

struct console *console_open(const struct console_config *config)
{
    struct console *console = mem_zalloc(sizeof(*console));

    console->config = *config;
    console->names = (struct guard_names){
        .urls = console->config.urls,
        .hosts = (const char *const *)config->flags.console_hosts.items,
        .n_hosts = config->flags.console_hosts.n};
    console->service = (struct http_service){&handler, console};
    if (config->node == NULL)
        return console;
    console->mvcc = node_mvcc(config->node);
    console->auth = node_auth(config->node);
    rpc_load_enable(config->rpc);
    open_memory(console);
    console->attempts = attempts_new();
    jobs_open(console);
    ticker_open(console);
    return console;
}

struct http_service *console_service(struct console *console)
{
    return &console->service;
}

void console_stop(struct console *console)
{
    if (console == NULL || console->config.node == NULL)
        return;
    jobs_stop(console);
    /* Stop the ticker after the jobs, because a job may start a live stream. */
    ticker_stop(console);
}

void console_close(struct console *console)
{
    if (console == NULL || console->config.node == NULL) {
        free(console);
        return;
    }
    live_close(console->live);
    times_free(console->times);
    samples_free(console->samples);
    attempts_free(console->attempts);
    downloads_close(console);
    pool_close(console->pool);
    (void)pthread_cond_destroy(&console->changed);
    (void)pthread_mutex_destroy(&console->lock);
    free(console);
}
