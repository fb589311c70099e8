/* Adds the real services and their clients to half of the runs.
 *
 *   server.c, small_limits.c   a member's services, and the limits that they run with
 *   api_call.c, api_client.c   how a client reaches them
 *   senders.c                  half-received requests in the memory budget
 *   changelog.c, model.c       what has happened, and what a request should do
 *   *_client.c, *_check.c      the workloads and their checks
 *   quota.c                    a last phase that reaches NOSPACE */
#include "changelog.h"
#include "checks/probe.h"
#include "chorad/auth.h"
#include "chorad/base/check.h"
#include "chorad/node.h"
#include "chorad/node_config.h"
#include "kv_check.h"
#include "part.h"
#include "plants/plant.h"
#include "run.h"
#include "small_limits.h"
#include "system/disk.h"
#include "system/member.h"
#include "workloads.h"

#include <stdio.h>

#define IDLE_WRITE_NS (15 * SIM_S)

static bool is_on;
static enum { NO_AUTH, SIMPLE_TOKENS, JWT_TOKENS } auth;

static void choose(void)
{
    is_on = plant_part_chance(FOCUS_SERVICES | FOCUS_SENDERS |
                                  FOCUS_SMALL_LIMITS | FOCUS_AUTH | FOCUS_QUOTA,
                              500);
    if (!is_on)
        return;
    server_settings.shards = (unsigned)sim_between(1, 2);
    server_settings.memory_budget =
        plant_chance(FOCUS_SENDERS, 500) ? sim_between(16, 256) << 10 : 0;
    server_settings.services = (struct services_config){
        .flags.warn_unary_ns = 300 * SIM_MS,
        .flags.warn_apply_ns = 100 * SIM_MS,
        .bcrypt_cost = AUTH_COST_MIN,
    };
    server_settings.services.max_request_bytes =
        sim_chance(400) ? sim_between(500, 4000) : 1 << 20;
    server_settings.services.max_txn_ops =
        sim_chance(200) ? (uint32_t)sim_between(4, 20) : 128;
    server_settings.services.flags.watch_progress_ns =
        sim_between(1, 3) * SIM_S;
    server_settings.services.stop_on_defrag = sim_chance(500);
    if (plant_chance(FOCUS_AUTH, 300))
        auth = sim_chance(600) ? SIMPLE_TOKENS : JWT_TOKENS;
    limits_shrink();
    server_settings.has_senders =
        server_settings.memory_budget > 0 && plant_chance(FOCUS_SENDERS, 400);
}

static void start(void)
{
    if (!is_on)
        return;
    sim_say("the services run%s",
            auth != NO_AUTH ? ", with authentication" : "");
    kv_clients_start();
    watch_clients_start();
    lease_client_start();
    if (sim_chance(600))
        lock_clients_start();
    if (sim_chance(600))
        admin_client_start();
    if (auth != NO_AUTH)
        auth_client_start();
}

static void end_faults(void)
{
    api_phase = API_CALM;
}

static void quiet(void)
{
    api_phase = API_QUIET;
}

static const char *unsettled(void)
{
    const char *what = api_client_unsettled();

    return what != NULL ? what : watch_clients_lagging(changelog_revision());
}

static const char *busy(void)
{
    const char *what = api_client_unsettled();

    return what != NULL ? what : server_holding_memory();
}

/* A client may have stopped with a response that it had not read yet. */
static void disconnect(struct api_client *client)
{
    for (unsigned i = 0; i < SIM_SLOTS; i++)
        if (server_at(i) != NULL)
            api_call_cancel_all(server_at(i));
    client->has_stopped = true;
}

/* Without clients, the memory budgets must be empty, and a write must pass. */
static void check_idle(void)
{
    struct life *life;

    (void)api_client_start(&login_app, disconnect);
    run_until(sim.now_ns + SIM_MS);
    run_await(busy);
    life = member_random_life();
    if (life == NULL || life->harmed || life->io_failed ||
        server_is_stranded(server_at(life->slot)) || !node_is_voter(life->node))
        return;
    SIM_RULE(
        probe_write(life, sim.now_ns + IDLE_WRITE_NS),
        "no write passes the proposal queue of %u, which has no other clients",
        life->slot);
    run_await(busy);
    if (sim_chance(300) && server_at(life->slot) != NULL) {
        watch_crowd_start(server_at(life->slot));
        run_until(sim.now_ns + SIM_MS);
        run_await(busy);
    }
}

static void verify(void)
{
    api_phase = API_OVER;
    if (!is_on)
        return;
    /* All other checks would also pass if every request failed. */
    SIM_RULE(kv_clients_served() > 0,
             "no KV request has succeeded after the faults");
    check_idle();
    if (!member_settings.auto_defrag && member_all_are_sound() &&
        plant_part_chance(FOCUS_QUOTA, 250))
        quota_check();
    kv_check_origins();
}

/* Writes the key again for each life, because a crash may have torn it. */
static const char *jwt_options(unsigned slot)
{
    static const char secret[] = "the secret of a simulated cluster";
    static char options[96];
    char path[32];
    struct file *file;

    (void)snprintf(path, sizeof(path), "/sim/%u/jwt.key", slot);
    file = disk_find(path) != NULL ? disk_find(path) : disk_make(path, false);
    disk_write_at(file, secret, sizeof(secret), 0);
    (void)snprintf(options, sizeof(options),
                   "jwt,sign-method=HS256,ttl=10s,priv-key=%s", path);
    return options;
}

static void configure(struct life *life, struct node_config *config)
{
    const uint64_t simple_ttl_s = 5;
    struct errmsg msg;

    restart_client_prepare(life);
    config->quota_bytes = server_settings.services.quota_bytes;
    /* Each batch takes a sync, and these clients write many more keys. */
    if (is_on)
        config->compact_batch *= 10;
    if (auth == NO_AUTH)
        return;
    auth_tokens_close(config->auth_tokens);
    CHECK(auth_tokens_open(auth == JWT_TOKENS ? jwt_options(life->slot)
                                              : "simple",
                           simple_ttl_s, &config->auth_tokens, &msg) == 0);
}

/* Status needs neither a leader nor a token. The call ends with the life. */
static void opened(struct life *life)
{
    if (!is_on)
        return;
    server_open(life);
    restart_client_start(server_at(life->slot));
    if (api_phase == API_FAULTS && sim_chance(500))
        api_call_send(api_call_open(server_at(life->slot), "Maintenance/Status",
                                    (struct api_call_options){0}),
                      &(Etcdserverpb__StatusRequest){0});
}

SIM_PART(services) = {
    .choose = choose,
    .start = start,
    .end_faults = end_faults,
    .quiet = quiet,
    .unsettled = unsettled,
    .verify = verify,
    .configure = configure,
    .opened = opened,
    .drained = server_drain,
    .stopping = server_close,
    .ended = server_ended,
};
