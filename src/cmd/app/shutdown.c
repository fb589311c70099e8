/* Shuts a running member down: on a signal, after its removal, or for a restart. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/log.h"
#include "chorad/store.h"
#include "restart.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

/* A Ctrl-C that follows another that soon is the same one: the terminal's, and
 * a wrapper's that passes it on. */
#define SAME_SIGNAL_MS 1000
/* Added to the signal it is the exit code of a stop that was cut short. */
#define EXIT_SIGNAL 128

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

    client_server_stop(&app->clients);
}

static void on_shards_closed(uv_work_t *work, int status)
{
    struct app *app = work->data;

    (void)status;
    /* Only now: until here the node has answered what calls had asked. */
    node_stop(app->node);
    client_server_close(&app->clients);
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
    managed_stop(app->managed);
    rpc_drain(app->clients.rpc);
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
void app_on_removed(void *arg)
{
    struct app *app = arg;

    if (app->stopping)
        return;
    log_error(
        "the member has been permanently removed from the cluster; its "
        "data-dir must be removed",
        LOG_STR("data-dir", app->config->data_dir),
        LOG_STR(
            "remedy",
            app->managed != NULL
                ? "to use this host again, erase its data, settings and "
                  "cluster directory, and run `chorad cluster join` with a "
                  "new token. After a recovery, empty only the data directory, "
                  "unless it may hold writes that you need"
                : "it was removed by `etcdctl member remove`, `chorad "
                  "recover` or --force-new-cluster; to use this machine "
                  "again, empty the data directory and run `etcdctl member "
                  "add`. After a recovery, --auto-rejoin adds it instead. "
                  "If the recovery was a mistake, keep this data and "
                  "rebuild the cluster from it with `chorad recover`"));
    /* As in etcd, only a startup fails; a running member just stops. */
    app->exit_status = app->was_ready ? 0 : 1;
    begin_stop(app);
}

/* A member that is already shutting down acts at its next startup. */
void app_on_restart(void *arg, bool orderly)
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

void app_on_stop_signal(void *arg, int signum)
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
