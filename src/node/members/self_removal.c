/* Makes a leader hand over before it removes itself from two voters.
 *
 * The voter that remains cannot commit the removal again on its own, so it has to
 * sync the commit before the other one leaves. A leader of two does that before it
 * announces the commit (raft/replicate.c). */
#include "internal.h"

static bool leaves_one_follower(const struct engine *engine, uint64_t id)
{
    const struct raft_ids *voters = &engine->conf.voters;

    if (engine->role != RAFT_LEADER || id != engine->config.member_id ||
        voters->count != 2)
        return false;
    /* An etcd leader gives no such guarantee. */
    return engine->hooks->runs_chorad(
        engine->arg, voters->ids[0] == id ? voters->ids[1] : voters->ids[0]);
}

/* After a failed transfer, the leader removes itself, as in etcd. */
static void propose_after_transfer(struct node_transfer *transfer)
{
    struct node_change *change =
        container_of(transfer, struct node_change, transfer);

    if (engine_ends(change->owner->engine)) {
        change->err = ERR_STOPPED;
        change->done(change);
        return;
    }
    members_propose_change(change->owner, change, CLUSTER_REMOVE, NULL);
}

void members_propose_removal(struct members *members,
                             struct node_change *change)
{
    if (!leaves_one_follower(members->engine, change->id)) {
        members_propose_change(members, change, CLUSTER_REMOVE, NULL);
        return;
    }
    change->transfer = (struct node_transfer){.done = propose_after_transfer};
    engine_hand_over(members->engine, &change->transfer);
}
