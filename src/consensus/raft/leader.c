/* Handles messages on the leader. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/rare.h"
#include <stdlib.h>

static void send_timeout_now(struct raft *r, uint64_t to)
{
    core_send(r, (struct raft_message){.type = RAFT_MSG_TIMEOUT_NOW, .to = to});
}

/* Handles a rejected append: the member's log lacks the entry that precedes
 * it. */
static void handle_rejection(struct raft *r, struct progress *pr,
                             const struct raft_message *m)
{
    DEBUG(r,
          "%" PRIx64 " received MsgAppResp(rejected, hint: (index %" PRIu64
          ", term %" PRIu64 ")) from %" PRIx64 " for index %" PRIu64,
          r->id, m->reject_hint, m->log_term, m->from, m->index);
    uint64_t next = m->reject_hint;
    /* The member's entries up to the hint have terms of at most m->log_term, so
     * the leader's entries with a higher term cannot match them. Skipping those
     * takes at most one probe per term instead of one per entry. */
    if (m->log_term > 0)
        next = rlog_find_conflict_by_term(&r->log, m->reject_hint, m->log_term)
                   .index;
    if (!progress_decrease(pr, m->index, next))
        return;
    /* If `pr->next` did not decrease, the member has rejected an index that it
     * acknowledged. It may have lost entries and would then reject the same
     * probe again, so the probe is not repeated at once. The next heartbeat
     * response repeats it at the latest. */
    if (pr->state == RAFT_PROGRESS_PROBE && pr->next - 1 == m->index)
        return;
    char text[256];
    DEBUG(r, "%" PRIx64 " decreased progress of %" PRIx64 " to [%s]", r->id,
          m->from, progress_text(pr, text, sizeof(text)));
    if (pr->state == RAFT_PROGRESS_REPLICATE)
        progress_become_probe(pr);
    core_send_append(r, pr, true);
}

static void update_state(struct raft *r, struct progress *pr, uint64_t index)
{
    char text[256];
    switch (pr->state) {
    case RAFT_PROGRESS_PROBE:
        progress_become_replicate(pr);
        break;
    case RAFT_PROGRESS_SNAPSHOT:
        /* Replication resumes once the member's log reaches the start of the
         * leader's, regardless of which snapshot it installed or which member
         * sent it. */
        if (pr->match + 1 < rlog_first(&r->log))
            break;
        DEBUG(r,
              "%" PRIx64 " recovered from needing snapshot, resumed sending "
              "replication messages to %" PRIx64 " [%s]",
              r->id, pr->id, progress_text(pr, text, sizeof(text)));
        progress_become_probe(pr);
        progress_become_replicate(pr);
        break;
    case RAFT_PROGRESS_REPLICATE:
        /* The acknowledged appends leave the inflight window. */
        inflights_free_to(&pr->inflights, index);
        break;
    }
}

/* Sends appends until no entries are left or sending to the member is
 * paused. */
static void send_pending(struct raft *r, struct progress *pr)
{
    while (core_send_append(r, pr, false))
        continue;
}

/* Sends the entries that core_propose held back during the leader's sync. */
static void send_held(struct raft *r)
{
    for (size_t i = 0; i < r->trk.count; i++)
        if (r->trk.progress[i].id != r->id)
            send_pending(r, &r->trk.progress[i]);
}

static void handle_append_response(struct raft *r, struct progress *pr,
                                   const struct raft_message *m)
{
    pr->recent_active = true;
    if (m->reject) {
        handle_rejection(r, pr, m);
        return;
    }
    /* A response that does not advance `match` can still confirm the position
     * of a member that is being probed. */
    if (!progress_update(pr, m->index) &&
        !(pr->match == m->index && pr->state == RAFT_PROGRESS_PROBE))
        return;
    update_state(r, pr, m->index);
    bool self = m->from == r->id;
    /* A new commit index may release reads that waited for the term's first
     * commit. It is broadcast because followers apply only entries that they
     * know to be committed. */
    if (core_try_commit(r)) {
        core_release_reads(r);
        core_bcast_append(r);
    } else if (!self && progress_can_bump_commit(pr, r->log.committed)) {
        core_send_append(r, pr, true);
    }
    if (!self)
        send_pending(r, pr);
    else if (!r->config.eager_messages)
        send_held(r);
    /* The transfer target has caught up, so it can start its election
     * (dissertation, 3.10). */
    if (m->from == r->lead_transferee && pr->match == rlog_last(&r->log)) {
        INFO(r,
             "%" PRIx64 " sent MsgTimeoutNow to %" PRIx64
             " after received MsgAppResp",
             r->id, m->from);
        send_timeout_now(r, m->from);
    }
}

/* Returns true if a heartbeat response should trigger an append, which recovers
 * from lost appends or responses. */
static bool needs_probe(const struct raft *r, const struct progress *pr,
                        const struct raft_message *response)
{
    /* A member in the probe state is probed again, even if it has all
     * entries. */
    if (pr->state == RAFT_PROGRESS_PROBE)
        return true;
    /* A response with a context belongs to reads, which can cause thousands of
     * heartbeats per second. Under load `match` always lags, so such responses
     * trigger only one append per heartbeat interval (`probe_due`). That is
     * enough to find a loss. */
    return pr->match < rlog_last(&r->log) &&
           (response->context == NULL || pr->probe_due);
}

static void handle_heartbeat_response(struct raft *r, struct progress *pr,
                                      const struct raft_message *m)
{
    pr->recent_active = true;
    /* The member is reachable, so one more append may be sent, even if the
     * inflight window is full. */
    pr->flow_paused = false;
    if (needs_probe(r, pr, m))
        core_send_append(r, pr, true);
    pr->probe_due = false;
    if (m->context != NULL)
        core_read_acked(r, pr, m->context);
}

static void handle_snapshot_status(struct raft *r, struct progress *pr,
                                   bool failed)
{
    if (pr->state != RAFT_PROGRESS_SNAPSHOT)
        return;
    /* If the snapshot arrived, probing continues from its index. Otherwise it
     * continues from `match`. */
    if (failed) {
        MARK_RARE("raft: snapshot transfer fails");
        pr->pending_snapshot = 0;
    }
    progress_become_probe(pr);
    char text[256];
    DEBUG(r,
          "%" PRIx64 " snapshot %s, resumed sending replication messages to "
          "%" PRIx64 " [%s]",
          r->id, failed ? "failed" : "succeeded", pr->id,
          progress_text(pr, text, sizeof(text)));
    /* The next append waits for the member's response to the snapshot or to a
     * heartbeat. */
    pr->flow_paused = true;
}

static void handle_unreachable(struct raft *r, struct progress *pr)
{
    /* The appends in flight are probably lost. */
    if (pr->state == RAFT_PROGRESS_REPLICATE)
        progress_become_probe(pr);
    char text[256];
    DEBUG(r,
          "%" PRIx64 " failed to send message to %" PRIx64
          " because it is unreachable [%s]",
          r->id, pr->id, progress_text(pr, text, sizeof(text)));
}

static void begin_hand_over(struct raft *r, struct progress *pr)
{
    uint64_t to = pr->id;
    INFO(r,
         "%" PRIx64 " [term %" PRIu64 "] starts to transfer leadership to "
         "%" PRIx64,
         r->id, r->term, to);
    /* The transfer must complete within one election timeout (dissertation,
     * 3.10). */
    r->election_elapsed = 0;
    r->lead_transferee = to;
    if (pr->match == rlog_last(&r->log)) {
        send_timeout_now(r, to);
        INFO(r,
             "%" PRIx64 " sends MsgTimeoutNow to %" PRIx64
             " immediately as %" PRIx64 " already has up-to-date log",
             r->id, to, to);
    } else {
        core_send_append(r, pr, true);
    }
}

static void handle_transfer(struct raft *r, struct progress *pr)
{
    if (pr->is_learner) {
        DEBUG(r, "%" PRIx64 " is learner. Ignored transferring leadership",
              r->id);
        return;
    }
    uint64_t before = r->lead_transferee;
    if (before == pr->id) {
        INFO(r,
             "%" PRIx64 " [term %" PRIu64 "] transfer leadership to %" PRIx64
             " is in progress, ignores request to same node %" PRIx64,
             r->id, r->term, pr->id, pr->id);
        return;
    }
    /* A new request replaces the transfer in progress. */
    if (before != RAFT_NONE) {
        r->lead_transferee = RAFT_NONE;
        INFO(r,
             "%" PRIx64 " [term %" PRIu64
             "] abort previous transferring leadership to %" PRIx64,
             r->id, r->term, before);
    }
    if (pr->id == r->id) {
        DEBUG(r,
              "%" PRIx64
              " is already leader. Ignored transferring leadership to self",
              r->id);
        return;
    }
    begin_hand_over(r, pr);
}

/* Proposes the entries of a forwarded proposal. The message is borrowed, so the
 * log takes its own references. */
static int propose_copies(struct raft *r, const struct raft_message *m)
{
    struct raft_entry *entries = entries_copy(m->entries, m->entry_count);
    int err = core_propose(r, entries, m->entry_count);
    if (err < 0)
        for (size_t i = 0; i < m->entry_count; i++)
            raft_entry_unref(&entries[i]);
    free(entries);
    return err;
}

int core_step_leader(struct raft *r, const struct raft_message *m)
{
    switch (m->type) {
    case RAFT_MSG_PROP:
        return propose_copies(r, m);
    case RAFT_MSG_READ_INDEX:
        core_leader_read_index(r, m);
        return 0;
    case RAFT_MSG_FORGET_LEADER:
        return 0;
    default:
        break;
    }
    /* The remaining types concern one member, which may have been removed since
     * the message was sent. */
    struct progress *pr = tracker_find(&r->trk, m->from);
    if (pr == NULL) {
        DEBUG(r, "%" PRIx64 " no progress available for %" PRIx64, r->id,
              m->from);
        return 0;
    }
    switch (m->type) {
    case RAFT_MSG_APP_RESP:
        handle_append_response(r, pr, m);
        break;
    case RAFT_MSG_HEARTBEAT_RESP:
        handle_heartbeat_response(r, pr, m);
        break;
    case RAFT_MSG_SNAP_STATUS:
        handle_snapshot_status(r, pr, m->reject);
        break;
    case RAFT_MSG_UNREACHABLE:
        handle_unreachable(r, pr);
        break;
    case RAFT_MSG_TRANSFER_LEADER:
        handle_transfer(r, pr);
        break;
    default:
        break;
    }
    return 0;
}
