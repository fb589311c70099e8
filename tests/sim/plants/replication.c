/* The plants in Raft, the WAL, the engine and the state machine. */
#include "chorad/apply.h"
#include "chorad/feed.h"
#include "consensus/raft/internal.h"
#include "consensus/wal/reader.h"
#include "node/engine/internal.h"
#include "node/internal.h"
#include "part.h"
#include "plant.h"
#include "sim.h"

PLANT(commit_any_term, "commit-any-term",
      "a leader commits entries of older terms by counting",
      "an entry of term");
PLANT(vote_unsynced, "vote-unsynced", "term and vote don't reach the disk",
      "now knows of|has forgotten its vote");
PLANT(vote_twice, "vote-twice", "a member grants its vote to every candidate",
      "votes twice");
PLANT(vote_asked_early, "vote-asked-early",
      "a candidate asks before its term is on disk",
      "now knows of|has forgotten its vote");
PLANT(ack_before_disk, "ack-before-disk",
      "a follower acknowledges entries before they are on disk",
      "has acknowledged index");
PLANT(sync_lost, "sync-lost", "the log is written, but not synced",
      "has acknowledged index|now knows of|has forgotten its vote");
PLANT(name_unsynced, "name-unsynced",
      "a new segment's name is not made durable",
      "has lost entries that the store|has acknowledged index");
PLANT(torn_tail, "torn-tail", "damage in the log is taken for its torn end",
      "has acknowledged index|now knows of|has forgotten its vote");
PLANT(hole_is_torn, "hole-is-torn",
      "zeros inside the WAL are taken for a torn write",
      "has acknowledged index|now knows of|has forgotten its vote",
      FOCUS_ZERO_WAL);
PLANT(
    leaves_early, "leaves-early",
    "a voter applies its removal before another member has the commit on disk",
    "the cluster serves no write", FOCUS_SHRINK);
PLANT(read_unasked, "read-unasked", "a read passes without a barrier",
      "comes before it|is ordered before revision");
PLANT(read_by_lease, "read-by-lease",
      "a leader serves reads without confirming its leadership",
      "comes before it|is ordered before revision", FOCUS_ELECTIONS);
PLANT(read_vouched, "read-vouched",
      "a follower's read request also confirms the next round",
      "comes before it|is ordered before revision");
PLANT(read_joined, "read-joined", "reads join a round that is under way",
      "comes before it|is ordered before revision", FOCUS_ELECTIONS);
PLANT(read_early, "read-early",
      "a leader answers before an entry of its term is committed",
      "comes before it|is ordered before revision");
PLANT(read_late, "read-late",
      "a read counts heartbeats that were sent before it came",
      "comes before it|is ordered before revision");
PLANT(applied_twice, "applied-twice", "a member applies some entries twice",
      "after entry");
PLANT(conf_state_lost, "conf-state-lost",
      "a snapshot goes out without its configuration", "was refused");
PLANT(conf_change_early, "conf-change-early",
      "a change of the membership counts as soon as it is proposed",
      "has another configuration");
PLANT(lease_deposed, "lease-deposed",
      "a leader renews leases without confirming its leadership",
      "but was promised|does not know lease", FOCUS_ELECTIONS | FOCUS_LEASES);
PLANT(term_unasked, "term-unasked",
      "a member that sees the leader's process end skips the pre-vote",
      "enters term", FOCUS_ELECTIONS | FOCUS_IDLE);
PLANT(leader_left, "leader-left",
      "members that hear their leader give others their pre-votes",
      "enters term", FOCUS_ELECTIONS | FOCUS_IDLE);
PLANT(event_skipped, "event-skipped", "watchers miss a change",
      "shows other changes");
PLANT(ids_reused, "ids-reused", "requests get the same ids after a restart",
      "acknowledged, but not there|differs from the model");
PLANT(commit_unwritten, "commit-unwritten",
      "the WAL lacks the commit index that precedes an entry",
      "logs a change of the configuration");
PLANT(change_commit_unsynced, "change-commit-unsynced",
      "a configuration change is applied before its commit index is synced",
      "has forgotten the removal");
PLANT(emptied_counted, "emptied-counted",
      "the votes and acknowledgements of an emptied member count",
      "which has another history", FOCUS_REFOUND);
PLANT(repair_stale, "repair-stale",
      "a store is repaired from a source that is older than the WAL's start",
      "does not start after its repair|was repaired to index",
      FOCUS_FLIP_STORE);
PLANT(histories_merged, "histories-merged",
      "a member accepts a peer that has founded another history",
      "which has another history", FOCUS_REFOUND);
PLANT(proposed_twice, "proposed-twice",
      "a forwarded proposal can also enter the next leader's log",
      "written twice");

/* ---- raft ---------------------------------------------------------------- */

SIM_WRAP(bool, core_try_commit, struct raft *r)
{
    uint64_t index;

    if (!commit_any_term.on)
        return __real_core_try_commit(r);
    index = tracker_committed(&r->trk);
    if (index <= r->log.committed)
        return false;
    rlog_commit_to(&r->log, index);
    return true;
}

SIM_WRAP(void, core_handle_vote, struct raft *r, const struct raft_message *m)
{
    if (vote_twice.on && m->type == RAFT_MSG_VOTE)
        r->vote = RAFT_NONE;
    __real_core_handle_vote(r, m);
}

SIM_WRAP(void, core_send, struct raft *r, struct raft_message m)
{
    if (!ack_before_disk.on || m.type != RAFT_MSG_APP_RESP || m.to == r->id) {
        __real_core_send(r, m);
        return;
    }
    m.from = r->id;
    m.term = r->term;
    messages_push(&r->msgs, &m);
}

SIM_WRAP(void, raft_config_init, struct raft_config *config)
{
    __real_raft_config_init(config);
    if (vote_asked_early.on)
        config->early_vote_requests = true;
    if (proposed_twice.on)
        config->termless_proposals = true;
    if (read_by_lease.on)
        config->read_option = RAFT_READ_LEASE;
}

static bool updating;

SIM_WRAP(void, raft_update, struct raft *raft, struct raft_update *update)
{
    updating = true;
    __real_raft_update(raft, update);
    updating = false;
    if (vote_unsynced.on && update->append != NULL &&
        update->append->entry_count == 0 && update->append->snapshot == NULL)
        update->append->must_sync = false;
    if (commit_unwritten.on && update->append != NULL &&
        !update->append->has_hard_state)
        update->append->hard_state = (struct raft_hard_state){0};
}

/* This sync would also hide commit-unwritten. */
SIM_WRAP(bool, rlog_has_conf_change, const struct rlog *log, uint64_t after,
         uint64_t last)
{
    return !(updating && (change_commit_unsynced.on || commit_unwritten.on)) &&
           __real_rlog_has_conf_change(log, after, last);
}

SIM_WRAP(uint64_t, core_storable_commit, const struct raft *raft)
{
    return leaves_early.on ? raft->log.committed
                           : __real_core_storable_commit(raft);
}

SIM_WRAP(int, raft_propose, struct raft *raft, struct raft_entry *entries,
         size_t count)
{
    struct raft_conf_change cc;
    int err = __real_raft_propose(raft, entries, count);

    for (size_t i = 0; conf_change_early.on && err == 0 && i < count; i++)
        if (entries[i].index != 0 &&
            entries[i].type == RAFT_ENTRY_CONF_CHANGE &&
            raft_conf_change_decode(&cc, entries[i].type, entries[i].data,
                                    entries[i].len) == 0)
            (void)raft_apply_conf_change(raft, &cc, NULL);
    return err;
}

SIM_WRAP(void, raft_pre_campaign, struct raft *raft)
{
    if (term_unasked.on)
        core_hup(raft, CAMPAIGN_ELECTION);
    else
        __real_raft_pre_campaign(raft);
}

/* The term that a leader takes its last committed entry to be of. */
static uint64_t pretended_term;

SIM_WRAP(uint64_t, rlog_term_or_zero, const struct rlog *log, uint64_t index)
{
    return pretended_term != 0 ? pretended_term
                               : __real_rlog_term_or_zero(log, index);
}

SIM_WRAP(void, core_leader_read_index, struct raft *r,
         const struct raft_message *m)
{
    struct progress *asks = tracker_find(&r->trk, m->from);

    pretended_term = read_early.on ? r->term : 0;
    __real_core_leader_read_index(r, m);
    pretended_term = 0;
    if (read_vouched.on && asks != NULL)
        asks->read_round = r->reads.round + 1;
    if (read_late.on && readonly_is_due(&r->reads)) {
        r->reads.items[r->reads.count - 1].round = r->reads.round;
        core_respond_to_reads(r);
    }
}

SIM_WRAP(int, raft_step, struct raft *raft, const struct raft_message *m)
{
    if (leader_left.on && m->type == RAFT_MSG_PRE_VOTE)
        raft_forget_leader(raft);
    return __real_raft_step(raft, m);
}

/* ---- the log ------------------------------------------------------------- */

SIM_WRAP(int, wal_sync, struct wal *wal, struct errmsg *msg)
{
    return sync_lost.on ? wal_flush(wal, msg) : __real_wal_sync(wal, msg);
}

SIM_WRAP(int, wal_fd_sync_dir, int dir_fd, const char *dir, struct errmsg *msg)
{
    return name_unsynced.on ? 0 : __real_wal_fd_sync_dir(dir_fd, dir, msg);
}

SIM_WRAP(int, wal_reader_next, struct wal_reader *r, struct wal_record *record,
         struct errmsg *msg)
{
    int err;

    r->find_holes &= !hole_is_torn.on;
    err = __real_wal_reader_next(r, record, msg);
    if (!torn_tail.on || err != ERR_CORRUPT || !r->last || r->offset == 0)
        return err;
    r->torn = true;
    r->ended = true;
    return 0;
}

/* ---- the node ------------------------------------------------------------ */

static bool renewing;

SIM_WRAP(void, leases_renew, struct leases *leases,
         struct node_renewal *renewal)
{
    renewing = true;
    __real_leases_renew(leases, renewal);
    renewing = false;
}

SIM_WRAP(void, engine_barrier, struct engine *engine,
         struct node_barrier *barrier)
{
    if (!read_unasked.on && !(lease_deposed.on && renewing)) {
        __real_engine_barrier(engine, barrier);
        return;
    }
    barrier->err = 0;
    barrier->done(barrier);
}

SIM_WRAP(void, engine_take_barriers, struct engine *engine)
{
    struct node_barrier **end = &engine->reads.round;

    __real_engine_take_barriers(engine);
    if (!read_joined.on || engine->reads.round == NULL)
        return;
    while (*end != NULL)
        end = &(*end)->next;
    *end = engine->reads.next;
    /* Bypass the engine's assertion, so that the history check has to find the fault. */
    for (struct node_barrier *b = *end; b != NULL; b = b->next)
        b->earlier_round = 0;
    engine->reads.next = NULL;
}

static uint64_t next_ids[SIM_SLOTS];

static void note_next_id(struct life *life)
{
    if (life->up)
        next_ids[life->slot] = life->node->engine->next_id;
}

/* Only the last requests of the previous process can still be under way. */
static void reuse_ids(struct life *life)
{
    uint64_t id = next_ids[life->slot];

    if (ids_reused.on && id >> 48 == life->node->engine->next_id >> 48)
        life->node->engine->next_id = id - sim_between(1, 8);
}

SIM_PART(id_plant) = {.opened = reuse_ids, .ended = note_next_id};

SIM_WRAP(int, apply_entry, struct apply *apply, const struct apply_job *job,
         struct apply_result *result)
{
    struct apply_job again = {.entry = job->entry, .now_ns = job->now_ns};
    struct apply_result unwanted = {0};
    struct apply_job sliced = *job;
    int err;

    /* A run has few keys. Tiny slices put other events in the middle of entries. */
    if (job->slice > 0)
        sliced.slice = 1 + (sim.seed + job->entry->index) % 3;
    err = __real_apply_entry(apply, &sliced, result);
    if (err == 0 && applied_twice.on && sim.life->slot == 1 &&
        job->entry->index % 16 == 0) {
        (void)__real_apply_entry(apply, &again, &unwanted);
        buf_close(&unwanted.body);
    }
    return err;
}

/* The members' own records of where their logs begin have no data. */
SIM_WRAP(struct raft_snapshot *, raft_snapshot_new, uint64_t index,
         uint64_t term, const struct raft_conf_state *cs, struct shared *data)
{
    if (conf_state_lost.on && data != NULL)
        cs = NULL;
    return __real_raft_snapshot_new(index, term, cs, data);
}

SIM_WRAP(void, feed_add, struct feed *feed, int64_t rev,
         const struct mvcc_change *changes, size_t n)
{
    if (event_skipped.on && n > 1)
        n--;
    __real_feed_add(feed, rev, changes, n);
}

SIM_WRAP(enum identity_verdict, identity_compare, const struct identity *own,
         const struct identity *peer, uint64_t *member)
{
    if (emptied_counted.on ||
        (histories_merged.on && own->history != 0 && peer->history != 0))
        return IDENTITY_SAME;
    return __real_identity_compare(own, peer, member);
}

SIM_WRAP(bool, repair_reaches_wal, uint64_t image_index, uint64_t wal_start)
{
    return repair_stale.on || __real_repair_reaches_wal(image_index, wal_start);
}
