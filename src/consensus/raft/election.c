/* Runs elections: campaigns and grants votes (dissertation 3.4, 3.6, 9.6). */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/rare.h"
#include <string.h>

static enum raft_message_type response_to(enum raft_message_type type)
{
    return type == RAFT_MSG_VOTE ? RAFT_MSG_VOTE_RESP : RAFT_MSG_PRE_VOTE_RESP;
}

static void ask_for_vote(struct raft *r, uint64_t id, uint64_t term,
                         enum raft_message_type type, enum campaign campaign)
{
    if (id == r->id) {
        /* The candidate's own vote, like any other, counts only once it is on
         * disk. */
        core_send(r, (struct raft_message){
                         .type = response_to(type), .to = id, .term = term});
        return;
    }
    struct entry_id last = rlog_last_id(&r->log);
    INFO(r,
         "%" PRIx64 " [logterm: %" PRIu64 ", index: %" PRIu64
         "] sent %s request to %" PRIx64 " at term %" PRIu64,
         r->id, last.term, last.index, raft_message_type_name(type), id,
         r->term);
    struct shared *context = NULL;
    /* With check_quorum, voters ignore vote requests while they have contact
     * with a leader. This context overrides that, because the leader requested
     * the election. */
    if (campaign == CAMPAIGN_TRANSFER) {
        static const char force[] = CAMPAIGN_TRANSFER_CONTEXT;
        context = shared_new(sizeof(force) - 1);
        memcpy(context->data, force, sizeof(force) - 1);
    }
    core_send(r,
              (struct raft_message){.type = type,
                                    .to = id,
                                    .term = term,
                                    .index = last.index,
                                    .log_term = last.term,
                                    .commit = r->config.commitless_vote_requests
                                                  ? 0
                                                  : r->log.committed,
                                    .context = context});
}

static void campaign_now(struct raft *r, enum campaign campaign)
{
    uint64_t term;
    enum raft_message_type type;
    /* A pre-vote requests votes for the next term without entering it. A member
     * that cannot win therefore does not disrupt the current leader
     * (dissertation, 9.6). */
    if (campaign == CAMPAIGN_PRE) {
        core_become_pre_candidate(r);
        type = RAFT_MSG_PRE_VOTE;
        term = core_next_term(r);
    } else {
        core_become_candidate(r);
        type = RAFT_MSG_VOTE;
        term = r->term;
    }
    for (size_t i = 0; i < r->trk.count; i++) {
        uint64_t id = r->trk.progress[i].id;
        if (tracker_is_voter(&r->trk, id))
            ask_for_vote(r, id, term, type, campaign);
    }
}

void core_hup(struct raft *r, enum campaign campaign)
{
    if (r->role == RAFT_LEADER) {
        DEBUG(r, "%" PRIx64 " ignoring MsgHup because already leader", r->id);
        return;
    }
    /* A learner, a removed member or one that is installing a snapshot must not
     * campaign. */
    if (!core_promotable(r)) {
        WARN(r, "%" PRIx64 " is unpromotable and can not campaign", r->id);
        return;
    }
    /* An unapplied change might remove this member from the voters. */
    if (rlog_has_conf_change(&r->log, r->log.applied,
                             core_storable_commit(r))) {
        WARN(r,
             "%" PRIx64 " cannot campaign at term %" PRIu64
             " since there are still pending configuration changes to apply",
             r->id, r->term);
        return;
    }
    INFO(r, "%" PRIx64 " is starting a new election at term %" PRIu64, r->id,
         r->term);
    campaign_now(r, campaign);
}

void raft_campaign(struct raft *r)
{
    core_hup(r, r->config.pre_vote ? CAMPAIGN_PRE : CAMPAIGN_ELECTION);
}

void raft_pre_campaign(struct raft *r)
{
    core_hup(r, CAMPAIGN_PRE);
}

static void log_vote(struct raft *r, const struct raft_message *m,
                     const char *what, const char *preposition)
{
    struct entry_id last = rlog_last_id(&r->log);
    INFO(r,
         "%" PRIx64 " [logterm: %" PRIu64 ", index: %" PRIu64 ", vote: %" PRIx64
         "] %s %s %s %" PRIx64 " [logterm: %" PRIu64 ", index: %" PRIu64
         "] at term %" PRIu64,
         r->id, last.term, last.index, r->vote, what,
         raft_message_type_name(m->type), preposition, m->from, m->log_term,
         m->index, r->term);
}

/* After a removal has lowered the quorum, the voter with the longest log may not know of that
 * commit. It would then need more votes than remain, and refuse every voter that knows. It
 * therefore takes the commit from a candidate whose last entry it has, as from an empty append. */
static void learn_conf_change_commit(struct raft *r,
                                     const struct raft_message *m)
{
    if (r->role == RAFT_LEADER || m->commit > m->index ||
        !rlog_matches(&r->log, (struct entry_id){m->log_term, m->index}) ||
        !rlog_has_conf_change(&r->log, r->log.committed, m->commit))
        return;
    rlog_commit_to(&r->log, m->commit);
    /* The change might remove this member, so its own campaign ends. */
    if (r->role != RAFT_FOLLOWER)
        core_become_follower(r, r->term, RAFT_NONE);
}

void core_handle_vote(struct raft *r, const struct raft_message *m)
{
    learn_conf_change_commit(r, m);
    /* This member can vote in three cases: it repeats its vote; it has not
     * voted and knows no leader in this term; or the request is a pre-vote for
     * a later term. Learners vote too, because the candidate may already know
     * of their promotion. */
    bool can_vote = r->vote == m->from ||
                    (r->vote == RAFT_NONE && r->leader == RAFT_NONE) ||
                    (m->type == RAFT_MSG_PRE_VOTE && m->term > r->term);
    struct entry_id theirs = {m->log_term, m->index};
    /* A candidate with a less up-to-date log may lack committed entries, so it
     * is rejected (dissertation, 3.6.1). */
    if (!can_vote || !rlog_up_to_date(&r->log, theirs)) {
        MARK_RARE("raft: vote rejected");
        log_vote(r, m, "rejected", "from");
        /* A vote response must carry a nonzero term, so no rejection is sent in
         * term 0. */
        if (r->term == 0)
            return;
        core_send(r, (struct raft_message){.type = response_to(m->type),
                                           .to = m->from,
                                           .term = r->term,
                                           .reject = true});
        return;
    }
    log_vote(r, m, "cast", "for");
    /* The response carries the request's term. During a pre-vote, this member's
     * term can be below the pre-candidate's, and the pre-candidate would drop a
     * response with that term. */
    core_send(r, (struct raft_message){.type = response_to(m->type),
                                       .to = m->from,
                                       .term = m->term});
    /* Only a real vote is recorded. The election timer restarts, so that the
     * candidate has time to win before this member campaigns. */
    if (m->type == RAFT_MSG_VOTE) {
        r->election_elapsed = 0;
        r->vote = m->from;
    }
}

static void handle_vote_response(struct raft *r, const struct raft_message *m)
{
    const char *name = raft_message_type_name(m->type);
    INFO(r, "%" PRIx64 " received %s%s from %" PRIx64 " at term %" PRIu64,
         r->id, name, m->reject ? " rejection" : "", m->from, r->term);
    votes_record(&r->trk.votes, m->from, !m->reject);
    unsigned granted;
    unsigned rejected;
    enum vote_result result = tracker_tally(&r->trk, &granted, &rejected);
    INFO(r, "%" PRIx64 " has received %u %s votes and %u vote rejections",
         r->id, granted, name, rejected);
    /* The vote is lost once so many voters have rejected the request that the
     * others cannot form a quorum. */
    if (result == VOTE_LOST) {
        MARK_RARE("raft: majority rejects a candidate");
        core_become_follower(r, r->term, RAFT_NONE);
    } else if (result == VOTE_WON && r->role == RAFT_PRE_CANDIDATE) {
        campaign_now(r, CAMPAIGN_ELECTION);
    } else if (result == VOTE_WON) {
        core_become_leader(r);
        core_bcast_append(r);
    }
}

/* Returns true for a granted vote that arrives after this candidate has timed
 * out and become a pre-candidate. A vote waits for the voter's sync, which may
 * take longer than the election timeout. Counting a late vote is as safe as a
 * longer timeout, because a pre-vote changes neither the term, the vote nor the
 * log. */
static bool is_late_vote(const struct raft *r, const struct raft_message *m)
{
    return r->was_candidate && m->type == RAFT_MSG_VOTE_RESP && !m->reject &&
           votes_of(&r->earlier_votes, m->from) < 0;
}

/* A granted pre-vote names the term that it is for. One for the current term has already
 * led to that term. On slow disks, counting it again would end each term before its votes arrive. */
static bool is_spent_pre_vote(const struct raft *r,
                              const struct raft_message *m)
{
    return m->type == RAFT_MSG_PRE_VOTE_RESP && !m->reject &&
           m->term <= r->term;
}

int core_step_candidate(struct raft *r, const struct raft_message *m)
{
    if (is_spent_pre_vote(r, m))
        return 0;
    if (is_late_vote(r, m)) {
        MARK_RARE("raft: vote arrives after the candidate's timeout");
        core_resume_candidacy(r);
    }

    enum raft_message_type mine = r->role == RAFT_PRE_CANDIDATE
                                      ? RAFT_MSG_PRE_VOTE_RESP
                                      : RAFT_MSG_VOTE_RESP;
    if (m->type == mine) {
        handle_vote_response(r, m);
        return 0;
    }
    switch (m->type) {
    case RAFT_MSG_PROP:
        INFO(r, "%" PRIx64 " no leader at term %" PRIu64 "; dropping proposal",
             r->id, r->term);
        return ERR_AGAIN;
    /* An append, heartbeat or snapshot shows that another member has won this
     * term (dissertation, 3.4). */
    case RAFT_MSG_APP:
        core_become_follower(r, m->term, m->from);
        core_handle_append(r, m);
        return 0;
    case RAFT_MSG_HEARTBEAT:
        core_become_follower(r, m->term, m->from);
        core_handle_heartbeat(r, m);
        return 0;
    case RAFT_MSG_SNAP:
        core_become_follower(r, m->term, m->from);
        core_handle_snapshot(r, m);
        return 0;
    case RAFT_MSG_TIMEOUT_NOW:
        DEBUG(r,
              "%" PRIx64 " [term %" PRIu64
              " state %s] ignored MsgTimeoutNow from %" PRIx64,
              r->id, r->term, raft_role_name(r->role), m->from);
        return 0;
    default:
        return 0;
    }
}
