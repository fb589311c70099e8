/* Tracks how far this member has caught up since its startup; see enum node_stage.
 *
 * A follower has caught up when it passes the read barrier that it starts on
 * learning of a leader (engine/freshness.c). A leader has caught up when it has
 * applied the first entry of its term. */
#include "node/health.h"

#include "chorad/base/check.h"

#define STAGE_LEADERLESS_ELECTIONS 2

/* The only voter never counts as leaderless, however long its election takes.
 * It must not serve local reads before that election: the WAL's commit index
 * can lag, so acknowledged writes may be unapplied. */
static bool has_found_no_quorum(const struct first_barrier *first,
                                const struct stage_sample *sample)
{
    if (sample->is_sole_voter)
        return false;
    return first->leader_search_ticks >=
               STAGE_LEADERLESS_ELECTIONS * sample->election_ticks &&
           sample->applied >= sample->commit;
}

static enum node_stage stage_before_barrier(const struct first_barrier *first,
                                            const struct stage_sample *sample)
{
    if (sample->applied < first->wal_commit)
        return NODE_STARTING;
    if (has_found_no_quorum(first, sample))
        return NODE_LEADERLESS;
    return sample->uptime_ns >= sample->request_timeout_ns ? NODE_LAGGING
                                                           : NODE_STARTING;
}

enum node_stage stage_tick(struct first_barrier *first,
                           const struct stage_sample *sample)
{
    enum node_stage stage;

    first->leader_search_ticks =
        sample->has_leader ? 0 : first->leader_search_ticks + 1;
    stage = stage_before_barrier(first, sample);
    CHECK(stage != NODE_SERVING); /* invariant 1 */
    if (sample->is_sole_voter)
        CHECK(stage != NODE_LEADERLESS); /* invariant 2 */
    return stage;
}
