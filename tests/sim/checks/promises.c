/* Implements promises.h. */
#include "promises.h"

#include "chorad/base/check.h"
#include "faults/clone.h"
#include "faults/volume.h"
#include "node/internal.h"
#include "rules.h"
#include "system/disk.h"
#include "system/member.h"

#define DIRECTORIES_MAX 256

struct promise {
    uint64_t term;
    uint64_t vote_term;
    uint64_t vote;
    uint64_t log_term; /* in this term, the log has reached log_index */
    uint64_t log_index;
};

/* Who has made a promise. Two promises of a directory can contradict each other only if
 * their makers differ. */
struct maker {
    unsigned losses; /* of its term or vote, before the promise */
    bool is_clone;
};

/* The highest index that a directory has acknowledged in a term. */
struct ack {
    struct maker maker;
    uint64_t term;
    uint64_t index;
    bool is_forgotten;
    struct ack *earlier;
};

struct vote {
    struct maker maker;
    uint64_t term;
    uint64_t candidate;
    struct vote *earlier;
};

struct directory {
    uint64_t id;
    uint64_t
        committed_before; /* the cluster's commit index when it was created */
    struct promise promise;
    bool has_forgotten;
    unsigned losses;
    struct ack *acks;
    struct vote *votes;
};

static struct directory directories[DIRECTORIES_MAX];
static size_t directory_count;
static struct {
    const struct directory *directory;
    /* The store's index; lowered if the reopened store has less. */
    uint64_t flushed;
    /* After its store did not open: the index that it needs before it may vote. */
    uint64_t owed;
} last_run[SIM_SLOTS];

static struct directory *find_directory(uint64_t id)
{
    for (size_t i = directory_count; i-- > 0;)
        if (directories[i].id == id)
            return &directories[i];
    CHECK(directory_count < DIRECTORIES_MAX);
    directories[directory_count] =
        (struct directory){.id = id, .committed_before = rules_committed()};
    return &directories[directory_count++];
}

uint64_t promises_directory(const struct life *life)
{
    return identity_directory(standing_identity(life->node->standing),
                              life->node->domain.member_id);
}

static struct directory *directory_of(const struct life *life)
{
    return find_directory(promises_directory(life));
}

/* The mark is on the volume, because that may be unmounted before the next startup. */
void promises_may_forget(unsigned slot)
{
    struct file *wal_dir = disk_find(volume_wal_dir(slot));

    if (wal_dir != NULL)
        wal_dir->forgetful = true;
    last_run[slot].owed = 0;
}

void promises_store_replaced(unsigned slot)
{
    last_run[slot].owed = 0;
}

/* The member may start again with a short log, but it knows that this may be so. It owes
 * the committed entries that it has acknowledged or applied. */
static void note_unreadable_store(unsigned slot)
{
    uint64_t acknowledged = last_run[slot].directory->promise.log_index;
    uint64_t committed = rules_committed();

    last_run[slot].owed =
        sim_max(sim_max(last_run[slot].owed, last_run[slot].flushed),
                acknowledged < committed ? acknowledged : committed);
}

void promises_store_opened(unsigned slot, struct store *store)
{
    uint64_t index;
    uint64_t term;

    if (last_run[slot].directory == NULL)
        return;
    if (store == NULL) {
        note_unreadable_store(slot);
        return;
    }
    store_consistent_index(store, &index, &term);
    if (last_run[slot].flushed > index)
        last_run[slot].flushed = index;
    /* A repair has opened the damaged store with fewer checks, and compares the WAL. */
    if (member_is_damaged(member_at(slot)))
        last_run[slot].owed = 0;
}

bool promises_were_forgotten(const struct life *life)
{
    return directory_of(life)->has_forgotten || clone_is(life);
}

static bool is_same_maker(struct maker a, struct maker b)
{
    return a.losses == b.losses && a.is_clone == b.is_clone;
}

static _Noreturn void excuse(struct maker a, struct maker b,
                             enum sim_excuse forgotten)
{
    sim_unavoidable(a.is_clone != b.is_clone ? EXCUSE_CLONE : forgotten);
}

static void record_ack(struct directory *d, struct ack ack)
{
    struct ack *last = d->acks;

    if (last != NULL && last->term == ack.term &&
        is_same_maker(last->maker, ack.maker) && !last->is_forgotten) {
        last->index = sim_max(last->index, ack.index);
        return;
    }
    ack.earlier = last;
    d->acks = mem_alloc(sizeof(ack));
    *d->acks = ack;
}

static void record_vote(struct directory *d, struct vote vote)
{
    vote.earlier = d->votes;
    d->votes = mem_alloc(sizeof(vote));
    *d->votes = vote;
}

/* The maker supports the leader of this term. It may have elected a later one. */
static void excuse_deposed_leader(const struct directory *d, struct maker maker,
                                  uint64_t term)
{
    if (!d->has_forgotten)
        return;
    for (const struct vote *v = d->votes; v != NULL; v = v->earlier)
        if (v->term > term && rules_leader_of(v->term) == v->candidate &&
            !is_same_maker(v->maker, maker))
            excuse(v->maker, maker, EXCUSE_FORGOTTEN_TERM);
}

void promises_logged(const struct life *life, uint64_t term, uint64_t index)
{
    struct directory *d = directory_of(life);
    struct maker maker = {d->losses, clone_is(life)};
    struct promise *p = &d->promise;

    excuse_deposed_leader(d, maker, term);
    record_ack(d, (struct ack){maker, term, index});
    if (maker.is_clone)
        return;
    p->term = sim_max(p->term, term);
    p->log_index = p->log_term == term ? sim_max(p->log_index, index) : index;
    p->log_term = term;
}

static void promise_vote(const struct life *life, uint64_t term, uint64_t vote)
{
    struct directory *d = directory_of(life);
    struct promise *p = &d->promise;
    uint64_t last_index = engine_last_index(life->node->engine);

    SIM_RULE(
        last_index >= last_run[life->slot].owed,
        "%u votes with a WAL that it could not check, and that ends at %" PRIu64
        " instead of %" PRIu64,
        life->slot, last_index, last_run[life->slot].owed);
    record_vote(d, (struct vote){{d->losses}, term, vote});
    SIM_RULE(p->vote_term != term || p->vote == vote,
             "%u votes twice in term %" PRIu64, life->slot, term);
    p->term = sim_max(p->term, term);
    p->vote_term = term;
    p->vote = vote;
}

static bool follows_leader(const struct raft_message *m)
{
    return (m->type == RAFT_MSG_APP_RESP ||
            m->type == RAFT_MSG_HEARTBEAT_RESP) &&
           rules_leader_of(m->term) == m->to;
}

static bool acknowledges(const struct raft_message *m)
{
    return m->type == RAFT_MSG_APP_RESP && !m->reject && m->index > 0;
}

/* Returns the candidate that the message votes for, or 0. */
static uint64_t candidate_of(const struct raft_message *m)
{
    if (m->type == RAFT_MSG_VOTE)
        return m->from;
    return m->type == RAFT_MSG_VOTE_RESP && !m->reject ? m->to : 0;
}

void promises_sent(const struct life *life, const struct raft_message *m)
{
    const struct directory *d = directory_of(life);

    if (clone_is(life))
        return;
    if (follows_leader(m))
        excuse_deposed_leader(d, (struct maker){d->losses}, m->term);
    if (acknowledges(m))
        promises_logged(life, m->term, m->index);
    else if (candidate_of(m) != 0)
        promise_vote(life, m->term, candidate_of(m));
}

void promises_clone_sent(uint64_t directory, const struct raft_message *m)
{
    struct directory *d = find_directory(directory);
    struct maker maker = {d->losses, .is_clone = true};

    d->has_forgotten = true;
    if (follows_leader(m))
        excuse_deposed_leader(d, maker, m->term);
    if (acknowledges(m))
        record_ack(d, (struct ack){maker, m->term, m->index});
    else if (candidate_of(m) != 0)
        record_vote(d, (struct vote){maker, m->term, candidate_of(m)});
}

/* Clears the promises that the WAL has lost. The others stay in force. */
static void forget(struct directory *d, const struct raft *raft,
                   const struct raft_status *st)
{
    struct promise *p = &d->promise;
    uint64_t last_index = raft_last_index(raft);
    uint64_t last_term = 0;

    if (st->term < p->term ||
        (st->term == p->vote_term && st->vote != p->vote)) {
        d->losses++;
        p->term = p->vote_term = p->vote = 0;
    }
    if (st->term < p->log_term || last_index < p->log_index)
        p->log_term = p->log_index = 0;
    (void)raft_term_at(raft, last_index, &last_term);
    for (struct ack *a = d->acks; a != NULL; a = a->earlier)
        a->is_forgotten |= last_index < a->index || last_term < a->term;
    d->has_forgotten = true;
}

void promises_booted(const struct life *life)
{
    struct directory *d = directory_of(life);
    struct file *wal_dir = disk_find(volume_wal_dir(life->slot));
    const struct promise *p = &d->promise;
    uint64_t last_index = engine_last_index(life->node->engine);
    struct raft_status st;

    if (clone_is(life))
        return;
    if (d != last_run[life->slot].directory)
        last_run[life->slot].flushed = last_run[life->slot].owed = 0;
    raft_status(engine_raft(life->node->engine), &st);
    SIM_RULE(last_index >= last_run[life->slot].flushed,
             "%u starts with a log up to %" PRIu64
             ", although its store had reached %" PRIu64,
             life->slot, last_index, last_run[life->slot].flushed);
    if (wal_dir->forgetful)
        forget(d, engine_raft(life->node->engine), &st);
    wal_dir->forgetful = false;
    SIM_RULE(st.term >= p->term,
             "%u has been in term %" PRIu64 ", now knows of %" PRIu64,
             life->slot, p->term, st.term);
    SIM_RULE(st.term != p->vote_term || st.vote == p->vote,
             "%u has forgotten its vote in term %" PRIu64, life->slot, st.term);
    SIM_RULE(st.term != p->log_term || last_index >= p->log_index,
             "%u has acknowledged index %" PRIu64 " in term %" PRIu64
             ", its log ends at %" PRIu64,
             life->slot, p->log_index, p->log_term, last_index);
}

void promises_served(const struct life *life)
{
    SIM_RULE(rules_have_ended() ||
                 engine_applied(life->node->engine) >=
                     directory_of(life)->committed_before ||
                 promises_were_forgotten(life),
             "%u serves clients from a new directory that has not caught up",
             life->slot);
}

void promises_step(const struct life *life)
{
    last_run[life->slot].directory = directory_of(life);
    last_run[life->slot].flushed =
        store_flushed_index(life->node->domain.store);
    if (node_has_caught_up(life->node) && node_refusal(life->node) == NULL)
        promises_served(life);
}

static void excuse_second_vote(const struct directory *d,
                               const struct vote *second)
{
    for (const struct vote *v = d->votes; v != NULL; v = v->earlier)
        if (v->term == second->term &&
            v->candidate == rules_leader_of(v->term) &&
            !is_same_maker(v->maker, second->maker))
            excuse(v->maker, second->maker, EXCUSE_FORGOTTEN_VOTE);
}

void promises_excuse_second_leader(uint64_t term, uint64_t id)
{
    for (const struct directory *d = directories;
         d < directories + directory_count; d++)
        for (const struct vote *v = d->votes; v != NULL; v = v->earlier)
            if (v->term == term && v->candidate == id)
                excuse_second_vote(d, v);
}

static void excuse_vote(const struct directory *d, const struct vote *vote,
                        uint64_t term, uint64_t index)
{
    for (const struct ack *a = d->acks; a != NULL; a = a->earlier)
        if (a->term >= term && a->term < vote->term && a->index >= index &&
            (a->is_forgotten || !is_same_maker(a->maker, vote->maker)))
            excuse(a->maker, vote->maker, EXCUSE_FORGOTTEN_ENTRY);
}

void promises_excuse_lost_entry(const struct life *life, uint64_t term,
                                uint64_t index)
{
    struct raft_status st;

    raft_status(engine_raft(life->node->engine), &st);
    for (const struct directory *d = directories;
         d < directories + directory_count; d++)
        for (const struct vote *v = d->votes; v != NULL; v = v->earlier)
            if (v->term == st.term && v->candidate == st.id)
                excuse_vote(d, v, term, index);
}
