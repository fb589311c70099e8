/* Chooses the member and the options for each call, and renews tokens. */
#include "api_client.h"

#include "plants/plant.h"
#include "run.h"

#include <stdio.h>

struct login login_root = {(char *)"root"};
struct login login_app = {(char *)"app"};
enum api_phase api_phase;

static struct api_client *clients;

static void *run_client(void *arg)
{
    struct api_client *client = arg;

    while (!client->has_stopped)
        client->step(client);
    return NULL;
}

struct api_client *api_client_start(struct login *login,
                                    void (*step)(struct api_client *client))
{
    struct api_client *client = mem_alloc(sizeof(*client));
    struct life *process = run_new_process(0);

    *client =
        (struct api_client){.login = login,
                            .is_slow = plant_chance(FOCUS_SLOW_CLIENTS, 400),
                            .step = step,
                            .next = clients};
    clients = client;
    /* A main task is never preempted, so a member cannot end during shard_post. */
    process->main_task = task_start(process, run_client, client);
    return client;
}

void api_client_think(uint64_t mean_ns)
{
    task_sleep(sim_below(2 * mean_ns));
}

static struct server *await_server(struct api_client *client)
{
    if (client->server != NULL && !client->watches)
        return client->server;
    for (;;) {
        struct server *server =
            client->server != NULL ? client->server : server_random();

        if (api_phase >= (client->watches ? API_OVER : API_QUIET)) {
            client->has_stopped = true;
            task_park();
        }
        if (server != NULL)
            return server;
        task_sleep(100 * SIM_MS);
    }
}

struct api_call *api_client_open(struct api_client *client, const char *method)
{
    struct server *server = await_server(client);
    struct api_call_options options = {.token = client->login->token,
                                       .needs_leader = sim_chance(200),
                                       .is_go_client = sim_chance(600)};

    if (api_phase == API_FAULTS && client->is_slow && sim_chance(400))
        options.stall_ns = sim_chance(500) ? 20 * SIM_MS : SIM_S;
    if (api_phase == API_FAULTS && sim_chance(300))
        options.deadline_ns =
            sim_between(1, sim_chance(100) ? 10 * SIM_MS : 3 * SIM_S);
    client->call = api_call_open(server, method, options);
    return client->call;
}

void *api_client_receive(struct api_client *client)
{
    struct api_call *call = client->call;

    for (;;) {
        void *response = api_call_receive(call, SIM_S);

        if (response != NULL || call->ended)
            return response;
        if (server_is_stranded(call->server) ||
            (api_phase == API_FAULTS && sim_chance(400)))
            api_call_cancel(call);
    }
}

static void *call_once(struct api_client *client, const char *method,
                       void *request)
{
    void *response;

    api_call_send(api_client_open(client, method), request);
    response = api_client_receive(client);
    SIM_RULE(api_client_receive(client) == NULL, "%s has two responses",
             method);
    SIM_RULE(response != NULL || client->call->err < 0, "%s has no response",
             method);
    return client->call->err == 0 ? response : NULL;
}

int api_client_log_in(struct api_client *client)
{
    struct login *login = client->login;
    const Etcdserverpb__AuthenticateResponse *response;

    login->needs_token = true;
    response = call_once(client, "Auth/Authenticate",
                         &(Etcdserverpb__AuthenticateRequest){
                             .name = login->user, .password = login->user});
    if (response != NULL) {
        login->token = response->token;
        login->needs_token = false;
    }
    return client->call->err;
}

void *api_client_call(struct api_client *client, const char *method,
                      void *request)
{
    void *response = call_once(client, method, request);
    struct api_call *call = client->call;

    if ((call->err == ERR_USER_EMPTY || call->err == ERR_AUTH_TOKEN ||
         call->err == ERR_AUTH_OLD_REVISION) &&
        call->options.token == client->login->token)
        (void)api_client_log_in(client);
    client->call = call;
    return response;
}

const char *api_client_unsettled(void)
{
    static char text[128];

    for (const struct api_client *c = clients; c != NULL; c = c->next) {
        if (c->has_stopped || (c->watches && api_phase != API_OVER) ||
            c->call == NULL)
            continue;
        (void)snprintf(text, sizeof(text), "a client still waits for %s at %u",
                       c->call->path, c->call->server->life->slot);
        return text;
    }
    return NULL;
}
