/* Clears the checkpoints and binding countdowns (chorad/lease.h) of a renewal's
 * leases, with one Raft entry. The next leader would otherwise give a lease
 * less time than the renewal promises. */
#include "internal.h"

#include "raft_internal.pb-c.h"
#include <stdlib.h>

struct clearing {
    struct internal_request own;
    struct node_renewal *renewal; /* NULL once the renewal has continued */
    struct list link; /* in leases.clearings, while it has a renewal */
};

static void release_renewal(struct clearing *clearing, int err)
{
    struct node_renewal *renewal = clearing->renewal;

    list_remove(&clearing->link);
    clearing->renewal = NULL;
    leases_continue_renewal(renewal, err);
}

static void on_cleared(struct node_request *request)
{
    struct clearing *clearing =
        container_of(internal_request_done(request), struct clearing, own);

    if (clearing->renewal != NULL)
        release_renewal(clearing, request->err);
    free(clearing);
}

static void propose_clearing(struct node_renewal *renewal)
{
    Etcdserverpb__LeaseCheckpointRequest req =
        ETCDSERVERPB__LEASE_CHECKPOINT_REQUEST__INIT;
    struct leases *leases = renewal->leases;
    struct clearing *clearing = mem_zalloc(sizeof(*clearing));
    struct arena arena = {0};

    req.checkpoints = arena_alloc(&arena, renewal->n * sizeof(void *));
    req.countdown_ids = arena_alloc(&arena, renewal->n * sizeof(int64_t));
    req.countdown_applied = engine_applied(leases->engine);
    for (size_t i = renewal->renewed; i < renewal->n; i++) {
        int64_t id = renewal->kept[i].id;
        Etcdserverpb__LeaseCheckpoint checkpoint =
            ETCDSERVERPB__LEASE_CHECKPOINT__INIT;

        checkpoint.id = id;
        if (lessor_is_checkpointed(leases->domain->lessor, id))
            req.checkpoints[req.n_checkpoints++] =
                arena_dup(&arena, &checkpoint, sizeof(checkpoint));
        if (lessor_has_countdown(leases->domain->lessor, id))
            req.countdown_ids[req.n_countdown_ids++] = id;
    }
    clearing->renewal = renewal;
    clearing->own.only_term = engine_term(leases->engine);
    list_add(&leases->clearings, &clearing->link);
    engine_propose_awaited(leases->engine, &clearing->own,
                           REQUEST_LEASE_CHECKPOINT, &req.base, on_cleared);
    arena_close(&arena);
}

bool leases_need_clearing(const struct leases *leases, int64_t id)
{
    return lessor_is_checkpointed(leases->domain->lessor, id) ||
           lessor_has_countdown(leases->domain->lessor, id);
}

bool leases_start_clearing(struct node_renewal *renewal)
{
    for (size_t i = renewal->renewed; i < renewal->n; i++)
        if (leases_need_clearing(renewal->leases, renewal->kept[i].id)) {
            propose_clearing(renewal);
            return true;
        }
    return false;
}

void leases_abandon_clearings(struct leases *leases)
{
    while (!list_is_empty(&leases->clearings)) {
        release_renewal(
            container_of(list_first(&leases->clearings), struct clearing, link),
            ERR_NOT_LEADER);
    }
}
