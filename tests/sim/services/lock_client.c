/* Competes for one name through the Lock and Election services, and checks mutual
 * exclusion. The owner of the name is the oldest key below it, and stays the owner until
 * that key is deleted. So two clients never hold the name together if each one's key has
 * become the oldest before its call returns. */
#include "workloads.h"

#include "changelog.h"
#include "election.pb-c.h"
#include "lock.pb-c.h"

#define NAME "lock"
#define TTL_S 2
#define HOLD_NS (300 * SIM_MS)

static const Mvccpb__KeyValue *owner_at(int64_t rev)
{
    struct keyspace keys = changelog_at(rev)->keys;
    ProtobufCBinaryData first = message_text(NAME "/");
    ProtobufCBinaryData end = message_text(NAME "0");
    const Mvccpb__KeyValue *owner = NULL;

    for (size_t i = 0; i < keys.n; i++)
        if (message_in_range(keys.kvs[i]->key, first, end) &&
            (owner == NULL ||
             keys.kvs[i]->create_revision < owner->create_revision))
            owner = keys.kvs[i];
    return owner;
}

/* Checks that the key was the owner at some time during the call. */
static void check_owner(const struct api_call *call, ProtobufCBinaryData key)
{
    for (int64_t rev = call->member_rev; rev >= call->first_rev; rev--) {
        const Mvccpb__KeyValue *owner = owner_at(rev);

        if (owner != NULL && message_compare(owner->key, key) == 0)
            return;
    }
    sim_fail(
        "%s at %u names %.*s, which was not the owner from revision %" PRId64
        " to %" PRId64,
        call->path, call->server->life->slot, (int)key.len, (char *)key.data,
        call->first_rev, call->member_rev);
}

static void lock(struct api_client *client, int64_t lease)
{
    const V3lockpb__LockResponse *response = api_client_call(
        client, "Lock/Lock",
        &(V3lockpb__LockRequest){.name = message_text(NAME), .lease = lease});

    if (response == NULL)
        return;
    check_owner(client->call, response->key);
    api_client_think(HOLD_NS);
    if (sim_chance(900))
        (void)api_client_call(client, "Lock/Unlock",
                              &(V3lockpb__UnlockRequest){.key = response->key});
}

static void campaign(struct api_client *client, int64_t lease)
{
    const V3electionpb__CampaignResponse *response = api_client_call(
        client, "Election/Campaign",
        &(V3electionpb__CampaignRequest){.name = message_text(NAME),
                                         .lease = lease,
                                         .value = message_text("elected")});

    if (response == NULL)
        return;
    check_owner(client->call, response->leader->key);
    api_client_think(HOLD_NS);
    if (api_client_call(client, "Election/Proclaim",
                        &(V3electionpb__ProclaimRequest){
                            .leader = response->leader,
                            .value = message_text("proclaimed")}) != NULL)
        check_owner(client->call, response->leader->key);
    if (sim_chance(900))
        (void)api_client_call(
            client, "Election/Resign",
            &(V3electionpb__ResignRequest){.leader = response->leader});
}

/* A second attempt with the same lease may find the key of the first. */
static void compete_step(struct api_client *client)
{
    int64_t lease;

    api_client_think(SIM_S);
    lease = lease_client_grant(client, TTL_S);
    for (uint64_t n = sim_between(1, 2); n > 0 && lease != 0; n--) {
        if (sim_chance(500))
            lock(client, lease);
        else
            campaign(client, lease);
    }
}

static void observe_step(struct api_client *client)
{
    V3electionpb__LeaderRequest req = {.name = message_text(NAME)};
    const V3electionpb__LeaderResponse *response;
    struct api_call *call;

    api_client_think(SIM_S);
    response = api_client_call(client, "Election/Leader", &req);
    if (response != NULL)
        check_owner(client->call, response->kv->key);
    call = api_client_open(client, "Election/Observe");
    api_call_send(call, &req);
    while ((response = api_call_receive(call, SIM_S)) != NULL)
        check_owner(call, response->kv->key);
    api_call_cancel(call);
}

void lock_clients_start(void)
{
    for (uint64_t n = sim_between(2, 4); n > 0; n--)
        (void)api_client_start(&login_app, compete_step);
    (void)api_client_start(&login_app, observe_step);
}
