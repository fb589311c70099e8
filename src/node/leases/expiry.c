/* Expires leases. The leader proposes to revoke each lease whose TTL has
 * elapsed, and its keys are deleted when that entry is applied. */
#include "node/leases.h"

#include "raft_internal.pb-c.h"

#include "chorad/base/units.h"

/* 1000 revokes a second, as etcd's lessor has them. It looks twice a second, and
 * proposes 500; here each tick has its share, as the loop applies at once what
 * was proposed at once. */
#define EXPIRY_EACH_NS NS_PER_MS
#define EXPIRY_MAX 500
#define CHECKPOINTS_EVERY_NS (500 * NS_PER_MS)
/* Checkpoints in one request, and requests at a time (source: etcd). */
#define CHECKPOINTS_MAX 1000
#define CHECKPOINT_REQUESTS 500

void leases_open(struct leases *leases)
{
    list_init(&leases->asked);
    list_init(&leases->waiting);
    leases->expired =
        metric_counter("etcd_debugging_server_lease_expired_total",
                       "The total number of expired leases.", NULL, 0);
}

/* Never through another leader's log, who may have renewed them. */
static void revoke_lease(struct leases *leases, int64_t id)
{
    Etcdserverpb__LeaseRevokeRequest req =
        ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;

    req.id = id;
    metric_inc(leases->expired);
    engine_propose_internal(leases->engine, REQUEST_LEASE_REVOKE, &req.base,
                            leases->engine->term);
}

/* True: there may be more. */
static bool write_checkpoints(struct leases *leases, uint64_t now_ns)
{
    struct lease_checkpoint due[CHECKPOINTS_MAX];
    Etcdserverpb__LeaseCheckpoint list[CHECKPOINTS_MAX];
    Etcdserverpb__LeaseCheckpoint *pointers[CHECKPOINTS_MAX];
    Etcdserverpb__LeaseCheckpointRequest req =
        ETCDSERVERPB__LEASE_CHECKPOINT_REQUEST__INIT;
    size_t n = lessor_checkpoints(leases->domain->lessor, now_ns, due,
                                  CHECKPOINTS_MAX);

    for (size_t i = 0; i < n; i++) {
        etcdserverpb__lease_checkpoint__init(&list[i]);
        list[i].id = due[i].id;
        list[i].remaining_ttl = due[i].remaining_s;
        pointers[i] = &list[i];
    }
    req.n_checkpoints = n;
    req.checkpoints = pointers;
    if (n > 0)
        engine_propose_internal(leases->engine, REQUEST_LEASE_CHECKPOINT,
                                &req.base, leases->engine->term);
    return n == CHECKPOINTS_MAX;
}

/* A renewal waits until everything committed before it is applied. While a large
 * entry takes longer than a tick, clients cannot renew, so the time does not count.
 * Other lag must count: with a slow WAL it never ends, and no lease would expire. */
static void postpone_while_lagging(struct leases *leases, uint64_t now_ns)
{
    const struct engine *engine = leases->engine;

    if (engine->applying && engine->applied < leases->last_commit)
        lessor_postpone(leases->domain->lessor, now_ns,
                        now_ns - leases->last_expiry_ns);
    leases->last_commit = atomic_load(&engine->status.commit);
}

void leases_check_expiry(struct leases *leases, uint64_t now_ns)
{
    int64_t ids[EXPIRY_MAX];
    uint64_t due = (now_ns - leases->last_expiry_ns) / EXPIRY_EACH_NS;
    size_t n;

    postpone_while_lagging(leases, now_ns);
    n = lessor_expired(leases->domain->lessor, now_ns, ids,
                       due < EXPIRY_MAX ? (size_t)due : EXPIRY_MAX);
    /* The lessor names a lease again whose revocation got lost. */
    leases->last_expiry_ns = now_ns;
    for (size_t i = 0; i < n; i++)
        revoke_lease(leases, ids[i]);
    if (now_ns - leases->last_checkpoint_ns < CHECKPOINTS_EVERY_NS)
        return;
    leases->last_checkpoint_ns = now_ns;
    /* A bound, as ten thousands of leases may be due together after a start. */
    for (int i = 0; i < CHECKPOINT_REQUESTS; i++)
        if (!write_checkpoints(leases, now_ns))
            break;
}
