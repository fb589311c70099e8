/* Runs the main loop's periodic work, and connects signals to their handlers. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/units.h"

/* A client that waits longer for its turn may be kept from renewing its lease. */
#define CLIENT_WAIT_LATE_NS NS_PER_S
/* Slow handshakes fill a leaky bucket. If it overflows, a fleet is reconnecting, even if the
 * member's queues are short: the clients may be slowed by their own CPU or network. A few slow
 * clients must not delay every lease. */
#define SLOW_HANDSHAKE_DRAIN_NS (NS_PER_S / 20)
#define SLOW_HANDSHAKE_BURST 100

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

static bool has_many_slow_handshakes(struct server *server)
{
    uint64_t now_ns = clock_mono_ns();
    uint64_t full_ns = now_ns + SLOW_HANDSHAKE_BURST * SLOW_HANDSHAKE_DRAIN_NS;
    uint64_t drained_ns = server->slow_handshakes_drained_ns > now_ns
                              ? server->slow_handshakes_drained_ns
                              : now_ns;

    drained_ns += shards_take_slow_handshakes(server->clients.shards) *
                  SLOW_HANDSHAKE_DRAIN_NS;
    server->slow_handshakes_drained_ns =
        drained_ns < full_ns ? drained_ns : full_ns;
    return drained_ns > full_ns;
}

/* Returns what new clients wait for, or NULL. Logins with a wrong password do not count: anyone
 * can send them, and they delay callers at other addresses very little. */
static const char *cause_of_waiting(struct server *server)
{
    bool are_clients_slow = has_many_slow_handshakes(server);

    if (services_take_login_wait_ns(server->services) > CLIENT_WAIT_LATE_NS)
        return "password logins";
    if (shards_handshake_wait_ns(server->clients.shards) > CLIENT_WAIT_LATE_NS)
        return "TLS handshakes";
    if (are_clients_slow)
        return "slow TLS clients";
    /* A leaker's own connections keep the backlog from ever being empty. */
    if (listeners_wait_ns(server->listeners) <= CLIENT_WAIT_LATE_NS ||
        shards_refuse_largest_holder(server->clients.shards))
        return NULL;
    return shards_are_full(server->clients.shards, CONNECTION_CLIENT)
               ? "the limit on open files"
               : "many new connections";
}

static void check_waiting_clients(struct server *server)
{
    const char *cause = cause_of_waiting(server);

    node_set_clients_waiting(server->node, cause != NULL);
    if (cause != NULL && log_rate_is_due(&server->waiting_warning_due_ns,
                                         clock_mono_ns(), NS_PER_MIN))
        log_warn("new clients wait to connect to this member, so the leader "
                 "may delay the expiry of leases",
                 LOG_STR("cause", cause));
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
    check_waiting_clients(server);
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
