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
    struct server *server = arg;

    server->node = NULL;
}

static void close_handle(uv_handle_t *handle)
{
    if (!uv_is_closing(handle))
        uv_close(handle, NULL);
}

/* Runs on a libuv worker, so that the loop can complete the calls in flight. */
static void stop_shards(uv_work_t *work)
{
    struct server *server = work->data;

    client_server_stop(&server->clients);
}

static void on_shards_closed(uv_work_t *work, int status)
{
    struct server *server = work->data;

    (void)status;
    /* The node stops only now, because the calls in flight needed it. */
    node_stop(server->node);
    client_server_close(&server->clients);
    services_close(server->services);
    node_close(server->node, on_node_closed, server);
    server_turns_close(&server->turns);
}

static void on_listeners_closed(void *arg)
{
    (void)arg;
}

/* Refuses new connections and calls. The node keeps running for the calls in
 * flight. */
static void stop_serving(struct node_transfer *transfer)
{
    struct server *server = container_of(transfer, struct server, handing_over);

    listeners_close(server->listeners, on_listeners_closed, server);
    close_handle((uv_handle_t *)&server->watch_tick);
    close_handle((uv_handle_t *)&server->availability_check);
    certificates_unwatch(server->client_tls);
    certificates_unwatch(server->peer_tls);
    host_tasks_stop(server->managed);
    rpc_drain(server->clients.rpc);
    store_end_jobs(node_store(server->node));
    services_stop(server->services);
    feed_stop(node_feed(server->node));
    server->stopping_shards.data = server;
    CHECK(uv_queue_work(&server->loop, &server->stopping_shards, stop_shards,
                        on_shards_closed) == 0);
}

static void begin_stop(struct server *server)
{
    server->stopping = true;
    server->stopping_ms = uv_now(&server->loop);
    if (!server->restarts)
        (void)server_notify("STOPPING=1");
    /* A leader first transfers its leadership, so that the cluster need not
     * wait for an election timeout. */
    server->handing_over.done = stop_serving;
    node_hand_over(server->node, &server->handing_over);
}

/* Shuts the member down after its removal from the cluster. */
void server_on_removed(void *arg)
{
    struct server *server = arg;

    if (server->stopping)
        return;
    log_error(
        "the member has been permanently removed from the cluster; its "
        "data-dir cannot be used in that cluster again",
        LOG_STR("data-dir", server->config->data_dir),
        LOG_STR(
            "remedy",
            server->managed != NULL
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
    server->exit_status = server->was_ready ? 0 : 1;
    begin_stop(server);
}

/* Restarts the process: after a graceful shutdown if `orderly`, or else
 * immediately. A member that is already shutting down for another reason does
 * not restart. Its next startup finds the problem that required the restart. */
void server_on_restart(void *arg, bool orderly)
{
    struct server *server = arg;

    if (!server->stopping)
        server->restarts = true;
    if (!orderly && server->restarts)
        server_restart();
    if (!server->stopping)
        begin_stop(server);
}

/* A second Ctrl-C exits immediately, which is safe because acknowledged writes
 * are on disk. A second SIGTERM is only logged; SIGKILL forces an exit. */
static void on_stop_again(const struct server *server, int signum)
{
    if (signum == SIGINT &&
        uv_now(&server->loop) - server->stopping_ms >= SAME_SIGNAL_MS) {
        log_warn("stopping at once on a second signal",
                 LOG_STR("signal", strsignal(signum)));
        _exit(EXIT_SIGNAL + signum);
    }
    log_info("received another signal; still shutting down",
             LOG_STR("signal", strsignal(signum)));
}

void server_on_stop_signal(void *arg, int signum)
{
    struct server *server = arg;

    server->restarts = false;
    if (server->stopping) {
        on_stop_again(server, signum);
        return;
    }
    log_info("received signal; shutting down",
             LOG_STR("signal", strsignal(signum)));
    begin_stop(server);
}
