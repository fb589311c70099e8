/* Shuts a running member down: on a signal, after its removal, or for a restart. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/log.h"
#include "chorad/store.h"
#include "restart.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

/* A second SIGINT within this time counts as the same Ctrl-C: the terminal
 * sends one, and a wrapper process may forward another. */
#define SAME_SIGNAL_MS 1000
/* A shutdown that a signal aborts exits with this plus the signal's number. */
#define EXIT_SIGNAL 128

/* Shutdown transfers the leadership, closes the listeners and refuses new
 * calls. The loop keeps running, so that the calls in flight can finish within
 * a time limit. Then the shards and the node close, and the loop exits when it
 * has no handles left. */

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

/* Runs on a libuv worker, so that the loop can complete the calls in flight. */
static void stop_shards(uv_work_t *work)
{
    struct app *app = work->data;

    client_server_stop(&app->clients);
}

static void on_shards_closed(uv_work_t *work, int status)
{
    struct app *app = work->data;

    (void)status;
    /* The node stops only now, because the calls in flight needed it. */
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

/* Refuses new connections and calls. The node keeps running for the calls in
 * flight. */
static void stop_serving(struct node_transfer *transfer)
{
    struct app *app = container_of(transfer, struct app, handing_over);

    listeners_close(app->listeners, on_listeners_closed, app);
    close_handle((uv_handle_t *)&app->watch_tick);
    close_handle((uv_handle_t *)&app->availability_check);
    certificates_unwatch(app->client_tls);
    certificates_unwatch(app->peer_tls);
    host_tasks_stop(app->managed);
    rpc_drain(app->clients.rpc);
    store_end_jobs(node_store(app->node));
    services_stop(app->services);
    feed_stop(node_feed(app->node));
    app->stopping_shards.data = app;
    CHECK(uv_queue_work(&app->loop, &app->stopping_shards, stop_shards,
                        on_shards_closed) == 0);
}

static void begin_stop(struct app *app)
{
    app->stopping = true;
    app->stopping_ms = uv_now(&app->loop);
    if (!app->restarts)
        (void)app_notify("STOPPING=1");
    /* A leader first transfers its leadership, so that the cluster need not
     * wait for an election timeout. */
    app->handing_over.done = stop_serving;
    node_hand_over(app->node, &app->handing_over);
}

/* Shuts the member down after its removal from the cluster. */
void app_on_removed(void *arg)
{
    struct app *app = arg;

    if (app->stopping)
        return;
    log_error(
        "the member has been permanently removed from the cluster; its "
        "data-dir cannot be used in that cluster again",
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
                  "If --force-new-cluster was a mistake, keep this data, stop "
                  "the forced member and restart the others. If the recovery "
                  "was a mistake, keep this data and rebuild the cluster from "
                  "it with `chorad recover`"));
    /* A removal before the member became ready counts as a failed startup. */
    app->exit_status = app->was_ready ? 0 : 1;
    begin_stop(app);
}

/* Restarts the process: after a graceful shutdown if `orderly`, or else
 * immediately. A member that is already shutting down for another reason does
 * not restart. Its next startup finds the problem that required the restart. */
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

/* A second Ctrl-C exits immediately, which is safe because acknowledged writes
 * are on disk. A second SIGTERM is only logged; SIGKILL forces an exit. */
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
