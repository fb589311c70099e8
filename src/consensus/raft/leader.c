/* Handles messages on the leader. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/rare.h"
#include <stdlib.h>

static void send_timeout_now(struct raft *r, uint64_t to)
{
    core_send(r, (struct raft_message){.type = RAFT_MSG_TIMEOUT_NOW, .to = to});
}

/* The member's log doesn't have the entry before an append. */
static void handle_rejection(struct raft *r, struct progress *pr,
                             const struct raft_message *m)
{
    DEBUG(r,
          "%" PRIx64 " received MsgAppResp(rejected, hint: (index %" PRIu64
          ", term %" PRIu64 ")) from %" PRIx64 " for index %" PRIu64,
          r->id, m->reject_hint, m->log_term, m->from, m->index);
    uint64_t next = m->reject_hint;
    /* The member's term at the hint is an upper bound for all before it, so
     * our entries with a higher term can't match there. Skipping them asks at
     * most once per term instead of once per entry. */
    if (m->log_term > 0)
        next = rlog_find_conflict_by_term(&r->log, m->reject_hint, m->log_term)
                   .index;
    if (!progress_decrease(pr, m->index, next))
        return;
    /* The member has lost entries that it acknowledged, and would reject the same probe
     * again at once. The next heartbeat repeats it. */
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
        /* Whatever snapshot it got, and from whom: what counts is that the
         * log goes on from there. */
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
        /* Room in the window for as many messages as have been answered. */
        inflights_free_to(&pr->inflights, index);
        break;
    }
}

/* The window may have room for more than one message. */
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
    /* An answer without news can still prove a probed member's position. */
    if (!progress_update(pr, m->index) &&
        !(pr->match == m->index && pr->state == RAFT_PROGRESS_PROBE))
        return;
    update_state(r, pr, m->index);
    bool self = m->from == r->id;
    /* Reads may have waited for the term's first entry to be committed; and the
     * others apply no further than they have been told. */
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
    /* It has everything now: the promised hand-over (dissertation, 3.10). */
    if (m->from == r->lead_transferee && pr->match == rlog_last(&r->log)) {
        INFO(r,
             "%" PRIx64 " sent MsgTimeoutNow to %" PRIx64
             " after received MsgAppResp",
             r->id, m->from);
        send_timeout_now(r, m->from);
    }
}

/* If appends were lost, another one brings the member back. */
static bool needs_probe(const struct raft *r, const struct progress *pr,
                        const struct raft_message *response)
{
    /* A probed member is asked again even if it should have everything. */
    if (pr->state == RAFT_PROGRESS_PROBE)
        return true;
    /* Reads cause thousands of heartbeats per second, and under load some entries
     * are always in flight. One probe per heartbeat interval finds a loss. */
    return pr->match < rlog_last(&r->log) &&
           (response->context == NULL || pr->probe_due);
}

static void handle_heartbeat_response(struct raft *r, struct progress *pr,
                                      const struct raft_message *m)
{
    pr->recent_active = true;
    /* The member is there: one append may go out again, even with a full
     * window. */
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
    /* Probing starts behind a snapshot only if it arrived. */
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
    /* Its own answer, or the next heartbeat's, comes before the next append. */
    pr->flow_paused = true;
}

static void handle_unreachable(struct raft *r, struct progress *pr)
{
    /* What was sent without waiting is most likely lost. */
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
    /* It has one election timeout to take over (dissertation, 3.10). */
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
    /* The last request counts. */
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

/* A follower's proposal: the message stays the caller's, so the log gets
 * references of its own. */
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
    /* The rest is about one member, which may have been removed since it was
     * sent. */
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
