/* Takes leases through the Lease service, one after the other. A lease must exist for
 * as long as it was promised, list its key, and take its keys along when it is revoked. */
#include "workloads.h"

#include "changelog.h"
#include "kv_request.h"

#define TTL_S 3

struct lease {
    int64_t id;
    ProtobufCBinaryData key;
    uint64_t promised_ns; /* it must not end before this time */
};

int64_t lease_client_grant(struct api_client *client, int64_t ttl_s)
{
    const Etcdserverpb__LeaseGrantResponse *response =
        api_client_call(client, "Lease/LeaseGrant",
                        &(Etcdserverpb__LeaseGrantRequest){.ttl = ttl_s});

    return response != NULL ? response->id : 0;
}

static void check_exists(const struct lease *lease, const struct api_call *call,
                         bool exists)
{
    SIM_RULE(exists || sim.now_ns >= lease->promised_ns,
             "%s at %u does not know lease %" PRIx64 ", which has %" PRIu64
             " ms left",
             call->path, call->server->life->slot, lease->id,
             (lease->promised_ns - sim.now_ns) / SIM_MS);
}

static void keep_alive(struct api_client *client, struct lease *lease)
{
    struct api_call *call = api_client_open(client, "Lease/LeaseKeepAlive");

    for (uint64_t n = sim_between(1, 3); n > 0; n--) {
        uint64_t sent_ns = sim.now_ns;
        const Etcdserverpb__LeaseKeepAliveResponse *response;

        api_call_send(call,
                      &(Etcdserverpb__LeaseKeepAliveRequest){.id = lease->id});
        response = api_client_receive(client);
        if (response == NULL)
            break;
        check_exists(lease, call,
                     response->id == lease->id && response->ttl > 0);
        if (response->ttl > 0)
            lease->promised_ns = sent_ns + (uint64_t)response->ttl * SIM_S;
        api_client_think(SIM_S / 3);
    }
    api_call_cancel(call);
}

static void query_time_to_live(struct api_client *client,
                               const struct lease *lease)
{
    const Etcdserverpb__LeaseTimeToLiveResponse *response = api_client_call(
        client, "Lease/LeaseTimeToLive",
        &(Etcdserverpb__LeaseTimeToLiveRequest){.id = lease->id, .keys = true});
    bool has_key = false;

    if (response == NULL)
        return;
    for (size_t i = 0; i < response->n_keys; i++)
        has_key |= message_compare(response->keys[i], lease->key) == 0;
    check_exists(lease, client->call, has_key);
}

static void revoke_lease(struct api_client *client, const struct lease *lease)
{
    const Etcdserverpb__LeaseRevokeResponse *response =
        api_client_call(client, "Lease/LeaseRevoke",
                        &(Etcdserverpb__LeaseRevokeRequest){.id = lease->id});
    struct keyspace keys;

    check_exists(lease, client->call, client->call->err != ERR_LEASE_NOT_FOUND);
    if (response == NULL)
        return;
    keys = changelog_at(response->header->revision)->keys;
    for (size_t i = 0; i < keys.n; i++)
        SIM_RULE(keys.kvs[i]->lease != lease->id,
                 "a key outlives the revocation of lease %" PRIx64, lease->id);
}

static void lease_step(struct api_client *client)
{
    struct lease lease;

    api_client_think(SIM_S / 4);
    lease.promised_ns = sim.now_ns + TTL_S * SIM_S;
    lease.id = lease_client_grant(client, TTL_S);
    lease.key = message_text("lease/%" PRIx64, lease.id);
    if (lease.id == 0 ||
        api_client_call(client, "KV/Put",
                        &(Etcdserverpb__PutRequest){.key = lease.key,
                                                    .lease = lease.id}) == NULL)
        return;
    kv_settings.lease = lease.id;
    keep_alive(client, &lease);
    query_time_to_live(client, &lease);
    /* As in etcd, the list may be stale, so it is not checked. */
    (void)api_client_call(client, "Lease/LeaseLeases",
                          &(Etcdserverpb__LeaseLeasesRequest){0});
    kv_settings.lease = 0;
    if (sim_chance(600))
        revoke_lease(client, &lease);
}

void lease_client_start(void)
{
    (void)api_client_start(&login_app, lease_step);
}
