/* Checks each message and its term, and dispatches it to its handler. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/rare.h"
#include <string.h>

/* Returns true if a vote request must be ignored because this member has had
 * recent contact with a leader. This keeps a partitioned or removed member from
 * disrupting the cluster. */
static bool ignored_for_lease(struct raft *r, const struct raft_message *m)
{
    if (!message_is_vote_request(m->type))
        return false;
    static const char force[] = CAMPAIGN_TRANSFER_CONTEXT;
    bool forced = m->context != NULL && m->context->len == sizeof(force) - 1 &&
                  memcmp(m->context->data, force, sizeof(force) - 1) == 0;
    bool in_lease = r->config.check_quorum && r->leader != RAFT_NONE &&
                    r->election_elapsed < r->config.election_tick;
    if (forced || !in_lease)
        return false;
    struct entry_id last = rlog_last_id(&r->log);
    INFO(r,
         "%" PRIx64 " [logterm: %" PRIu64 ", index: %" PRIu64 ", vote: %" PRIx64
         "] ignored %s from %" PRIx64 " [logterm: %" PRIu64 ", index: %" PRIu64
         "] at term %" PRIu64 ": lease is not expired (remaining ticks: %u)",
         r->id, last.term, last.index, r->vote, raft_message_type_name(m->type),
         m->from, m->log_term, m->index, r->term,
         r->config.election_tick - r->election_elapsed);
    return true;
}

/* Handles a message's higher term. Returns false if the message must be
 * dropped. */
static bool step_higher_term(struct raft *r, const struct raft_message *m)
{
    if (ignored_for_lease(r, m))
        return false;
    /* A pre-vote request or grant names a term that the pre-candidate has not
     * entered, so it does not change this member's term. */
    if (m->type == RAFT_MSG_PRE_VOTE ||
        (m->type == RAFT_MSG_PRE_VOTE_RESP && !m->reject))
        return true;
    INFO(r,
         "%" PRIx64 " [term: %" PRIu64
         "] received a %s message with higher term from %" PRIx64
         " [term: %" PRIu64 "]",
         r->id, r->term, raft_message_type_name(m->type), m->from, m->term);
    bool from_leader = m->type == RAFT_MSG_APP ||
                       m->type == RAFT_MSG_HEARTBEAT ||
                       m->type == RAFT_MSG_SNAP;
    core_become_follower(r, m->term, from_leader ? m->from : RAFT_NONE);
    return true;
}

static void stable_snapshot(struct raft *r, const struct raft_message *m)
{
    if (m->snapshot == NULL)
        return;
    rlog_stable_snapshot_to(&r->log, m->snapshot->index);
    core_applied_to(r, m->snapshot->index, 0);
}

static void reject_old_pre_vote(struct raft *r, const struct raft_message *m)
{
    /* The rejection carries the current term. Without it, a pre-candidate with
     * a lower term and a longer log could wait forever. */
    struct entry_id last = rlog_last_id(&r->log);
    INFO(r,
         "%" PRIx64 " [logterm: %" PRIu64 ", index: %" PRIu64 ", vote: %" PRIx64
         "] rejected %s from %" PRIx64 " [logterm: %" PRIu64 ", index: %" PRIu64
         "] at term %" PRIu64,
         r->id, last.term, last.index, r->vote, raft_message_type_name(m->type),
         m->from, m->log_term, m->index, r->term);
    core_send(r, (struct raft_message){.type = RAFT_MSG_PRE_VOTE_RESP,
                                       .to = m->from,
                                       .term = r->term,
                                       .reject = true});
}

static void step_lower_term(struct raft *r, const struct raft_message *m)
{
    if ((r->config.check_quorum || r->config.pre_vote) &&
        (m->type == RAFT_MSG_HEARTBEAT || m->type == RAFT_MSG_APP)) {
        /* With check_quorum or pre-vote, this member's campaigns may fail to
         * make the leader of an older term step down. A response that carries
         * the higher term does. */
        core_send(
            r, (struct raft_message){.type = RAFT_MSG_APP_RESP, .to = m->from});
    } else if (m->type == RAFT_MSG_PRE_VOTE) {
        reject_old_pre_vote(r, m);
    } else if (m->type == RAFT_MSG_STORAGE_APPEND_RESP) {
        MARK_RARE("raft: write finishes in a later term");
        /* An append of a later term may be overwriting these entries, so they
         * do not count as durable yet. A written snapshot always does. */
        if (m->index != 0)
            INFO(r,
                 "%" PRIx64 " [term: %" PRIu64
                 "] ignored entry appends from a %s message with lower term "
                 "[term: %" PRIu64 "]",
                 r->id, r->term, raft_message_type_name(m->type), m->term);
        stable_snapshot(r, m);
    } else {
        INFO(r,
             "%" PRIx64 " [term: %" PRIu64
             "] ignored a %s message with lower term from %" PRIx64
             " [term: %" PRIu64 "]",
             r->id, r->term, raft_message_type_name(m->type), m->from, m->term);
    }
}

static int step_by_role(struct raft *r, const struct raft_message *m)
{
    switch (m->type) {
    case RAFT_MSG_STORAGE_APPEND_RESP:
        if (m->index != 0)
            rlog_stable_to(&r->log, (struct entry_id){m->log_term, m->index});
        stable_snapshot(r, m);
        return 0;
    case RAFT_MSG_VOTE:
    case RAFT_MSG_PRE_VOTE:
        core_handle_vote(r, m);
        return 0;
    default:
        break;
    }
    if (r->role == RAFT_LEADER)
        return core_step_leader(r, m);
    if (r->role == RAFT_FOLLOWER)
        return core_step_follower(r, m);
    return core_step_candidate(r, m);
}

int core_step(struct raft *r, const struct raft_message *m)
{
    /* A message with term 0, such as a ReadIndex request or a proposal that
     * etcd forwarded, skips both term checks. */
    if (m->term > r->term && !step_higher_term(r, m))
        return 0;
    if (m->term != 0 && m->term < r->term) {
        step_lower_term(r, m);
        return 0;
    }
    return step_by_role(r, m);
}

static bool entries_follow(const struct raft_message *m)
{
    uint64_t term = m->log_term;
    for (size_t i = 0; i < m->entry_count; i++) {
        if (m->entries[i].index != m->index + 1 + i ||
            m->entries[i].term < term)
            return false;
        term = m->entries[i].term;
    }
    return term <= m->term;
}

/* Returns true for types whose `from` can be this member. A member sends its
 * append and vote responses to itself once they are durable. A request that it
 * forwarded can return if it has become leader. A transfer request names its
 * target in `from`. */
static bool may_be_own(enum raft_message_type type)
{
    return type == RAFT_MSG_APP_RESP || message_is_vote_response(type) ||
           type == RAFT_MSG_PROP || type == RAFT_MSG_READ_INDEX ||
           type == RAFT_MSG_TRANSFER_LEADER;
}

static bool types_known(const struct raft_message *m)
{
    for (size_t i = 0; i < m->entry_count; i++)
        if ((unsigned)m->entries[i].type > RAFT_ENTRY_CONF_CHANGE_V2)
            return false;
    return true;
}

static bool well_formed(const struct raft *r, const struct raft_message *m)
{
    if ((unsigned)m->type >= RAFT_MSG_TYPES || m->from == RAFT_NONE ||
        (m->from == r->id && !may_be_own(m->type)) || !types_known(m))
        return false;
    switch (m->type) {
    /* The handlers assume that these conditions hold. */
    case RAFT_MSG_PROP:
        return m->entry_count > 0;
    case RAFT_MSG_APP:
        return m->term > 0 && entries_follow(m);
    case RAFT_MSG_SNAP:
        return m->term > 0 && m->snapshot != NULL;
    case RAFT_MSG_VOTE:
    case RAFT_MSG_PRE_VOTE:
    case RAFT_MSG_HEARTBEAT:
        return m->term > 0;
    case RAFT_MSG_READ_INDEX:
    case RAFT_MSG_READ_INDEX_RESP:
        return m->entry_count == 1 && m->entries[0].len > 0;
    default:
        return true;
    }
}

int raft_step(struct raft *r, const struct raft_message *m)
{
    bool from_disk = m->type == RAFT_MSG_STORAGE_APPEND_RESP &&
                     m->from == RAFT_APPEND_THREAD;
    /* Of the local message types, only the completion of a disk write is
     * accepted here. A peer must not be able to trigger the others. */
    if (raft_message_is_local(m->type) && !from_disk)
        return ERR_INVALID;
    if (!well_formed(r, m))
        return ERR_INVALID;
    /* A response can arrive after its sender was removed. */
    if (message_is_response(m->type) && !from_disk &&
        tracker_find(&r->trk, m->from) == NULL)
        return ERR_MEMBER_NOT_FOUND;
    return core_step(r, m);
}
