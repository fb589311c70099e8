/* Passes this member's own requests and reports to Raft: proposals, reads,
 * leadership changes and the results of sending. */
#include "internal.h"

#include "chorad/base/check.h"

int raft_propose(struct raft *r, struct raft_entry *entries, size_t count)
{
    CHECK(count > 0);
    if (r->role == RAFT_LEADER)
        return core_propose(r, entries, count);
    /* The leader assigns the terms and indexes. */
    for (size_t i = 0; i < count; i++) {
        entries[i].term = 0;
        entries[i].index = 0;
    }
    /* A proposal that carries a term is dropped by a member in any other term.
     * It therefore reaches either the log of this term's leader or no log. */
    struct raft_message m = {.type = RAFT_MSG_PROP,
                             .from = r->id,
                             .term = r->config.termless_proposals ? 0 : r->term,
                             .entries = entries,
                             .entry_count = count};
    int err = core_step(r, &m);
    if (err == 0)
        for (size_t i = 0; i < count; i++)
            raft_entry_unref(&entries[i]);
    return err;
}

int raft_propose_conf_change(struct raft *r, const struct raft_conf_change *cc)
{
    struct raft_entry entry = raft_conf_change_entry(cc);
    int err = raft_propose(r, &entry, 1);
    if (err < 0)
        raft_entry_unref(&entry);
    return err;
}

void raft_read_index(struct raft *r, const void *context, size_t len)
{
    CHECK(len > 0);
    /* The result includes the context, which lets the caller match it to the
     * request. */
    struct raft_entry entry = raft_entry_new(RAFT_ENTRY_NORMAL, context, len);
    struct raft_message m = {
        .type = RAFT_MSG_READ_INDEX, .entries = &entry, .entry_count = 1};
    core_step(r, &m);
    raft_entry_unref(&entry);
}

void raft_forget_leader(struct raft *r)
{
    if (r->role != RAFT_FOLLOWER)
        return;
    /* The leader's lease is safe only if followers refuse to vote while they
     * have contact with it. */
    if (r->config.read_option == RAFT_READ_LEASE) {
        RAFT_LOG(&r->logger, RAFT_LOG_ERROR,
                 "ignoring MsgForgetLeader due to ReadOnlyLeaseBased");
        return;
    }
    if (r->leader != RAFT_NONE) {
        INFO(r, "%" PRIx64 " forgetting leader %" PRIx64 " at term %" PRIu64,
             r->id, r->leader, r->term);
        r->leader = RAFT_NONE;
    }
}

/* Handles a local report, which only a leader needs. */
static void notify_leader(struct raft *r, const struct raft_message *m)
{
    if (r->role == RAFT_LEADER)
        core_step_leader(r, m);
}

void raft_report_unreachable(struct raft *r, uint64_t id)
{
    notify_leader(
        r, &(struct raft_message){.type = RAFT_MSG_UNREACHABLE, .from = id});
}

uint64_t raft_match(const struct raft *r, uint64_t id)
{
    const struct progress *pr = tracker_find(&r->trk, id);

    return r->role == RAFT_LEADER && pr != NULL ? pr->match : 0;
}

void raft_lower_match(struct raft *r, uint64_t id, uint64_t index)
{
    struct progress *pr = tracker_find(&r->trk, id);

    if (raft_match(r, id) <= index)
        return;
    /* Probing starts at the old `match`, because the leader's log may be
     * compacted at `index`. If the member has fewer entries, its rejection
     * reports where to continue. */
    if (pr->state == RAFT_PROGRESS_REPLICATE)
        progress_become_probe(pr);
    pr->match = index;
}

void raft_report_active(struct raft *r, uint64_t id)
{
    struct progress *pr = tracker_find(&r->trk, id);

    if (r->role == RAFT_LEADER && pr != NULL)
        pr->recent_active = true;
}

/* Without this report, the leader would wait forever for a member that did not
 * receive the snapshot. */
void raft_report_snapshot(struct raft *r, uint64_t id, bool ok)
{
    notify_leader(r, &(struct raft_message){.type = RAFT_MSG_SNAP_STATUS,
                                            .from = id,
                                            .reject = !ok});
}

void raft_transfer_leader(struct raft *r, uint64_t to)
{
    core_step(r, &(struct raft_message){.type = RAFT_MSG_TRANSFER_LEADER,
                                        .from = to});
}

void raft_step_down(struct raft *r)
{
    /* The other members elect a new leader after their election timeout, or at
     * once if a transfer target has already received MsgTimeoutNow. */
    if (r->role == RAFT_LEADER)
        core_become_follower(r, r->term, RAFT_NONE);
}
