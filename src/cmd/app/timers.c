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

/* Needs no timer of its own: the Raft tick wakes the loop at least five times per
 * election timeout. */
static void check_availability_if_due(uv_prepare_t *handle)
{
    struct app *app = handle->data;
    uint64_t every_ms =
        app->config->election_timeout_ms / SERVICES_CHECKS_PER_ELECTION;
    uint64_t now_ms = uv_now(&app->loop);

    if (now_ms < app->availability_due_ms)
        return;
    app->availability_due_ms += every_ms;
    /* Checks that were missed while the process was paused are not made up for. */
    if (app->availability_due_ms <= now_ms)
        app->availability_due_ms = now_ms + every_ms;
    services_check_availability(app->services, app->clients.rpc);
}

static void start_availability_checks(struct app *app)
{
    CHECK(uv_prepare_init(&app->loop, &app->availability_check) == 0);
    app->availability_check.data = app;
    CHECK(uv_prepare_start(&app->availability_check,
                           check_availability_if_due) == 0);
}

static void start_watch_tick(struct app *app)
{
    uint64_t every_ms =
        (uint64_t)app->config->watch_progress_notify_interval_ns / NS_PER_MS /
        10;

    if (every_ms < 10)
        every_ms = 10;
    CHECK(uv_timer_init(&app->loop, &app->watch_tick) == 0);
    app->watch_tick.data = app;
    CHECK(uv_timer_start(&app->watch_tick, on_watch_tick, every_ms, every_ms) ==
          0);
}

void app_start_timers(struct app *app)
{
    signals_listen(&app->signals, &app->loop, app_on_stop_signal, app);
    if (app->client_tls != NULL || app->peer_tls != NULL)
        app->signals.reload = on_reload;
    certificates_watch(app->client_tls, &app->loop);
    certificates_watch(app->peer_tls, &app->loop);
    start_watch_tick(app);
    start_availability_checks(app);
}
