/* Declares the state that startup, the timers and shutdown share. */
#ifndef CHORAD_SERVER_RUN_INTERNAL_H
#define CHORAD_SERVER_RUN_INTERNAL_H

#include "chorad/server.h"
#include "loop_timing.h"
#include "server/host.h"
#include "server/ports/client_server.h"
#include "server/ports/standby.h"
#include "server/tls/certificates.h"
#include "signals.h"

struct server {
    const struct config *config;
    uv_loop_t loop;
    struct signals signals;
    struct server_turns turns;
    uv_timer_t watch_tick;
    uv_prepare_t availability_check;
    uint64_t availability_due_ms; /* loop time of the next check */
    uint64_t waiting_warning_due_ns;
    uint64_t slow_handshakes_drained_ns; /* when their leaky bucket is empty */
    uv_work_t stopping_shards;
    struct auth_tokens *auth_tokens;
    unsigned bcrypt_cost;
    struct tracer *tracer; /* NULL if tracing is off */
    struct node *node;
    struct services *services;
    struct client_server clients;
    struct standby standby; /* serves the client ports until the node is open */
    struct certificates *client_tls; /* NULL: no URL has TLS */
    struct certificates *peer_tls;
    struct host_tasks *managed; /* NULL without a --cluster-dir */
    struct listeners *listeners;
    const char **peer_urls;
    const char **initial_peer_urls;
    const char **client_urls;
    const char **console_urls;
    struct node_transfer handing_over;
    uint64_t advice_due_ns; /* while a managed host waits to rejoin */
    bool first_start;
    bool discovering; /* a startup error is logged as "discovery failed" */
    bool was_ready;
    int exit_status;
    bool stopping;
    bool restarts;        /* restart in place after shutdown */
    uint64_t stopping_ms; /* loop time at which shutdown began */
};

/* ---- timers.c ---- */

/* Starts the periodic work of the main loop, and the handling of signals. */
void server_start_timers(struct server *server);

/* ---- shutdown.c: callbacks whose `arg` is the server ---- */

void server_on_stop_signal(void *arg, int signum);
void server_on_removed(void *arg);
void server_on_restart(void *arg, bool orderly);

#endif
