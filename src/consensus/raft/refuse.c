/* Rejects messages that no correct member sends, whatever failures it or the
 * network had: lost, late, duplicated, reordered and stale messages are all
 * valid. If accepted, an invalid message could fail an assertion of the Raft
 * core (CHECK, logger_fatal), corrupt its state, or waste time or memory. */
#include "internal.h"

#include "confchange.h"

/* Upper bound for terms and indexes. No real cluster counts that high, and
 * adding two such numbers cannot overflow. */
#define TERM_OR_INDEX_MAX (UINT64_C(1) << 62)
/* Maximum amount by which a message's term may exceed this member's: one
 * election per millisecond for 34 years. It keeps a single message from
 * exhausting the range of terms. */
#define TERMS_AHEAD_MAX (UINT64_C(1) << 40)
/* Maximum bytes in a context. etcd's contexts have 8 bytes or are
 * "CampaignTransfer". A long one would be costly, because an etcd 3.6 leader
 * repeats the context of the newest waiting read in its heartbeats. */
#define CONTEXT_MAX 1024
/* Maximum ids in a snapshot's configuration. Restoring one takes time that is
 * at least quadratic in their number. */
#define MEMBERS_MAX 1024

static bool is_from_leader(enum raft_message_type type)
{
    return type == RAFT_MSG_APP || type == RAFT_MSG_HEARTBEAT ||
           type == RAFT_MSG_SNAP || type == RAFT_MSG_TIMEOUT_NOW ||
           type == RAFT_MSG_READ_INDEX_RESP;
}

/* Returns true for types that members forward. Such a message can arrive at the
 * member that its `from` names. */
static bool is_passed_on(enum raft_message_type type)
{
    return type == RAFT_MSG_PROP || type == RAFT_MSG_READ_INDEX ||
           type == RAFT_MSG_TRANSFER_LEADER;
}

/* ---- checks for messages of any term ------------------------------------- */

static const char *wrong_envelope(const struct raft *r,
                                  const struct raft_message *m)
{
    if ((unsigned)m->type >= RAFT_MSG_TYPES)
        return "unknown-type";
    if (raft_message_is_local(m->type) || m->type == RAFT_MSG_FORGET_LEADER)
        return "local-type";
    if (m->to != r->id)
        return "wrong-receiver";
    if (m->from == RAFT_NONE || m->from >= RAFT_APPLY_THREAD)
        return "no-sender";
    if (m->from == r->id && !is_passed_on(m->type))
        return "own-message";
    return NULL;
}

static bool numbers_fit(const struct raft_message *m)
{
    if (m->term > TERM_OR_INDEX_MAX || m->log_term > TERM_OR_INDEX_MAX ||
        m->index > TERM_OR_INDEX_MAX || m->commit > TERM_OR_INDEX_MAX ||
        m->reject_hint > TERM_OR_INDEX_MAX)
        return false;
    return m->snapshot == NULL || (m->snapshot->index <= TERM_OR_INDEX_MAX &&
                                   m->snapshot->term <= TERM_OR_INDEX_MAX);
}

/* Checks the message's term. A ReadIndex request has no term, and a proposal or
 * transfer request may have none. Every other message must have one. */
static const char *wrong_term(const struct raft *r,
                              const struct raft_message *m)
{
    if (m->type == RAFT_MSG_READ_INDEX)
        return m->term != 0 ? "term-of-a-request" : NULL;
    /* A proposal is sent to the leader of its term, so the recipient cannot be
     * in an earlier term. */
    if (m->type == RAFT_MSG_PROP)
        return m->term > r->term ? "term-too-far" : NULL;
    if (m->term == 0 && m->type != RAFT_MSG_TRANSFER_LEADER)
        return "no-term";
    return m->term > r->term + TERMS_AHEAD_MAX ? "term-too-far" : NULL;
}

static const char *impossible_entries(const struct raft_message *m)
{
    uint64_t term = m->log_term;
    for (size_t i = 0; i < m->entry_count; i++) {
        const struct raft_entry *e = &m->entries[i];
        if ((unsigned)e->type > RAFT_ENTRY_CONF_CHANGE_V2)
            return "unknown-entry-type";
        if (m->type != RAFT_MSG_APP)
            continue;
        /* A log has no gaps, and its terms never decrease (dissertation,
         * 3.5). */
        if (e->index != m->index + 1 + i || e->term < term)
            return "entries-out-of-order";
        term = e->term;
    }
    return m->type == RAFT_MSG_APP && term > m->term ? "log-ahead-of-term"
                                                     : NULL;
}

static const char *wrong_snapshot(const struct raft_message *m)
{
    const struct raft_snapshot *s = m->snapshot;
    if (s == NULL || s->index == 0 || s->term == 0)
        return "no-snapshot";
    return s->term > m->term ? "log-ahead-of-term" : NULL;
}

static const char *wrong_form(const struct raft_message *m)
{
    if (m->context != NULL && m->context->len > CONTEXT_MAX)
        return "context-too-long";
    switch (m->type) {
    case RAFT_MSG_PROP:
        return m->entry_count == 0 ? "no-entries" : impossible_entries(m);
    case RAFT_MSG_APP:
        return impossible_entries(m);
    case RAFT_MSG_SNAP:
        return wrong_snapshot(m);
    case RAFT_MSG_VOTE:
    case RAFT_MSG_PRE_VOTE:
        return m->log_term > m->term ? "log-ahead-of-term" : NULL;
    case RAFT_MSG_READ_INDEX:
    case RAFT_MSG_READ_INDEX_RESP:
        if (m->entry_count != 1 || m->entries[0].len == 0)
            return "no-context";
        return m->entries[0].len > CONTEXT_MAX ? "context-too-long" : NULL;
    default:
        return NULL;
    }
}

/* ---- checks for messages of this term or a later one --------------------- */

/* Returns true if the sender acts as leader of this term although another
 * leader is known. A term has at most one leader (dissertation, 3.4). */
static bool is_second_leader(const struct raft *r, const struct raft_message *m)
{
    return is_from_leader(m->type) && m->term == r->term &&
           r->leader != RAFT_NONE && m->from != r->leader;
}

/* Returns true if the committed entry at `index` has a different term. A leader
 * of this term or a later one has every committed entry (dissertation,
 * 3.6.3). */
static bool contradicts(const struct raft *r, uint64_t index, uint64_t term)
{
    uint64_t ours;
    return index <= r->log.committed && rlog_term(&r->log, index, &ours) &&
           ours != term;
}

static const char *wrong_append(const struct raft *r,
                                const struct raft_message *m)
{
    if (contradicts(r, m->index, m->log_term))
        return RAFT_CONTRADICTS_COMMITTED;
    for (size_t i = 0;
         i < m->entry_count && m->entries[i].index <= r->log.committed; i++)
        if (contradicts(r, m->entries[i].index, m->entries[i].term))
            return RAFT_CONTRADICTS_COMMITTED;
    return NULL;
}

static bool conf_can_be(const struct raft *r, const struct raft_snapshot *s)
{
    const struct raft_conf_state *cs = &s->conf_state;
    const struct raft_ids *sets[] = {&cs->voters, &cs->learners,
                                     &cs->voters_outgoing, &cs->learners_next};
    size_t count = 0;
    /* Cheap bounds are checked first, so that a peer cannot make this member
     * run a long computation. */
    for (size_t i = 0; i < sizeof(sets) / sizeof(sets[0]); i++) {
        count += sets[i]->count;
        if (sets[i]->count > 0 &&
            sets[i]->ids[sets[i]->count - 1] >= RAFT_APPLY_THREAD)
            return false;
    }
    if (cs->voters.count == 0 || count > MEMBERS_MAX)
        return false;
    struct tracker trk;
    struct errmsg why;
    tracker_init(&trk, r->trk.max_inflight, r->trk.max_inflight_bytes);
    bool can = confchange_restore(&trk, s->index, cs, &why) == 0;
    tracker_close(&trk);
    return can;
}

static const char *wrong_restore(const struct raft *r,
                                 const struct raft_snapshot *s)
{
    /* A snapshot at or below the commit index is never installed, so its
     * configuration needs no check. */
    if (s->index <= r->log.committed)
        return contradicts(r, s->index, s->term) ? RAFT_CONTRADICTS_COMMITTED
                                                 : NULL;
    if (s->term < rlog_term_or_zero(&r->log, r->log.committed))
        return RAFT_CONTRADICTS_COMMITTED;
    return conf_can_be(r, s) ? NULL : "no-configuration";
}

/* Returns true if a heartbeat commits an entry that this member lacks. A
 * heartbeat's commit index is at most the index that this member acknowledged
 * in the leader's term. Those entries and that term are on this member's disk,
 * unless it has lost data. A log that is long enough can still lack one of
 * them: `r->rejected` is an entry of the leader that an append found
 * missing. */
static bool commits_missing_entry(const struct raft *r,
                                  const struct raft_message *m)
{
    if (m->commit > (m->term > r->term ? 0 : rlog_last(&r->log)))
        return true;
    return m->term == r->rejected_in_term && m->commit >= r->rejected.index &&
           r->rejected.index > r->log.committed &&
           !rlog_matches(&r->log, r->rejected);
}

static const char *wrong_in_term(const struct raft *r,
                                 const struct raft_message *m)
{
    if (is_second_leader(r, m))
        return "second-leader";
    switch (m->type) {
    case RAFT_MSG_APP:
        return wrong_append(r, m);
    case RAFT_MSG_SNAP:
        return wrong_restore(r, m->snapshot);
    case RAFT_MSG_HEARTBEAT:
        return commits_missing_entry(r, m) ? RAFT_COMMIT_BEYOND_LOG : NULL;
    case RAFT_MSG_APP_RESP:
        /* A leader's log only grows during its term, and a response refers to
         * an index in that log. */
        return r->role == RAFT_LEADER && m->term == r->term &&
                       m->index > rlog_last(&r->log)
                   ? "acknowledges-beyond-log"
                   : NULL;
    case RAFT_MSG_TIMEOUT_NOW:
        return m->from != r->leader && tracker_find(&r->trk, m->from) == NULL
                   ? "stranger"
                   : NULL;
    default:
        return NULL;
    }
}

const char *raft_refusal(const struct raft *r, const struct raft_message *m)
{
    const char *why = wrong_envelope(r, m);
    if (why == NULL && !numbers_fit(m))
        why = "number-too-large";
    if (why == NULL)
        why = wrong_term(r, m);
    if (why == NULL)
        why = wrong_form(m);
    if (why == NULL && m->term >= r->term)
        why = wrong_in_term(r, m);
    return why;
}
