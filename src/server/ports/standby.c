/* Serves the client ports while the member has no node: during a repair, or
 * while startup waits for the other members, for example to rejoin. Connections
 * are accepted on a separate thread, because startup blocks the main thread. */
#include "standby.h"

#include "chorad/base/check.h"
#include "chorad/base/log.h"
#include "chorad/base/metrics.h"
#include "listen.h"

static const char *const reasons[] = {
    [STANDBY_REPAIR] = "this member is repairing its store from another member",
    [STANDBY_REJOIN] = "this member is waiting to rejoin the cluster; its "
                       "server log has the reason",
};

static double read_waits_to_rejoin(void *arg)
{
    const struct standby *standby = arg;

    return standby->reason == STANDBY_REJOIN;
}

static void on_standby_listeners_closed(void *arg)
{
    struct standby *standby = arg;

    uv_close((uv_handle_t *)&standby->stop, NULL);
}

static void on_standby_stop(uv_async_t *async)
{
    struct standby *standby = container_of(async, struct standby, stop);

    listeners_close(standby->listeners, on_standby_listeners_closed, standby);
}

static void *run_standby(void *arg)
{
    struct standby *standby = arg;

    (void)pthread_setname_np(pthread_self(), "standby");
    CHECK(uv_run(&standby->loop, UV_RUN_DEFAULT) == 0);
    return NULL;
}

static void open_standby(struct standby *standby)
{
    struct client_server *server = &standby->server;
    struct errmsg msg = {""};

    server->unavailable = reasons[standby->reason];
    /* The node replaces this callback when it opens. */
    metric_read(METRIC_GAUGE, "chorad_rejoin_in_progress",
                "1 while this member is rejoining the cluster, 0 otherwise.",
                NULL, 0, (struct metric_source){read_waits_to_rejoin, standby});
    client_server_open(server);
    CHECK(uv_loop_init(&standby->loop) == 0);
    CHECK(uv_async_init(&standby->loop, &standby->stop, on_standby_stop) == 0);
    standby->listeners = server_open_listeners(server->config, &standby->loop);
    if (client_ports_listen(server->ports, standby->listeners, &msg) < 0)
        log_warn("failed to open a port for health checks",
                 LOG_STR("error", msg.text));
    CHECK(pthread_create(&standby->thread, NULL, run_standby, standby) == 0);
}

static void close_standby(struct standby *standby)
{
    CHECK(uv_async_send(&standby->stop) == 0);
    CHECK(pthread_join(standby->thread, NULL) == 0);
    CHECK(uv_loop_close(&standby->loop) == 0);
    client_server_stop(&standby->server);
    client_server_close(&standby->server);
    metric_forget(standby);
}

void standby_set(struct standby *standby, enum standby_reason reason)
{
    if (reason == standby->reason)
        return;
    if (standby->reason != STANDBY_OFF)
        close_standby(standby);
    standby->reason = reason;
    if (reason != STANDBY_OFF)
        open_standby(standby);
}
