/* Computes a member's health state from its facts. */
#include "node/health.h"

#include "chorad/base/check.h"
#include <stddef.h>

/* In etcd, a stalled disk blocks the linearizable read and so fails the HTTP checks. In
 * chorad, that read may still succeed. */
static bool blocks_writes(const struct health_facts *facts)
{
    return facts->writes_are_stalled ||
           facts->availability == NODE_DISK_BLOCKED;
}

static const char *decide_health_error(const struct health_facts *facts)
{
    if (!facts->has_leader)
        return "RAFT NO LEADER";
    if (blocks_writes(facts))
        return "WRITES STALLED";
    /* etcd does not serve /health on its client port until it is ready
     * either. */
    return facts->is_published ? NULL : "NOT READY";
}

/* A member with a listener mismatch still serves clients. /readyz fails, to
 * stop a rolling restart before the next member becomes unreachable too. */
static const char *decide_ready_error(const struct health_facts *facts)
{
    if (facts->listener_mismatch != NULL)
        return facts->listener_mismatch;
    return blocks_writes(facts)
               ? "writes are stalled; check the disks of the members"
               : NULL;
}

struct node_health health_decide(const struct health_facts *facts)
{
    struct node_health health = {
        .refusal = facts->refusal,
        .health_error = decide_health_error(facts),
        .ready_error = decide_ready_error(facts),
        /* health_decide_redirection adds conditions to `is_serving`. */
        .is_serving = facts->refusal == NULL,
        .stage = facts->stage,
        /* The store of a member that has never caught up may be empty. */
        .first_read_stage =
            facts->has_caught_up ? NODE_LEADERLESS : NODE_SERVING,
        .has_leader = facts->has_leader,
        .leader_loss_ends_streams = facts->has_lost_leader,
    };

    if (facts->redirects_clients)
        health_decide_redirection(facts, &health);
    CHECK(health.admission[NEED_NOTHING] == ADMIT_SERVE); /* invariant 5 */
    if (health.is_redirecting)
        CHECK(!health.is_serving); /* invariant 6 */
    return health;
}
