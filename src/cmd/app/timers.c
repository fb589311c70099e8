/* Runs the main loop's periodic work, and connects signals to their handlers. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"

static void on_reload(void *arg)
{
    struct app *app = arg;

    if (app->stopping)
        return;
    log_info("received SIGHUP; reloading changed certificates");
    certificates_poll(app->client_tls);
    certificates_poll(app->peer_tls);
}

static void on_watch_tick(uv_timer_t *timer)
{
    struct app *app = timer->data;

    services_tick(app->services);
}

static void on_leader_tick(uv_timer_t *timer)
{
    struct app *app = timer->data;

    services_check_availability(app->services, app->clients.rpc);
}

static void start_timer(struct app *app, uv_timer_t *timer, uv_timer_cb tick,
                        uint64_t every_ms)
{
    CHECK(uv_timer_init(&app->loop, timer) == 0);
    timer->data = app;
    CHECK(uv_timer_start(timer, tick, every_ms, every_ms) == 0);
}

void app_start_timers(struct app *app)
{
    uint64_t every_ms =
        (uint64_t)app->config->watch_progress_notify_interval_ns / NS_PER_MS /
        10;

    signals_listen(&app->signals, &app->loop, app_on_stop_signal, app);
    if (app->client_tls != NULL || app->peer_tls != NULL)
        app->signals.reload = on_reload;
    certificates_watch(app->client_tls, &app->loop);
    certificates_watch(app->peer_tls, &app->loop);
    start_timer(app, &app->watch_tick, on_watch_tick,
                every_ms < 10 ? 10 : every_ms);
    start_timer(app, &app->leader_tick, on_leader_tick,
                app->config->election_timeout_ms /
                    SERVICES_CHECKS_PER_ELECTION);
}
