/* Runs the main loop's periodic work, and connects signals to their handlers. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"

static void on_reload(void *arg)
{
    struct server *server = arg;

    if (server->stopping)
        return;
    log_info("received SIGHUP; reloading changed certificates");
    certificates_poll(server->client_tls);
    certificates_poll(server->peer_tls);
}

static void on_watch_tick(uv_timer_t *timer)
{
    struct server *server = timer->data;

    services_tick(server->services);
}

/* Needs no timer of its own: the Raft tick wakes the loop at least five times per
 * election timeout. */
static void check_availability_if_due(uv_prepare_t *handle)
{
    struct server *server = handle->data;
    uint64_t every_ms =
        server->config->flags.election_ms / SERVICES_CHECKS_PER_ELECTION;
    uint64_t now_ms = uv_now(&server->loop);

    if (now_ms < server->availability_due_ms)
        return;
    server->availability_due_ms += every_ms;
    /* Checks that were missed while the process was paused are not made up for. */
    if (server->availability_due_ms <= now_ms)
        server->availability_due_ms = now_ms + every_ms;
    services_check_availability(server->services, server->clients.rpc);
}

static void start_availability_checks(struct server *server)
{
    CHECK(uv_prepare_init(&server->loop, &server->availability_check) == 0);
    server->availability_check.data = server;
    CHECK(uv_prepare_start(&server->availability_check,
                           check_availability_if_due) == 0);
}

static void start_watch_tick(struct server *server)
{
    uint64_t every_ms =
        (uint64_t)server->config->flags.watch_progress_ns / NS_PER_MS / 10;

    if (every_ms < 10)
        every_ms = 10;
    CHECK(uv_timer_init(&server->loop, &server->watch_tick) == 0);
    server->watch_tick.data = server;
    CHECK(uv_timer_start(&server->watch_tick, on_watch_tick, every_ms,
                         every_ms) == 0);
}

void server_start_timers(struct server *server)
{
    signals_listen(&server->signals, &server->loop, server_on_stop_signal,
                   server);
    if (server->client_tls != NULL || server->peer_tls != NULL)
        server->signals.reload = on_reload;
    certificates_watch(server->client_tls, &server->loop);
    certificates_watch(server->peer_tls, &server->loop);
    start_watch_tick(server);
    start_availability_checks(server);
}
