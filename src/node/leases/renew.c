/* Handles keep-alives: the leader's lessor restarts the lease's TTL.
 *
 *   leases_renew --leads--> barrier --> the lessor, for each lease --> done
 *        |                  ^     |       |  ^
 *        |                  |     |       |  '-- its checkpoint is cleared, or it
 *        |                  |     |       |      had expired and is revoked: time
 *        |                  '-----|-------'      has passed for those behind it
 *        |   (leads now)          '-- leads no more --.
 *        '-- follows ---------------------------------'--> forward_renewals.c
 *
 * The barrier, as another member may lead already, and may have granted or ended
 * the lease: its election waits for no time in which this one could be certain.
 * One round of heartbeats serves all that have come meanwhile. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/rare.h"
#include <stdlib.h>

void leases_end_renewal(struct node_renewal *renewal, int err)
{
    renewal->err = err;
    renewal->done(renewal);
}

/* For another member that asks this is the end: two that each take the other
 * for the leader would send it back and forth. */
static void not_primary(struct node_renewal *renewal)
{
    if (renewal->here_only)
        leases_end_renewal(renewal, ERR_NOT_PRIMARY);
    else
        leases_pass_on(renewal);
}

/* ---- one that takes its time ---- */

/* What the next one is answered has to be true now. */
static void renewed_late(struct node_renewal *renewal, int64_t ttl_s)
{
    renewal->kept[renewal->renewed++].ttl_s = ttl_s;
    if (renewal->renewed < renewal->n)
        leases_renew_here(renewal);
    else
        leases_end_renewal(renewal, 0);
}

static void lease_ended(void *arg, int err)
{
    struct node_renewal *renewal = arg;

    renewal->with_lessor = false;
    if (err == ERR_NOT_LEADER)
        not_primary(renewal);
    else
        renewed_late(renewal, 0);
}

static void ask_lessor(struct node_renewal *renewal)
{
    struct lessor *lessor = renewal->leases->domain->lessor;
    int64_t id = renewal->kept[renewal->renewed].id;
    int64_t ttl_s = 0;
    int err = lessor_renew(lessor, id, clock_mono_ns(), &ttl_s);

    if (err == ERR_AGAIN) {
        MARK_RARE("leases: renewal waits for a revocation");
        renewal->with_lessor = true;
        lessor_await_end(lessor, id, lease_ended, renewal);
    } else if (err == ERR_NOT_LEADER) {
        not_primary(renewal);
    } else {
        renewed_late(renewal, ttl_s);
    }
}

struct clearing {
    struct internal_request own;
    struct node_renewal *renewal;
};

static void cleared(struct node_request *request)
{
    struct clearing *c =
        container_of(internal_request_done(request), struct clearing, own);
    struct node_renewal *renewal = c->renewal;
    int err = request->err;

    free(c);
    renewal->held = false;
    if (renewal->canceled)
        leases_end_renewal(renewal, ERR_CANCELED);
    else if (err < 0 && lessor_is_primary(renewal->leases->domain->lessor))
        /* It may be there still, for the next leader to begin with. */
        leases_end_renewal(renewal, err);
    else
        ask_lessor(renewal);
}

/* A checkpoint says less than the whole TTL: gone before the client is told of
 * that, so that another leader doesn't begin with it. */
static void clear_checkpoint(struct node_renewal *renewal)
{
    Etcdserverpb__LeaseCheckpointRequest req =
        ETCDSERVERPB__LEASE_CHECKPOINT_REQUEST__INIT;
    Etcdserverpb__LeaseCheckpoint checkpoint =
        ETCDSERVERPB__LEASE_CHECKPOINT__INIT;
    Etcdserverpb__LeaseCheckpoint *list[] = {&checkpoint};
    struct clearing *c = mem_zalloc(sizeof(*c));

    c->renewal = renewal;
    checkpoint.id = renewal->kept[renewal->renewed].id;
    req.n_checkpoints = 1;
    req.checkpoints = list;
    renewal->held = true;
    engine_propose_awaited(renewal->leases->engine, &c->own,
                           REQUEST_LEASE_CHECKPOINT, &req.base, cleared);
}

/* ---- all of them ---- */

/* By the primary. ERR_AGAIN: that takes time. */
static int renew_at_once(const struct leases *leases, struct node_kept *kept,
                         uint64_t now_ns)
{
    struct lessor *lessor = leases->domain->lessor;
    int err = lessor_is_checkpointed(lessor, kept->id)
                  ? ERR_AGAIN
                  : lessor_renew(lessor, kept->id, now_ns, &kept->ttl_s);

    if (err != ERR_LEASE_NOT_FOUND)
        return err;
    kept->ttl_s = 0;
    return 0;
}

static void renew_all(struct node_renewal *renewal)
{
    const struct leases *leases = renewal->leases;
    uint64_t now_ns = clock_mono_ns();

    for (; renewal->renewed < renewal->n; renewal->renewed++) {
        struct node_kept *kept = &renewal->kept[renewal->renewed];
        int err = renew_at_once(leases, kept, now_ns);

        if (err == ERR_AGAIN && !renewal->at_once) {
            if (lessor_is_checkpointed(leases->domain->lessor, kept->id))
                clear_checkpoint(renewal);
            else
                ask_lessor(renewal);
            return;
        }
        if (err == ERR_AGAIN)
            kept->ttl_s = NODE_KEPT_LATER;
    }
    leases_end_renewal(renewal, 0);
}

static void extend_leases(const struct node_renewal *renewal, uint64_t now_ns)
{
    for (size_t i = renewal->renewed; i < renewal->n; i++)
        lessor_extend(renewal->leases->domain->lessor, renewal->kept[i].id,
                      now_ns);
}

static void leadership_confirmed(struct node_barrier *barrier)
{
    struct node_renewal *renewal =
        container_of(barrier, struct node_renewal, barrier);

    list_remove(&renewal->link);
    renewal->held = false;
    if (renewal->canceled) {
        leases_end_renewal(renewal, ERR_CANCELED);
    } else if (barrier->err == ERR_TIMEOUT) {
        /* The client needs time to try again. */
        extend_leases(renewal, clock_mono_ns());
        leases_end_renewal(renewal, ERR_TIMEOUT_APPLIED);
    } else if (barrier->err < 0) {
        leases_end_renewal(renewal, barrier->err);
    } else if (!lessor_is_primary(renewal->leases->domain->lessor)) {
        /* The barrier asked the next leader when this one no longer was. */
        MARK_RARE("leases: leadership is lost during a renewal");
        not_primary(renewal);
    } else {
        renew_all(renewal);
    }
}

void leases_renew_here(struct node_renewal *renewal)
{
    renewal->arrived_ns = clock_mono_ns();
    /* Only the response needs the barrier: a longer lease is always safe. */
    extend_leases(renewal, renewal->arrived_ns);
    list_add(&renewal->leases->confirming, &renewal->link);
    renewal->held = true;
    renewal->barrier.done = leadership_confirmed;
    engine_barrier(renewal->leases->engine, &renewal->barrier);
}

void leases_renew(struct leases *leases, struct node_renewal *renewal)
{
    renewal->leases = leases;
    renewal->renewed = 0;
    renewal->forward = NULL;
    renewal->queued = false;
    renewal->with_lessor = false;
    renewal->held = false;
    renewal->canceled = false;
    if (leases->engine->role != RAFT_LEADER ||
        !lessor_is_primary(leases->domain->lessor))
        not_primary(renewal);
    else
        leases_renew_here(renewal);
}

bool leases_renew_cancel(struct leases *leases, struct node_renewal *renewal)
{
    /* The barrier or the request has the renewal's memory: it is given back
     * when that ends. */
    if (renewal->held) {
        renewal->canceled = true;
        return false;
    }
    if (renewal->with_lessor)
        lessor_await_cancel(leases->domain->lessor,
                            renewal->kept[renewal->renewed].id, renewal);
    leases_call_back(renewal);
    return true;
}
