/* Defines the plants that let a broken minority stall the others; see faults/minority.c. */
#include "chorad/feed.h"
#include "chorad/grpc.h"
#include "consensus/raft/internal.h"
#include "node/engine/internal.h"
#include "node/internal.h"
#include "plant.h"
#include "sim.h"

#include <limits.h>

PLANT(commit_needs_all, "commit-needs-all",
      "an entry commits only when every connected follower has it",
      "no write succeeds|no lease is granted", FOCUS_MINORITY);
PLANT(deaf_leader_stays, "deaf-leader-stays",
      "a leader that receives no responses keeps leading",
      "no write succeeds|no lease is granted", FOCUS_MINORITY);
PLANT(stalled_leader_stays, "stalled-leader-stays",
      "a leader whose WAL stalls keeps leading",
      "a member with a stalled WAL still leads", FOCUS_MINORITY);
PLANT(full_leader_stays, "full-leader-stays",
      "a leader whose store stalls keeps leading",
      "no write succeeds|no lease is granted", FOCUS_MINORITY);
PLANT(delay_unreported, "delay-unreported",
      "a slow leader hands over to a follower that is as slow",
      "the leader gives up, although", FOCUS_SLOW_DISKS);
PLANT(late_votes_ignored, "late-votes-ignored",
      "a candidate ignores the votes that arrive after its timeout",
      "no write succeeds on slow disks", FOCUS_SLOW_DISKS);
PLANT(timeout_unstretched, "timeout-unstretched",
      "members with slow disks keep their election timeout, and split the vote",
      "no write succeeds on slow disks", FOCUS_SLOW_DISKS);
PLANT(expiry_needs_all, "expiry-needs-all",
      "leases expire only while every voter is connected",
      "an abandoned lease does not end", FOCUS_MINORITY);
PLANT(events_held, "events-held",
      "a follower's watchers get events only when a batch is full",
      "the watcher misses a write", FOCUS_MINORITY);
PLANT(watch_silent, "watch-silent",
      "a watcher at a cut-off or stalled member gets no events and no error",
      "still waits for revision", FOCUS_SERVICES | FOCUS_MINORITY);
PLANT(watch_ends_early, "watch-ends-early",
      "every watch ends as early as one that requires a leader",
      "ends watches after a short outage", FOCUS_SERVICES | FOCUS_MINORITY);

SIM_WRAP(uint64_t, tracker_committed, const struct tracker *trk)
{
    uint64_t index = __real_tracker_committed(trk);

    for (size_t i = 0; commit_needs_all.on && i < trk->count; i++)
        if (trk->progress[i].state == RAFT_PROGRESS_REPLICATE &&
            trk->progress[i].match < index)
            index = trk->progress[i].match;
    return index;
}

SIM_WRAP(bool, tracker_quorum_active, const struct tracker *trk)
{
    return deaf_leader_stays.on || __real_tracker_quorum_active(trk);
}

SIM_WRAP(uint64_t, wal_writer_stalled_ns, const struct wal_writer *writer)
{
    return stalled_leader_stays.on ? 0 : __real_wal_writer_stalled_ns(writer);
}

SIM_WRAP(void, engine_tick_raft, struct engine *engine)
{
    if (timeout_unstretched.on)
        engine->stall.held_ticks = INT_MAX;
    __real_engine_tick_raft(engine);
}

SIM_WRAP(bool, engine_store_is_full, const struct engine *engine)
{
    return !full_leader_stays.on && __real_engine_store_is_full(engine);
}

SIM_WRAP(void, engine_write_report, const struct engine *engine,
         struct raft_message *message)
{
    __real_engine_write_report(engine, message);
    if (delay_unreported.on && message->type == RAFT_MSG_HEARTBEAT_RESP)
        message->index = 0;
}

SIM_WRAP(void, core_become_pre_candidate, struct raft *r)
{
    __real_core_become_pre_candidate(r);
    r->was_candidate &= !late_votes_ignored.on;
}

SIM_WRAP(void, leases_check_expiry, struct leases *leases, uint64_t now_ns)
{
    const struct engine *engine = leases->engine;

    if (!expiry_needs_all.on ||
        engine_connected_since(engine, UINT64_MAX, true) ==
            engine_voter_count(engine))
        __real_leases_check_expiry(leases, now_ns);
}

SIM_WRAP(void, feed_flush, struct feed *feed)
{
    if (!events_held.on || !sim.life->up ||
        engine_is_leader(sim.life->node->engine))
        __real_feed_flush(feed);
}

SIM_WRAP(void, rpc_redirect_streams, struct rpc_server *server)
{
    if (!watch_silent.on)
        __real_rpc_redirect_streams(server);
}

SIM_WRAP(struct node_health, health_decide, const struct health_facts *facts)
{
    struct node_health health = __real_health_decide(facts);

    health.ends_watches |=
        watch_ends_early.on && health.outage_ends_leader_watches;
    return health;
}
