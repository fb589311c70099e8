/* Handles keep-alives: the leader's lessor restarts the lease's TTL.
 *
 *   leases_renew --leader--> barrier --> clearing.c --> the lessor --> done
 *        |                   ^     |         |              |
 *        |                   '-----|---------|-- an expired lease is revoked
 *        |                         '---------'-- leadership lost --.
 *        |                                                         v
 *        '-- follower -----------------------------------> forward_renewals.c
 *
 * The barrier is needed because another member may already be the leader, and
 * may have granted or revoked the lease. There is no leader lease that would rule
 * that out. One round of heartbeats serves all pending renewals. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/rare.h"

void leases_end_renewal(struct node_renewal *renewal, int err)
{
    renewal->err = err;
    renewal->done(renewal);
}

/* A renewal from another member is not forwarded again. Two members that each
 * take the other for the leader would pass it back and forth. */
static void not_primary(struct node_renewal *renewal)
{
    if (renewal->here_only)
        leases_end_renewal(renewal, ERR_NOT_PRIMARY);
    else
        leases_pass_on(renewal);
}

static void lease_ended(void *arg, int err)
{
    struct node_renewal *renewal = arg;

    renewal->with_lessor = false;
    if (err == ERR_NOT_LEADER) {
        not_primary(renewal);
        return;
    }
    renewal->kept[renewal->renewed++].ttl_s = 0;
    /* Time has passed, so the remaining leases need a new barrier. */
    if (renewal->renewed < renewal->n)
        leases_renew_here(renewal);
    else
        leases_end_renewal(renewal, 0);
}

static void renew_all(struct node_renewal *renewal)
{
    struct lessor *lessor = renewal->leases->domain->lessor;
    uint64_t now_ns = clock_mono_ns();

    for (; renewal->renewed < renewal->n; renewal->renewed++) {
        struct node_kept *kept = &renewal->kept[renewal->renewed];
        int err =
            renewal->at_once && leases_need_clearing(renewal->leases, kept->id)
                ? ERR_AGAIN
                : lessor_renew(lessor, kept->id, now_ns, &kept->ttl_s);

        if (err == ERR_AGAIN && !renewal->at_once) {
            MARK_RARE("leases: renewal waits for a revocation");
            renewal->with_lessor = true;
            lessor_await_end(lessor, kept->id, lease_ended, renewal);
            return;
        }
        if (err < 0)
            kept->ttl_s = err == ERR_AGAIN ? NODE_KEPT_LATER : 0;
    }
    leases_end_renewal(renewal, 0);
}

static void extend_leases(const struct node_renewal *renewal, uint64_t now_ns)
{
    for (size_t i = renewal->renewed; i < renewal->n; i++)
        lessor_extend(renewal->leases->domain->lessor, renewal->kept[i].id,
                      now_ns);
}

void leases_continue_renewal(struct node_renewal *renewal, int err)
{
    /* A barrier can also pass after another member has become leader. */
    if (err == 0 && !lessor_is_primary(renewal->leases->domain->lessor))
        err = ERR_NOT_LEADER;
    if (renewal->canceled)
        err = ERR_CANCELED;
    if (err == 0 && !renewal->at_once && leases_start_clearing(renewal))
        return;
    list_remove(&renewal->link);
    renewal->held = false;
    if (err == 0) {
        renew_all(renewal);
    } else if (err == ERR_NOT_LEADER) {
        MARK_RARE("leases: leadership is lost during a renewal");
        not_primary(renewal);
    } else {
        /* Extend the leases, so that the client has time to retry. */
        if (!renewal->canceled)
            extend_leases(renewal, clock_mono_ns());
        leases_end_renewal(renewal, err);
    }
}

static void leadership_confirmed(struct node_barrier *barrier)
{
    leases_continue_renewal(container_of(barrier, struct node_renewal, barrier),
                            barrier->err == ERR_TIMEOUT ? ERR_TIMEOUT_APPLIED
                                                        : barrier->err);
}

void leases_renew_here(struct node_renewal *renewal)
{
    renewal->arrived_ns = clock_mono_ns();
    /* Extending a lease is always safe, so only the response waits for the
     * barrier. */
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
    if (!engine_is_leader(leases->engine) ||
        !lessor_is_primary(leases->domain->lessor))
        not_primary(renewal);
    else
        leases_renew_here(renewal);
}

bool leases_renew_cancel(struct leases *leases, struct node_renewal *renewal)
{
    /* A pending barrier or proposal still refers to the renewal, so `done` is
     * called when that ends. */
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
