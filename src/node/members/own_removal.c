/* Decides what ends a voter's wait for the refusal that confirms its own removal.
 * consensus/raft/own_removal.c explains the wait. */
#include "internal.h"

static bool dials_a_voter(const struct members *members)
{
    const struct raft_ids *voters = engine_voters(members->engine);

    for (size_t i = 0; i < voters->count; i++)
        if (peers_dialed_since(members->remote.peers, voters->ids[i]) != 0)
            return true;
    return false;
}

/* A refusal is the response to a connection that this member opens. A cluster also works
 * without those, for example if the other voter's registered peer URL is wrong. */
static bool can_be_refused(const struct members *members)
{
    return members->undialed_ms < members->config->flags.election_ms;
}

static enum raft_own_removal own_removal_of(const struct members *members)
{
    const struct raft *raft = engine_raft(members->engine);

    return raft != NULL ? raft_own_removal(raft) : RAFT_NO_OWN_REMOVAL;
}

/* The removal itself closes the connections, so only the time before it counts. */
void members_check_own_removal(struct members *members)
{
    struct engine *engine = members->engine;
    enum raft_own_removal removal = own_removal_of(members);

    if (removal == RAFT_OWN_REMOVAL_COMMITTED && !can_be_refused(members))
        raft_report_removed(engine_raft(engine));
    if (removal != RAFT_NO_OWN_REMOVAL)
        return;
    if (!engine_has_leader(engine) || engine_voter_count(engine) < 2 ||
        dials_a_voter(members))
        members->undialed_ms = 0;
    else
        members->undialed_ms += engine_heartbeat_ms(engine);
}

/* A learner sends no vote requests, so it could not pass the commit on to the voters. */
bool members_accepts_refusal(const struct members *members, uint64_t by)
{
    return own_removal_of(members) == RAFT_NO_OWN_REMOVAL ||
           !can_be_refused(members) ||
           !raft_ids_has(&engine_conf(members->engine)->learners, by);
}
