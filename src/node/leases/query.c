/* Looks up a lease's remaining TTL and its keys. */
#include "node/leases.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/codec.h"
#include "lease.pb-c.h"

/* The leader's response may list every key of the lease (source: etcd). */
#define INFO_RESPONSE_MAX ((size_t)100 << 20)

static int ask_lessor_info(const struct leases *leases,
                           struct node_lease_query *query)
{
    struct lease_info info;
    int err;

    if (!lessor_is_primary(leases->domain->lessor))
        return ERR_LEADER_CHANGED;
    err =
        lessor_info(leases->domain->lessor, query->id, clock_mono_ns(), &info);
    if (err < 0)
        return err;
    query->ttl_s = info.remaining_ns / (int64_t)NS_PER_S;
    query->granted_s = info.granted_s;
    query->key_count = 0;
    return query->keys
               ? lessor_keys(leases->domain->lessor, query->id, query->arena,
                             &query->key_list, &query->key_count)
               : 0;
}

static void finish_query(struct node_lease_query *query, int err)
{
    query->err = err;
    query->done(query);
}

static void query_again(struct node_barrier *barrier)
{
    struct node_lease_query *query =
        container_of(barrier, struct node_lease_query, barrier);

    if (barrier->err < 0 && barrier->err != ERR_TIMEOUT)
        finish_query(query, barrier->err);
    else
        leases_query_here(query->leases, query);
}

/* Repeats the query after the half-applied entry, which may have detached some
 * of the lease's keys. */
static void await_entry(struct node_lease_query *query)
{
    struct engine *engine = query->leases->engine;

    query->barrier.done = query_again;
    engine_await_index(engine, &query->barrier, engine_applied(engine) + 1);
}

static void query_confirmed(struct node_barrier *barrier)
{
    struct node_lease_query *query =
        container_of(barrier, struct node_lease_query, barrier);

    if (barrier->err == ERR_TIMEOUT)
        finish_query(query, ERR_TIMEOUT_APPLIED);
    else if (barrier->err < 0)
        finish_query(query, barrier->err);
    else if (query->keys && engine_is_mid_entry(query->leases->engine))
        await_entry(query);
    else
        finish_query(query, ask_lessor_info(query->leases, query));
}

/* The barrier is needed for the same reason as in renew.c: another member may
 * already be the leader. */
void leases_query_here(struct leases *leases, struct node_lease_query *query)
{
    query->leases = leases;
    query->barrier.done = query_confirmed;
    engine_barrier(leases->engine, &query->barrier);
}

static struct node_lease_query *end_query(struct forward *forward)
{
    struct node_lease_query *query = forward->arg;

    query->forward = NULL;
    forward_free(forward);
    return query;
}

static bool query_local(struct forward *forward)
{
    struct node_lease_query *query = forward->arg;

    if (!lessor_is_primary(query->leases->domain->lessor))
        return false;
    leases_query_here(query->leases, end_query(forward));
    return true;
}

static int read_lease_info(struct node_lease_query *query, struct bytes body)
{
    const Leasepb__LeaseInternalResponse *response = (const void *)codec_unpack(
        &leasepb__lease_internal_response__descriptor, query->arena, body);
    const Etcdserverpb__LeaseTimeToLiveResponse *info =
        response != NULL ? response->leasetimetoliveresponse : NULL;

    if (info == NULL || info->id != query->id)
        return ERR_MALFORMED;
    query->ttl_s = info->ttl;
    query->granted_s = info->grantedttl;
    query->key_count = info->n_keys;
    query->key_list =
        arena_alloc(query->arena, (info->n_keys + 1) * sizeof(struct bytes));
    for (size_t i = 0; i < info->n_keys; i++)
        query->key_list[i] = bytes_of(
            arena_dup(query->arena, info->keys[i].data, info->keys[i].len),
            info->keys[i].len);
    return 0;
}

static bool query_responded(struct forward *forward, unsigned status,
                            struct bytes body)
{
    struct node_lease_query *query = forward->arg;

    if (status == 404)
        finish_query(end_query(forward), ERR_LEASE_NOT_FOUND);
    else if (status == 200 && read_lease_info(query, body) == 0)
        finish_query(end_query(forward), 0);
    else
        return false;
    return true;
}

static void query_failed(struct forward *forward, int err)
{
    finish_query(end_query(forward), err);
}

static void forward_query(struct node_lease_query *query)
{
    struct forward *forward = forward_new(&query->leases->members->remote,
                                          "POST", "/leases/internal");
    Leasepb__LeaseInternalRequest request =
        LEASEPB__LEASE_INTERNAL_REQUEST__INIT;
    Etcdserverpb__LeaseTimeToLiveRequest inner =
        ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;

    inner.id = query->id;
    inner.keys = query->keys;
    request.leasetimetoliverequest = &inner;
    codec_pack(&forward->body, &request.base);
    forward->content_type = "application/protobuf";
    forward->response_max = INFO_RESPONSE_MAX;
    forward->arg = query;
    forward->local = query_local;
    forward->responded = query_responded;
    forward->failed = query_failed;
    query->forward = forward;
    forward_start(forward);
}

void leases_query(struct leases *leases, struct node_lease_query *query)
{
    query->leases = leases;
    query->forward = NULL;
    if (engine_is_leader(leases->engine) &&
        lessor_is_primary(leases->domain->lessor))
        leases_query_here(leases, query);
    else
        forward_query(query);
}
