/* Checks which leases of a batch still exist, with one concurrent call for each lease. */
#include "internal.h"

#include "rpc_lease.pb-c.h"

#include <inttypes.h>
#include <stdlib.h>

struct checked_lease {
    int64_t id;
    bool exists;
};

struct lease_check {
    struct checked_lease *leases; /* distinct, and sorted by ID */
    size_t count;
    size_t checked;
    Etcdserverpb__LeaseTimeToLiveRequest request;
    struct arena arena; /* holds one response */
};

static int compare_checked_leases(const void *a, const void *b)
{
    int64_t x = ((const struct checked_lease *)a)->id;
    int64_t y = ((const struct checked_lease *)b)->id;

    return (x > y) - (x < y);
}

static void collect_leases(struct lease_check *check,
                           const struct undo_change *changes, size_t count)
{
    struct checked_lease *leases = mem_zalloc((count + 1) * sizeof(*leases));
    size_t n = 0;

    for (size_t i = 0; i < count; i++)
        if (changes[i].kv.lease != 0)
            leases[n++].id = changes[i].kv.lease;
    qsort(leases, n, sizeof(*leases), compare_checked_leases);
    for (size_t i = 0; i < n; i++)
        if (check->count == 0 || leases[i].id != leases[check->count - 1].id)
            leases[check->count++] = leases[i];
    check->leases = leases;
}

static const ProtobufCMessage *request_lease_ttl(void *arg, size_t index)
{
    struct lease_check *check = arg;

    check->request.id = check->leases[index].id;
    return &check->request.base;
}

static int take_lease_ttl(void *arg, size_t index, ProtobufCMessage *response,
                          struct errmsg *msg)
{
    struct lease_check *check = arg;

    (void)msg;
    check->leases[index].exists =
        ((Etcdserverpb__LeaseTimeToLiveResponse *)response)->ttl >= 0;
    check->checked++;
    arena_reset(&check->arena);
    return 0;
}

static int request_leases(const struct undo_cluster *cluster,
                          struct lease_check *check, struct errmsg *msg)
{
    const struct client_batch batch = {
        .call = {.method = "/etcdserverpb.Lease/LeaseTimeToLive",
                 .response_type =
                     &etcdserverpb__lease_time_to_live_response__descriptor,
                 .timeout_ns = cluster->timeout_ns,
                 .arena = &check->arena},
        .count = check->count,
        .request = request_lease_ttl,
        .take = take_lease_ttl,
        .arg = check};
    int err = client_call_batch(cluster->client, &batch, msg);

    if (err < 0)
        return err_wrap(msg, err, "cannot check lease %" PRIx64,
                        (uint64_t)check->leases[check->checked].id);
    return 0;
}

int undo_check_leases(const struct undo_cluster *cluster,
                      struct undo_change *changes, size_t count,
                      struct errmsg *msg)
{
    struct lease_check check = {
        .request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT};
    int err;

    collect_leases(&check, changes, count);
    err = request_leases(cluster, &check, msg);
    for (size_t i = 0; i < count && err == 0; i++) {
        const struct checked_lease wanted = {.id = changes[i].kv.lease};
        const struct checked_lease *lease =
            bsearch(&wanted, check.leases, check.count, sizeof(wanted),
                    compare_checked_leases);

        if (lease != NULL && !lease->exists)
            changes[i].action = UNDO_LEASE_GONE;
    }
    arena_close(&check.arena);
    free(check.leases);
    return err;
}
