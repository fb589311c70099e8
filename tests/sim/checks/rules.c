/* The rules at work: what each member holds is compared with what any member
 * has shown before, so that the first step that breaks one ends the run. */
#include "rules.h"
#include "chorad/base/check.h"
#include "chorad/base/crc32c.h"
#include "chorad/base/pb.h"
#include "chorad/feed.h"
#include "faults/clone.h"
#include "faults/nemesis.h"
#include "keys.h"
#include "node/internal.h"
#include "promises.h"
#include "sizes.h"
#include "system/disk.h"
#include "system/member.h"
#include "system/net.h"
#include <stdlib.h>
#include <string.h>

static bool one_history = true;

void rules_end(void)
{
    one_history = false;
}

bool rules_have_ended(void)
{
    return !one_history;
}

/* ---- the committed log -------------------------------------------------- */

struct committed {
    uint64_t term; /* 0: not known */
    /* The term of the first member that was seen to have committed it. */
    uint64_t in_term;
    uint32_t crc;
    /* After it; 0: not known. */
    int64_t revision;
    uint64_t conf;
};

static struct committed *entries; /* by index */
static size_t entry_cap;
static uint64_t newest;

static struct committed *committed_at(uint64_t index)
{
    if (index >= entry_cap) {
        size_t cap = entry_cap ? entry_cap : 256;
        while (cap <= index)
            cap *= 2;
        entries = mem_realloc(entries, cap * sizeof(*entries));
        memset(entries + entry_cap, 0, (cap - entry_cap) * sizeof(*entries));
        entry_cap = cap;
    }
    return &entries[index];
}

static uint32_t crc_of(const struct raft_entry *e)
{
    uint8_t type = (uint8_t)e->type;

    return crc32c(crc32c(0, &type, 1), e->data, e->len);
}

/* ---- entries by term and index ------------------------------------------ */

struct logged {
    uint64_t term;
    uint64_t index;
    uint32_t crc;
};

static struct logged *logged;
static size_t logged_cap;
static size_t logged_count;

static struct logged *logged_slot(struct logged *table, size_t cap,
                                  uint64_t term, uint64_t index)
{
    size_t at = (size_t)((term * UINT64_C(0x9e3779b97f4a7c15) + index) *
                             UINT64_C(0xff51afd7ed558ccd) >>
                         20);

    for (;; at++) {
        struct logged *slot = &table[at & (cap - 1)];
        if (slot->term == 0 || (slot->term == term && slot->index == index))
            return slot;
    }
}

static void grow_logged(void)
{
    size_t cap = logged_cap ? logged_cap * 2 : 1024;
    struct logged *table = mem_zalloc(cap * sizeof(*table));

    for (size_t i = 0; i < logged_cap; i++)
        if (logged[i].term != 0)
            *logged_slot(table, cap, logged[i].term, logged[i].index) =
                logged[i];
    free(logged);
    logged = table;
    logged_cap = cap;
}

static void check_logged(const struct raft_entry *e)
{
    struct logged *slot;

    if (logged_count * 2 >= logged_cap)
        grow_logged();
    slot = logged_slot(logged, logged_cap, e->term, e->index);
    if (slot->term == 0) {
        *slot = (struct logged){e->term, e->index, crc_of(e)};
        logged_count++;
    }
    SIM_RULE(slot->crc == crc_of(e),
             "two entries at term %" PRIu64 ", index %" PRIu64, e->term,
             e->index);
}

/* Of each log, the change of the configuration that it doesn't call committed;
 * 0: none. */
static struct {
    const struct life *life;
    uint64_t index;
} open_change[SIM_SLOTS];

/* A leader proposes a change only when it has applied the one before. A member
 * whose log doesn't say so would begin with the configuration before both, and
 * could elect a second leader with it. */
static void check_changes(const struct wal_batch *batch)
{
    uint64_t *open = &open_change[sim.life->slot].index;
    uint64_t commit = batch->hard_state != NULL ? batch->hard_state->commit : 0;

    /* The WAL may be another one. */
    if (open_change[sim.life->slot].life != sim.life &&
        member_at(sim.life->slot)->was_harmed)
        *open = 0;
    open_change[sim.life->slot].life = sim.life;
    for (size_t i = 0; i < batch->entry_count; i++) {
        const struct raft_entry *e = &batch->entries[i];
        /* Overwritten, or lost in a crash. */
        if (e->index <= *open)
            *open = 0;
        if (e->type == RAFT_ENTRY_NORMAL || e->index <= commit)
            continue;
        SIM_RULE(*open <= commit,
                 "%u logs a change of the configuration at %" PRIu64
                 ", and not that the one at %" PRIu64 " is committed",
                 sim.life->slot, e->index, *open);
        *open = e->index;
    }
    if (*open <= commit)
        *open = 0;
}

/* An added member that has a founder's settings and reaches no peer begins a log of its
 * own. --bootstrap-require-all must keep it out of Raft. */
static bool may_found_alone(unsigned slot)
{
    return member_settings.resizable && slot >= member_settings.first_members;
}

SIM_WRAP(int, wal_append, struct wal *wal, const struct wal_batch *batch,
         struct errmsg *msg)
{
    for (size_t i = 0; one_history && i < batch->entry_count; i++)
        if (batch->entries[i].term > 1 || !may_found_alone(sim.life->slot))
            check_logged(&batch->entries[i]);
    if (one_history)
        check_changes(batch);
    return __real_wal_append(wal, batch, msg);
}

/* ---- terms -------------------------------------------------------------- */

#define TERMS_MAX 4096

static uint64_t leaders[TERMS_MAX];
static uint64_t latest_led_term;

uint64_t rules_latest_led_term(void)
{
    return latest_led_term;
}

uint64_t rules_leader_of(uint64_t term)
{
    return term < TERMS_MAX ? leaders[term] : 0;
}

/* ---- leaders that are heard --------------------------------------------- */

/* From whom each member has had a leader's messages without a break, and since
 * when. One that leads hears itself. */
static struct {
    const struct life *life;
    uint64_t leader;
    uint64_t term;
    uint64_t since_ns;
    uint64_t last_ns;
} heard[SIM_SLOTS];

/* When each has asked for pre-votes last, and for which term. */
static struct {
    uint64_t term;
    uint64_t at_ns;
} asked[SIM_SLOTS];

/* Less than the election timeout: nobody stops believing in a leader for it. */
#define BREAK_NS (8 * SIM_S / 10)
/* Longer than any message is under way. */
#define ANSWERS_NS (2 * SIM_S)

static void hear(const struct life *life, uint64_t leader, uint64_t term)
{
    if (heard[life->slot].life != life || heard[life->slot].leader != leader ||
        heard[life->slot].term != term ||
        heard[life->slot].last_ns + BREAK_NS < sim.now_ns) {
        heard[life->slot].life = life;
        heard[life->slot].leader = leader;
        heard[life->slot].term = term;
        heard[life->slot].since_ns = sim.now_ns;
    }
    heard[life->slot].last_ns = sim.now_ns;
}

/* When each slot last had a heartbeat response from each slot. */
static uint64_t responded_ns[SIM_SLOTS][SIM_SLOTS];

/* A rejoin may replace only a silent member. */
SIM_WRAP(void, members_propose_change, struct members *members,
         struct node_change *change, enum cluster_change_type kind,
         char *context)
{
    const struct life *life = net_life(change->id);

    SIM_RULE(kind != CLUSTER_REMOVE || context == NULL || life == NULL ||
                 responded_ns[sim.life->slot][life->slot] + SIM_S < sim.now_ns,
             "%u replaces %u, which it hears", sim.life->slot, life->slot);
    __real_members_propose_change(members, change, kind, context);
}

void rules_arrived(const struct life *life, const struct raft_message *m)
{
    if (m->type == RAFT_MSG_HEARTBEAT_RESP && net_life(m->from) != NULL)
        responded_ns[life->slot][net_life(m->from)->slot] = sim.now_ns;
    if (m->type == RAFT_MSG_APP || m->type == RAFT_MSG_HEARTBEAT)
        hear(life, m->from, m->term);
}

void rules_left(const struct life *life)
{
    heard[life->slot].life = NULL;
}

/* Has heard that leader without a break since before anybody was asked whose
 * answer may count now. */
static bool heard_it(uint64_t id, uint64_t leader, uint64_t term,
                     uint64_t since_ns)
{
    const struct life *life = net_life(id);
    struct raft_status st;

    if (life == NULL || !life->up || heard[life->slot].life != life ||
        heard[life->slot].leader != leader || heard[life->slot].term != term ||
        heard[life->slot].since_ns + ANSWERS_NS >= since_ns ||
        heard[life->slot].last_ns + BREAK_NS < sim.now_ns)
        return false;
    raft_status(engine_raft(life->node->engine), &st);
    /* A leader whose messages arrive, but that gets no answers, steps down. */
    return st.term == term && (id != leader || st.role == RAFT_LEADER);
}

/* Whoever enters a new term had a majority's pre-votes, so that no majority can
 * have heard the leader of the one before all the time. */
static void check_unseated(const struct life *life,
                           const struct raft_message *m)
{
    uint64_t leader = leaders[m->term - 1];
    const struct life *leads = leader != 0 ? net_life(leader) : NULL;
    uint64_t since_ns = asked[life->slot].term == m->term
                            ? asked[life->slot].at_ns
                            : sim.now_ns;
    const struct raft_ids *voters;
    size_t hear_it = 0;

    if (!one_history || !member_settings.pre_vote || m->context != NULL ||
        leads == NULL || !heard_it(leader, leader, m->term - 1, since_ns))
        return;
    /* The clone's pre-vote counts although its original hears the leader. */
    if (clone_stands_in())
        return;
    voters = &raft_conf_state(engine_raft(leads->node->engine))->voters;
    /* What it sent before it was removed still arrives, but isn't listened to. */
    if (!raft_ids_has(voters, leader))
        return;
    for (size_t i = 0; i < voters->count; i++)
        hear_it += heard_it(voters->ids[i], leader, m->term - 1, since_ns);
    SIM_RULE(hear_it < voters->count / 2 + 1,
             "%u enters term %" PRIu64 ", though %zu of %zu hear %u",
             life->slot, m->term, hear_it, voters->count, leads->slot);
}

static bool takes_part_in_raft(const struct raft_message *m)
{
    return m->type == RAFT_MSG_VOTE || m->type == RAFT_MSG_APP ||
           (m->type == RAFT_MSG_VOTE_RESP && !m->reject);
}

void rules_sent(const struct life *life, const struct raft_message *m)
{
    SIM_RULE(!life->told_removed || !takes_part_in_raft(m),
             "%u sends a %s after it was told of its removal", life->slot,
             raft_message_type_name(m->type));
    if (!one_history)
        return;
    promises_sent(life, m);
    if (m->type == RAFT_MSG_PRE_VOTE) {
        asked[life->slot].term = m->term;
        asked[life->slot].at_ns = sim.now_ns;
    } else if (m->type == RAFT_MSG_VOTE) {
        check_unseated(life, m);
        nemesis_moment(life);
    }
}

/* ---- the last copy ------------------------------------------------------ */

bool rules_has_caught_up(const struct life *life)
{
    return life->up && node_has_caught_up(life->node);
}

/* Only a newer copy replaces the store that a repair has set aside. */
static void check_damaged_copy(const char *path)
{
    SIM_RULE(strstr(path, "/d/member/kv.damaged/data.mdb") == NULL ||
                 disk_find(member_store_path(member_at(sim.life->slot))) !=
                     NULL,
             "%s is deleted while the member has no other store", path);
}

/* A rejoin moves an old WAL to lost/, where only a newer copy replaces it. */
static void check_last_segment(const char *path)
{
    const struct file *file = disk_find(path);
    unsigned segments = 0;
    const char *name;
    char *dir;

    if (file == NULL || !file->acknowledged || !disk_is_segment(path) ||
        strstr(path, "/lost/") != NULL)
        return;
    dir = mem_strdup(path);
    *strrchr(dir, '/') = '\0';
    for (size_t i = 0; (name = disk_list(dir, i)) != NULL; i++)
        segments += disk_is_segment(name);
    SIM_RULE(segments > 1, "%s is deleted, the last segment of a used WAL",
             path);
    free(dir);
}

void rules_unlinks(const char *path)
{
    check_damaged_copy(path);
    check_last_segment(path);
}

/* ---- every step --------------------------------------------------------- */

static uint64_t elections;

/* How far each life has been looked at. */
static struct {
    const struct life *life;
    uint64_t commit;
    uint64_t applied;
    uint64_t led;
    uint64_t led_commit;
} seen[SIM_SLOTS];

uint64_t rules_elections(void)
{
    return elections;
}

uint64_t rules_committed(void)
{
    return newest;
}

/* What an older term has left is committed by an entry of the leader's own only
 * (dissertation, 3.6.2). */
static void check_rule(const struct life *life, const struct raft_status *st)
{
    uint64_t *before = &seen[life->slot].led_commit;
    uint64_t term;

    SIM_RULE(seen[life->slot].led != st->term || *before >= st->commit ||
                 raft_term_at(engine_raft(life->node->engine), st->commit,
                              &term) < 0 ||
                 term == st->term,
             "%u, leading in term %" PRIu64 ", commits up to %" PRIu64
             ", an entry of term %" PRIu64,
             life->slot, st->term, st->commit, term);
    *before = st->commit;
}

/* Only committed entries are released from a log. */
static bool has_committed_entry(const struct raft *raft, uint64_t index)
{
    uint64_t term;

    return index < raft_first_index(raft) ||
           (raft_term_at(raft, index, &term) == 0 &&
            term == committed_at(index)->term);
}

static void check_leader(const struct life *life, const struct raft_status *st)
{
    struct raft_progress_status progress[16];
    size_t n = raft_progress(engine_raft(life->node->engine), progress, 16);
    uint64_t *leader = &leaders[st->term];
    uint64_t term;

    SIM_RULE(st->term < TERMS_MAX, "too many elections");
    if (*leader != 0 && seen[life->slot].led != st->term)
        promises_excuse_second_leader(st->term, st->id);
    SIM_RULE(*leader == 0 || *leader == st->id,
             "two leaders in term %" PRIu64 ": %" PRIx64 " and %" PRIx64,
             st->term, *leader, st->id);
    for (size_t i = 0; i < n && i < 16; i++)
        if (progress[i].id == st->id)
            promises_logged(life, st->term, progress[i].match);
    check_rule(life, st);
    hear(life, st->id, st->term);
    if (seen[life->slot].led == st->term)
        return;
    seen[life->slot].led = st->term;
    *leader = st->id;
    if (latest_led_term < st->term)
        latest_led_term = st->term;
    elections++;
    sim_say("%u leads in term %" PRIu64, life->slot, st->term);
    nemesis_moment(life);
    /* A late vote can make a leader that others have left behind already. It
     * has what was committed in the terms before its own, not what a later
     * leader has committed of those terms' entries (dissertation, 3.6.3). */
    uint64_t index = newest;
    while (index > 0 && committed_at(index)->in_term >= st->term)
        index--;
    if (index == 0 ||
        (raft_term_at(engine_raft(life->node->engine), index, &term) == 0 &&
         term == committed_at(index)->term))
        return;
    /* Later entries may have been committed by another membership. */
    while (!has_committed_entry(engine_raft(life->node->engine), index - 1))
        index--;
    promises_excuse_lost_entry(life, committed_at(index)->term, index);
    sim_fail("%u leads in term %" PRIu64
             " without the committed entry at %" PRIu64,
             life->slot, st->term, index);
}

static void check_committed(const struct life *life,
                            const struct raft_status *st)
{
    uint64_t *at = &seen[life->slot].commit;
    uint64_t first = raft_first_index(engine_raft(life->node->engine));

    if (*at + 1 < first)
        *at = first - 1;
    while (*at < st->commit) {
        const struct raft_entry *e =
            raft_entry_at(engine_raft(life->node->engine), *at + 1);
        if (e == NULL)
            return;
        struct committed *c = committed_at(e->index);
        SIM_RULE(c->term == 0 || (c->term == e->term && c->crc == crc_of(e)),
                 "%u has committed another entry at %" PRIu64
                 ": of term %" PRIu64 " instead of %" PRIu64,
                 life->slot, e->index, e->term, c->term);
        if (c->term == 0)
            c->in_term = st->term;
        c->term = e->term;
        c->crc = crc_of(e);
        if (newest < e->index)
            newest = e->index;
        ++*at;
    }
}

static uint64_t ids_hash(uint64_t hash, const struct raft_ids *ids)
{
    for (size_t i = 0; i < ids->count; i++)
        hash = (hash ^ ids->ids[i]) * UINT64_C(0x9e3779b97f4a7c15);
    return hash * 31 + ids->count;
}

static uint64_t conf_hash(const struct raft_conf_state *conf)
{
    return ids_hash(ids_hash(1, &conf->voters), &conf->learners) | 1;
}

static void check_applied(const struct life *life)
{
    const struct node *node = life->node;
    struct committed *c;
    int64_t revision;

    if (seen[life->slot].applied == engine_applied(node->engine))
        return;
    seen[life->slot].applied = engine_applied(node->engine);
    c = committed_at(engine_applied(node->engine));
    revision = mvcc_revision(node->domain.mvcc);
    SIM_RULE(c->revision == 0 || c->revision == revision,
             "%u is at revision %" PRId64 " after entry %" PRIu64
             ", others were at %" PRId64,
             life->slot, revision, engine_applied(node->engine), c->revision);
    c->revision = revision;
    /* The entries of term 1 name the founders. Those know each other from the
     * beginning; who joins learns of one after the other. */
    if (engine_applied_term(node->engine) <= 1)
        return;
    uint64_t conf = conf_hash(raft_conf_state(engine_raft(node->engine)));
    SIM_RULE(c->conf == 0 || c->conf == conf,
             "%u has another configuration after entry %" PRIu64
             " than the others",
             life->slot, engine_applied(node->engine));
    c->conf = conf;
}

void rules_step(struct life *life)
{
    struct raft_status st;

    if (!one_history || life == NULL || life->dead || !life->up ||
        !engine_has_raft(life->node->engine) ||
        engine_has_failed(life->node->engine))
        return;
    if (seen[life->slot].life != life) {
        memset(&seen[life->slot], 0, sizeof(seen[0]));
        seen[life->slot].life = life;
    }
    raft_status(engine_raft(life->node->engine), &st);
    if (may_found_alone(life->slot) &&
        (standing_facts(life->node->standing).awaits_founders ||
         standing_facts(life->node->standing).awaits_admission) &&
        life->node->domain.cluster_id != member_first_cluster_id())
        return;
    if (st.role == RAFT_LEADER)
        check_leader(life, &st);
    check_committed(life, &st);
    check_applied(life);
    member_at(life->slot)->has_synced_entry |=
        raft_synced_index(engine_raft(life->node->engine)) >
        member_settings.first_members;
    promises_step(life);
    sizes_step(life);
    /* No run gives the members different data, only damaged data. */
    SIM_RULE(
        alarms_list(life->node->domain.alarms, ALARM_CORRUPT, NULL, 0) == 0,
        "%u has the CORRUPT alarm although a majority is sound", life->slot);
}

void rules_read_ended(const struct life *life, int err)
{
    SIM_RULE(err == 0 || (err == ERR_CORRUPT && life->harmed) ||
                 (err == ERR_IO && life->io_failed),
             "a read at %u fails: %s", life->slot, err_text(err));
}

/* ---- changes ------------------------------------------------------------ */

struct revision {
    uint32_t crc;
    bool known;
};

static struct revision *revisions; /* by revision */
static size_t revision_cap;
static int64_t revision_newest = 1;

static struct history_event *events;
static size_t event_count;
static size_t event_cap;

static void keep_event(int64_t rev, struct bytes encoded)
{
    struct mvcc_fields f;
    bool tombstone = false;

    if (event_count == event_cap) {
        event_cap = event_cap ? event_cap * 2 : 256;
        events = mem_realloc(events, event_cap * sizeof(*events));
    }
    struct bytes record = feed_event_record(encoded);
    CHECK(mvcc_decode(record, &f) == 0);
    if (!keys_is_numbered(f.key))
        return;
    tombstone = f.version == 0;
    events[event_count++] = (struct history_event){
        .rev = rev,
        .key = keys_number(f.key),
        .value = tombstone ? 0 : keys_value(f.value),
        .create_rev = f.create_rev,
        .mod_rev = f.mod_rev,
        .version = f.version,
        .lease = f.lease,
        .seen_ns = sim.now_ns,
    };
}

/* The `events` fields one after the other. */
static void keep_events(int64_t rev, struct bytes all)
{
    struct pb_reader r = pb_over(all);
    const uint8_t *start = r.at;
    struct pb_field f;

    while (pb_next(&r, &f) > 0) {
        keep_event(rev, bytes_of(start, (size_t)(r.at - start)));
        start = r.at;
    }
}

void rules_changes(const struct life *life, int64_t rev, struct bytes all)
{
    struct revision *r;
    uint32_t crc = crc32c(0, all.data, all.len);

    if (!one_history)
        return;
    if ((size_t)rev >= revision_cap) {
        size_t cap = revision_cap ? revision_cap * 2 : 1024;
        while (cap <= (size_t)rev)
            cap *= 2;
        revisions = mem_realloc(revisions, cap * sizeof(*revisions));
        memset(revisions + revision_cap, 0,
               (cap - revision_cap) * sizeof(*revisions));
        revision_cap = cap;
    }
    r = &revisions[rev];
    if (r->known) {
        SIM_RULE(r->crc == crc, "%u shows other changes at revision %" PRId64,
                 life->slot, rev);
        return;
    }
    SIM_RULE(rev == revision_newest + 1,
             "%u shows revision %" PRId64 " before %" PRId64 " was shown",
             life->slot, rev, revision_newest + 1);
    *r = (struct revision){crc, true};
    revision_newest = rev;
    keep_events(rev, all);
}

const struct history_event *rules_events(size_t *n)
{
    *n = event_count;
    return events;
}

int64_t rules_revision(void)
{
    return revision_newest;
}
