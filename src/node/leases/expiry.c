/* Expires leases. The leader proposes to revoke each lease whose TTL has
 * elapsed, and its keys are deleted when that entry is applied. */
#include "internal.h"

#include "raft_internal.pb-c.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include <stdlib.h>

/* Revocations are proposed in batches, each after the previous one is applied,
 * so a client's write waits for one batch at most. If commits are slow, the
 * batches grow to sustain REVOKES_PER_MS. The maximum is below the apply
 * backlog at which writes are refused. */
#define REVOKE_BATCH_MIN 256
#define REVOKE_BATCH_MAX 4096
#define REVOKES_PER_MS 25
/* A late tick or a pending renewal counts as a stall (horizon.h) after this
 * many heartbeat intervals. */
#define STALL_HEARTBEATS 3
#define CHECKPOINTS_EVERY_NS (500 * NS_PER_MS)
/* These limit the checkpoints in one request, and the requests in one check
 * (source: etcd). */
#define CHECKPOINTS_MAX 1000
#define CHECKPOINT_REQUESTS 500

void leases_open(struct leases *leases)
{
    list_init(&leases->asked);
    list_init(&leases->waiting);
    list_init(&leases->confirming);
    list_init(&leases->clearings);
    leases->expired =
        metric_counter("etcd_debugging_server_lease_expired_total",
                       "The total number of expired leases.", NULL, 0);
}

struct revocation {
    struct internal_request own;
    struct leases *leases;
};

static void revoke_expired(struct leases *leases);

static void on_revoked(struct node_request *request)
{
    struct revocation *revocation =
        container_of(request, struct revocation, own.request);
    struct leases *leases = revocation->leases;
    bool is_current = request->only_term == leases->revoking_term;
    int err = request->err;

    auditor_record_expiry(leases->auditor, request);
    (void)internal_request_done(request);
    free(revocation);
    if (!is_current)
        return;
    if (err < 0 && err != ERR_LEASE_NOT_FOUND)
        leases->revoke_err = err;
    if (--leases->revoking > 0)
        return;
    leases->batch_ns = clock_mono_ns() - leases->revoking_ns;
    if (leases->revoke_err == 0)
        revoke_expired(leases);
    else if (leases->revoke_err != ERR_STOPPED &&
             leases->revoke_err != ERR_NOT_LEADER)
        log_warn("failed to revoke expired leases; the leader will retry",
                 LOG_STR("error", err_text(leases->revoke_err)));
}

/* A revocation is bound to this term, because another leader may have renewed the lease. */
static void revoke_lease(struct leases *leases, int64_t id)
{
    Etcdserverpb__LeaseRevokeRequest req =
        ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    struct revocation *revocation = mem_zalloc(sizeof(*revocation));

    req.id = id;
    revocation->leases = leases;
    revocation->own.only_term = leases->revoking_term;
    engine_authorize(leases->engine, &revocation->own);
    metric_inc(leases->expired);
    engine_propose_awaited(leases->engine, &revocation->own,
                           REQUEST_LEASE_REVOKE, &req.base, on_revoked);
}

static size_t revoke_batch_size(const struct leases *leases)
{
    uint64_t n = leases->batch_ns / NS_PER_MS * REVOKES_PER_MS;

    if (n < REVOKE_BATCH_MIN)
        return REVOKE_BATCH_MIN;
    return n < REVOKE_BATCH_MAX ? (size_t)n : REVOKE_BATCH_MAX;
}

/* The lessor reports a lease again if its revocation was lost. */
static void revoke_expired(struct leases *leases)
{
    int64_t ids[REVOKE_BATCH_MAX];

    if (leases->revoking > 0 &&
        leases->revoking_term == engine_term(leases->engine))
        return;
    leases->revoking =
        lessor_expired(leases->domain->lessor, ids, revoke_batch_size(leases));
    leases->revoking_ns = clock_mono_ns();
    leases->revoking_term = engine_term(leases->engine);
    leases->revoke_err = 0;
    for (size_t i = 0; i < leases->revoking; i++)
        revoke_lease(leases, ids[i]);
}

/* Proposes one request of due checkpoints. Returns true if more may be due. */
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
                                &req.base, engine_term(leases->engine));
    return n == CHECKPOINTS_MAX;
}

/* Returns since when a client may have been unable to renew, or `now_ns`. That
 * is the arrival of the oldest pending renewal or, if earlier, the first tick
 * at which the current large entry was half applied. The entry counts because a
 * client may renew only after its write, which waits for that entry. A queue of
 * small entries does not count, because it may never end. */
static uint64_t pending_since(struct leases *leases, uint64_t now_ns)
{
    const struct engine *engine = leases->engine;
    const struct list *oldest = list_first(&leases->confirming);
    uint64_t index =
        engine_is_mid_entry(engine) ? engine_applied(engine) + 1 : 0;
    uint64_t arrived_ns =
        oldest != NULL
            ? container_of(oldest, struct node_renewal, link)->arrived_ns
            : now_ns;

    if (index == 0 || index != leases->applying_index)
        leases->applying_ns = now_ns;
    leases->applying_index = index;
    return arrived_ns < leases->applying_ns ? arrived_ns : leases->applying_ns;
}

static void log_hold(struct leases *leases, bool is_held)
{
    if (is_held == leases->was_held)
        return;
    leases->was_held = is_held;
    if (is_held)
        log_warn("delaying the expiry of leases, because clients wait to "
                 "connect to a member",
                 LOG_U64("max-delay-seconds", HORIZON_HOLD_MAX_NS / NS_PER_S));
    else if (leases->horizon.held_ns != 0)
        log_warn("stopped delaying the expiry of leases, although clients "
                 "still wait to connect",
                 LOG_U64("after-seconds", HORIZON_STORM_MAX_NS / NS_PER_S),
                 LOG_STR("remedy", "remove the cause that a member logs with "
                                   "\"new clients wait to connect\""));
    else
        log_info("leases expire on time again");
}

static uint64_t advance_horizon(struct leases *leases, uint64_t now_ns)
{
    uint64_t late_ns =
        STALL_HEARTBEATS * engine_heartbeat_ms(leases->engine) * NS_PER_MS;
    uint64_t served_ns = horizon_tick(&leases->horizon, now_ns,
                                      pending_since(leases, now_ns), late_ns);
    uint64_t held_ns = horizon_hold(&leases->horizon, now_ns,
                                    engine_clients_waited_ns(leases->engine));

    log_hold(leases, held_ns < now_ns);
    return held_ns < served_ns ? held_ns : served_ns;
}

void leases_check_expiry(struct leases *leases, uint64_t now_ns)
{
    lessor_expire_until(leases->domain->lessor,
                        advance_horizon(leases, now_ns));
    revoke_expired(leases);
    leases_check_countdowns(leases, now_ns);
    if (now_ns - leases->last_checkpoint_ns < CHECKPOINTS_EVERY_NS)
        return;
    leases->last_checkpoint_ns = now_ns;
    for (int i = 0; i < CHECKPOINT_REQUESTS; i++)
        if (!write_checkpoints(leases, now_ns))
            break;
}
