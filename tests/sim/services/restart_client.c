/* Connects to a member at the moment of its startup, as a client that has seen everything
 * that the cluster did before. The member must not serve the past:
 *
 * - A watch without a start revision repeats no event from before the startup.
 * - A watch without a token is refused if authentication was enabled before the startup.
 * - A serializable read misses no write from before the startup, unless the member has
 *   been without a leader for two election timeouts. */
#include "workloads.h"

#include "changelog.h"
#include "kv_request.h"
#include "node/internal.h"

#include <string.h>

#define PATIENCE_NS (5 * SIM_S)
#define POLL_NS (50 * SIM_MS)
/* Two election timeouts, less what polling and the member's ticks can miss. */
#define LEADERLESS_NS (1800 * SIM_MS)

struct before_startup {
    int64_t revision;
    bool has_auth;
};

static struct before_startup latest[SIM_SLOTS];

/* Returns the first response, or NULL. Adds the time without a leader to `leaderless_ns`. */
static void *await_response(struct api_call *call, uint64_t *leaderless_ns)
{
    const struct life *life = call->server->life;
    uint64_t end_ns = sim.now_ns + PATIENCE_NS;
    void *response = NULL;

    while (response == NULL && !call->ended && sim.now_ns < end_ns) {
        if (!engine_has_leader(life->node->engine) ||
            life->paused_until > sim.now_ns)
            *leaderless_ns += POLL_NS;
        response = api_call_receive(call, POLL_NS);
    }
    api_call_cancel(call);
    return response;
}

static void read_at_once(struct server *server,
                         const struct before_startup *before)
{
    Etcdserverpb__RangeRequest req = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct api_call *call =
        api_call_open(server, "KV/Range",
                      (struct api_call_options){.token = login_app.token});
    const Etcdserverpb__RangeResponse *response;
    uint64_t leaderless_ns = 0;

    kv_request_all_keys(&req.key, &req.range_end);
    req.serializable = req.count_only = true;
    api_call_send(call, &req);
    response = await_response(call, &leaderless_ns);
    SIM_RULE(response == NULL ||
                 response->header->revision >= before->revision ||
                 leaderless_ns >= LEADERLESS_NS,
             "%u serves the past after its startup: a serializable read has "
             "revision %" PRId64 " instead of %" PRId64,
             server->life->slot, response->header->revision, before->revision);
}

/* watch_check.c ensures that the events follow the revision of the first response. */
static void watch_at_once(struct server *server,
                          const struct before_startup *before,
                          const char *token)
{
    Etcdserverpb__WatchCreateRequest req =
        ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    struct api_call *call = api_call_open(
        server, "Watch/Watch", (struct api_call_options){.token = token});
    const Etcdserverpb__WatchResponse *response;
    uint64_t leaderless_ns = 0;

    kv_request_all_keys(&req.key, &req.range_end);
    api_call_send(
        call, &(Etcdserverpb__WatchRequest){
                  .request_union_case =
                      ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST,
                  .create_request = &req});
    response = await_response(call, &leaderless_ns);
    if (response == NULL || response->canceled)
        return;
    SIM_RULE(token != NULL || !before->has_auth || !auth_client_has_enabled(),
             "%u serves the past after its startup: it admits a watch without "
             "a token",
             server->life->slot);
    SIM_RULE(response->header->revision >= before->revision,
             "%u serves the past after its startup: a new watch repeats the "
             "revisions after "
             "%" PRId64 " up to %" PRId64,
             server->life->slot, response->header->revision, before->revision);
}

static void connect_once(struct api_client *client)
{
    const struct before_startup *before = client->state;

    client->has_stopped = true;
    if (client->server->state != SERVER_SERVING)
        return;
    if (before->has_auth && sim_chance(600))
        watch_at_once(client->server, before, NULL);
    else if (sim_chance(500))
        watch_at_once(client->server, before, login_app.token);
    else
        read_at_once(client->server, before);
}

void restart_client_prepare(const struct life *life)
{
    latest[life->slot] = (struct before_startup){changelog_revision(),
                                                 auth_client_has_enabled()};
}

void restart_client_start(struct server *server)
{
    const struct before_startup *before = &latest[server->life->slot];
    struct api_client *client;

    if (api_phase >= API_QUIET || before->revision <= 1)
        return;
    client = api_client_start(&login_app, connect_once);
    client->server = server;
    client->state = mem_alloc(sizeof(*before));
    memcpy(client->state, before, sizeof(*before));
}
