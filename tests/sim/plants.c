/* Each plant is one function of the members' code in the place of which the
 * linker puts ours, which does as the real one does unless its fault is
 * chosen. */
#include "plants.h"
#include "chorad/apply.h"
#include "chorad/feed.h"
#include "consensus/raft/internal.h"
#include "consensus/wal/reader.h"
#include "node/internal.h"
#include "sim.h"
#include <stdio.h>
#include <string.h>

enum plant {
    NOTHING,
    COMMIT_ANY_TERM,
    VOTE_UNSYNCED,
    VOTE_TWICE,
    VOTE_ASKED_EARLY,
    ACK_BEFORE_DISK,
    SYNC_LOST,
    NAME_UNSYNCED,
    TORN_TAIL,
    READ_UNASKED,
    READ_BY_LEASE,
    READ_VOUCHED,
    READ_JOINED,
    READ_EARLY,
    READ_LATE,
    APPLIED_TWICE,
    CONF_STATE_LOST,
    CONF_CHANGE_EARLY,
    LEASE_DEPOSED,
    TERM_UNASKED,
    LEADER_LEFT,
    EVENT_SKIPPED,
    IDS_REUSED,
    COMMIT_UNWRITTEN,
    PROPOSED_TWICE,
    EMPTIED_COUNTED,
    REPAIR_STALE,
    HISTORIES_MERGED,
};

static const struct {
    enum plant plant;
    const char *name;
    const char *what;
} plants[] = {
    {COMMIT_ANY_TERM, "commit-any-term",
     "a leader commits entries of older terms by counting"},
    {VOTE_UNSYNCED, "vote-unsynced", "term and vote don't reach the disk"},
    {VOTE_TWICE, "vote-twice", "a member votes for whoever asks"},
    {VOTE_ASKED_EARLY, "vote-asked-early",
     "a candidate asks before its term is on disk"},
    {ACK_BEFORE_DISK, "ack-before-disk",
     "a follower acknowledges entries before they are on disk"},
    {SYNC_LOST, "sync-lost", "the log is written, but not synced"},
    {NAME_UNSYNCED, "name-unsynced",
     "a new segment's name is not made durable"},
    {TORN_TAIL, "torn-tail", "damage in the log is taken for its torn end"},
    {READ_UNASKED, "read-unasked", "a read passes without a barrier"},
    {READ_BY_LEASE, "read-by-lease",
     "a leader doesn't ask whether it leads still"},
    {READ_VOUCHED, "read-vouched",
     "who asks for a read vouches for the next one, too"},
    {READ_JOINED, "read-joined", "reads join a round that is under way"},
    {READ_EARLY, "read-early",
     "a leader answers before an entry of its term is committed"},
    {READ_LATE, "read-late",
     "a read counts heartbeats that were sent before it came"},
    {APPLIED_TWICE, "applied-twice", "a member applies some entries twice"},
    {CONF_STATE_LOST, "conf-state-lost",
     "a snapshot goes out without its configuration"},
    {CONF_CHANGE_EARLY, "conf-change-early",
     "a change of the membership counts as soon as it is proposed"},
    {LEASE_DEPOSED, "lease-deposed",
     "a leader renews leases without asking whether it leads still"},
    {TERM_UNASKED, "term-unasked",
     "who sees the leader's process end enters a new term without asking"},
    {LEADER_LEFT, "leader-left",
     "members that hear their leader give others their pre-votes"},
    {EVENT_SKIPPED, "event-skipped", "watchers miss a change"},
    {IDS_REUSED, "ids-reused", "requests get the same ids after a restart"},
    {COMMIT_UNWRITTEN, "commit-unwritten",
     "the log isn't told what was committed before an entry"},
    {EMPTIED_COUNTED, "emptied-counted",
     "the votes and acknowledgements of an emptied member count"},
    {REPAIR_STALE, "repair-stale",
     "a store is repaired from a source that is older than the WAL's start"},
    {HISTORIES_MERGED, "histories-merged",
     "a member accepts a peer that has founded another history"},
    {PROPOSED_TWICE, "proposed-twice",
     "what goes to a leader may get into its successor's log, too"},
};

static enum plant chosen;
static const char *chosen_name;

bool plant_choose(const char *name)
{
    for (size_t i = 0; i < sizeof(plants) / sizeof(plants[0]); i++)
        if (strcmp(plants[i].name, name) == 0) {
            chosen = plants[i].plant;
            chosen_name = name;
            return true;
        }
    return false;
}

const char *plant_name(void)
{
    return chosen_name;
}

void plant_list(void)
{
    for (size_t i = 0; i < sizeof(plants) / sizeof(plants[0]); i++)
        printf("%-20s %s\n", plants[i].name, plants[i].what);
}

#define WRAP(type, name, ...)                                                  \
    type __real_##name(__VA_ARGS__);                                           \
    type __wrap_##name(__VA_ARGS__);                                           \
    type __wrap_##name(__VA_ARGS__)

/* ---- raft ---------------------------------------------------------------- */

WRAP(bool, core_try_commit, struct raft *r)
{
    uint64_t index;

    if (chosen != COMMIT_ANY_TERM)
        return __real_core_try_commit(r);
    index = tracker_committed(&r->trk);
    if (index <= r->log.committed)
        return false;
    rlog_commit_to(&r->log, index);
    return true;
}

WRAP(void, core_handle_vote, struct raft *r, const struct raft_message *m)
{
    if (chosen == VOTE_TWICE && m->type == RAFT_MSG_VOTE)
        r->vote = RAFT_NONE;
    __real_core_handle_vote(r, m);
}

WRAP(void, core_send, struct raft *r, struct raft_message m)
{
    if (chosen != ACK_BEFORE_DISK || m.type != RAFT_MSG_APP_RESP ||
        m.to == r->id) {
        __real_core_send(r, m);
        return;
    }
    m.from = r->id;
    m.term = r->term;
    messages_push(&r->msgs, &m);
}

WRAP(void, raft_config_init, struct raft_config *config)
{
    __real_raft_config_init(config);
    if (chosen == VOTE_ASKED_EARLY)
        config->early_vote_requests = true;
    if (chosen == PROPOSED_TWICE)
        config->termless_proposals = true;
    if (chosen == READ_BY_LEASE)
        config->read_option = RAFT_READ_LEASE;
}

WRAP(void, raft_update, struct raft *raft, struct raft_update *update)
{
    __real_raft_update(raft, update);
    if (chosen == VOTE_UNSYNCED && update->append != NULL &&
        update->append->entry_count == 0 && update->append->snapshot == NULL)
        update->append->must_sync = false;
    if (chosen == COMMIT_UNWRITTEN && update->append != NULL &&
        !update->append->has_hard_state)
        update->append->hard_state = (struct raft_hard_state){0};
}

WRAP(int, raft_propose, struct raft *raft, struct raft_entry *entries,
     size_t count)
{
    struct raft_conf_change cc;
    int err = __real_raft_propose(raft, entries, count);

    for (size_t i = 0; chosen == CONF_CHANGE_EARLY && err == 0 && i < count;
         i++)
        if (entries[i].index != 0 &&
            entries[i].type == RAFT_ENTRY_CONF_CHANGE &&
            raft_conf_change_decode(&cc, entries[i].type, entries[i].data,
                                    entries[i].len) == 0)
            (void)raft_apply_conf_change(raft, &cc, NULL);
    return err;
}

WRAP(void, raft_pre_campaign, struct raft *raft)
{
    if (chosen == TERM_UNASKED)
        core_hup(raft, CAMPAIGN_ELECTION);
    else
        __real_raft_pre_campaign(raft);
}

/* The term that a leader takes its last committed entry to be of. */
static uint64_t pretended_term;

WRAP(uint64_t, rlog_term_or_zero, const struct rlog *log, uint64_t index)
{
    return pretended_term != 0 ? pretended_term
                               : __real_rlog_term_or_zero(log, index);
}

WRAP(void, core_leader_read_index, struct raft *r, const struct raft_message *m)
{
    struct progress *asks = tracker_find(&r->trk, m->from);

    pretended_term = chosen == READ_EARLY ? r->term : 0;
    __real_core_leader_read_index(r, m);
    pretended_term = 0;
    if (chosen == READ_VOUCHED && asks != NULL)
        asks->read_round = r->reads.round + 1;
    if (chosen == READ_LATE && readonly_is_due(&r->reads)) {
        r->reads.items[r->reads.count - 1].round = r->reads.round;
        core_respond_to_reads(r);
    }
}

WRAP(int, raft_step, struct raft *raft, const struct raft_message *m)
{
    if (chosen == LEADER_LEFT && m->type == RAFT_MSG_PRE_VOTE)
        raft_forget_leader(raft);
    return __real_raft_step(raft, m);
}

/* ---- the log ------------------------------------------------------------- */

WRAP(int, wal_sync, struct wal *wal, struct errmsg *msg)
{
    return chosen == SYNC_LOST ? wal_flush(wal, msg)
                               : __real_wal_sync(wal, msg);
}

WRAP(int, wal_fd_sync_dir, int dir_fd, const char *dir, struct errmsg *msg)
{
    return chosen == NAME_UNSYNCED ? 0
                                   : __real_wal_fd_sync_dir(dir_fd, dir, msg);
}

WRAP(int, wal_reader_next, struct wal_reader *r, struct wal_record *record,
     struct errmsg *msg)
{
    int err = __real_wal_reader_next(r, record, msg);

    if (chosen != TORN_TAIL || err != ERR_CORRUPT || !r->last || r->offset == 0)
        return err;
    r->torn = true;
    r->ended = true;
    return 0;
}

/* ---- the node ------------------------------------------------------------ */

static bool renewing;

WRAP(void, leases_renew, struct leases *leases, struct node_renewal *renewal)
{
    renewing = true;
    __real_leases_renew(leases, renewal);
    renewing = false;
}

WRAP(void, engine_barrier, struct engine *engine, struct node_barrier *barrier)
{
    if (chosen != READ_UNASKED && !(chosen == LEASE_DEPOSED && renewing)) {
        __real_engine_barrier(engine, barrier);
        return;
    }
    barrier->err = 0;
    barrier->done(barrier);
}

WRAP(void, engine_take_barriers, struct engine *engine)
{
    struct node_barrier **end = &engine->reads.round;

    __real_engine_take_barriers(engine);
    if (chosen != READ_JOINED || engine->reads.round == NULL)
        return;
    while (*end != NULL)
        end = &(*end)->next;
    *end = engine->reads.next;
    engine->reads.next = NULL;
}

WRAP(uint64_t, clock_wall_ns, void)
{
    return chosen == IDS_REUSED ? UINT64_C(1700000000) * SIM_S
                                : __real_clock_wall_ns();
}

WRAP(int, apply_entry, struct apply *apply, const struct apply_job *job,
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
    if (err == 0 && chosen == APPLIED_TWICE && sim.life->slot == 1 &&
        job->entry->index % 16 == 0) {
        (void)__real_apply_entry(apply, &again, &unwanted);
        buf_close(&unwanted.body);
    }
    return err;
}

/* The members' own records of where their logs begin have no data. */
WRAP(struct raft_snapshot *, raft_snapshot_new, uint64_t index, uint64_t term,
     const struct raft_conf_state *cs, struct shared *data)
{
    if (chosen == CONF_STATE_LOST && data != NULL)
        cs = NULL;
    return __real_raft_snapshot_new(index, term, cs, data);
}

WRAP(void, feed_add, struct feed *feed, int64_t rev,
     const struct mvcc_change *changes, size_t n)
{
    if (chosen == EVENT_SKIPPED && n > 1)
        n--;
    __real_feed_add(feed, rev, changes, n);
}

WRAP(enum identity_verdict, identity_compare, const struct identity *own,
     const struct identity *peer, uint64_t *member)
{
    if (chosen == EMPTIED_COUNTED ||
        (chosen == HISTORIES_MERGED && own->history != 0 && peer->history != 0))
        return IDENTITY_SAME;
    return __real_identity_compare(own, peer, member);
}

WRAP(bool, repair_reaches_wal, uint64_t image_index, uint64_t wal_start)
{
    return chosen == REPAIR_STALE ||
           __real_repair_reaches_wal(image_index, wal_start);
}
