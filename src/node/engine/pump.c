/* Carries out Raft's updates: sends messages, submits entries to the WAL
 * writer, applies committed entries and releases reads. This is where a write
 * waits for the disk: the WAL writer has its entry from `submit` on, and Raft
 * counts it in `finish_append`.
 *
 *   Raft -- update --> submit --> log's thread --> take_back --> Raft
 *                                                     |
 *                                      a snapshot's: `install`, and all
 *                                      behind it waits
 */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/loop_timer.h"
#include "chorad/base/units.h"
#include <stdlib.h>

/* One append on its way through the log's thread. One that only moves the
 * commit index isn't written: the next one that is says it as well. It rides on
 * the append before it, because its responses may speak of that one's
 * entries. */
struct append {
    struct wal_job wal;
    struct queue_node back; /* to the loop */
    struct engine *engine;
    struct raft_append *asked; /* Raft's, and given back to it */
    bool failed;
    uint64_t written_ns;
    struct append *coalesced;
    struct append *next_coalesced;
    struct append *last_coalesced; /* kept by the first */
};

/* ---- the log ---- */

/* The log's thread. */
static void append_written(struct wal_job *wal, int err,
                           const struct errmsg *msg)
{
    struct append *append = container_of(wal, struct append, wal);
    struct engine *engine = append->engine;

    if (err < 0)
        engine_fail(engine, "writing the WAL", msg->text);
    append->failed = err < 0;
    append->written_ns = clock_mono_ns();
    if (queue_push(&engine->appends.done, &append->back))
        wake_up(&engine->wake);
}

/* Nothing in it that a restart couldn't find out from the other members. */
static bool only_commit(const struct raft_append *append)
{
    return append->entry_count == 0 && append->snapshot == NULL &&
           !append->must_sync;
}

/* Thousands may come while one sync is slow. */
static void add_coalesced_append(struct append **first,
                                 struct append *coalesced)
{
    if (*first == NULL)
        *first = coalesced;
    else
        (*first)->last_coalesced->next_coalesced = coalesced;
    (*first)->last_coalesced = coalesced;
}

/* Notes the time in this member's requests among the entries: when they were synced,
 * or else when they arrived from the leader. */
static void stamp_requests(const struct engine *engine,
                           const struct raft_append *append, uint64_t now_ns,
                           bool synced)
{
    struct node_request *next = NULL;

    for (size_t i = 0; i < append->entry_count; i++) {
        const struct raft_entry *entry = &append->entries[i];
        struct node_request *request = NULL;

        /* A leader's entries share their buffers with its requests, in the same
         * order, so most of them need no decoding. */
        if (next != NULL && next->entry == entry->owner)
            request = next;
        else if (entry->type == RAFT_ENTRY_NORMAL)
            request = engine_waiting(engine, entry);
        if (request == NULL)
            continue;
        if (synced)
            request->synced_ns = now_ns;
        else
            request->received_ns = now_ns;
        next = request->next;
    }
}

static void submit_append(struct engine *engine, struct raft_append *asked)
{
    struct append *append = mem_zalloc(sizeof(*append));
    struct wal_batch *batch = &append->wal.batch;

    append->engine = engine;
    append->asked = asked;
    if (only_commit(asked)) {
        add_coalesced_append(engine->appends.last != NULL
                                 ? &engine->appends.last->coalesced
                                 : &engine->appends.idle,
                             append);
        return;
    }
    batch->snapshot = asked->snapshot;
    batch->entries = asked->entries;
    batch->entry_count = asked->entry_count;
    /* Also where it hasn't changed: a change of the configuration must not be
     * in the log without word that the one before it was committed. A restart
     * would take the old one for what counts, and could elect a second
     * leader. */
    batch->hard_state = &asked->hard_state;
    /* Responses speak of what was appended before as well: appends are done in
     * order. */
    append->wal.must_sync = asked->must_sync || asked->snapshot != NULL;
    /* From here on nothing may be written to the store that the snapshot's
     * would lose. */
    if (asked->snapshot != NULL)
        engine->replacing = true;
    append->wal.done = append_written;
    engine->appends.last = append;
    engine_set_batching(engine);
    wal_writer_submit(engine->writer, &append->wal);
    if (engine->role != RAFT_LEADER && engine->proposals.waiting.count > 0)
        stamp_requests(engine, asked, clock_mono_ns(), false);
}

static void give_append_back(struct engine *engine, struct append *append,
                             bool failed)
{
    if (failed || engine->failed || engine->raft == NULL)
        raft_append_close(append->asked);
    else
        raft_append_done(engine->raft, append->asked);
    free(append);
}

static void finish_coalesced_appends(struct engine *engine,
                                     struct append *coalesced, bool failed)
{
    while (coalesced != NULL) {
        struct append *next = coalesced->next_coalesced;
        give_append_back(engine, coalesced, failed);
        coalesced = next;
    }
}

static void finish_append(struct engine *engine, struct append *append,
                          bool failed)
{
    struct append *coalesced = append->coalesced;

    if (engine->appends.last == append)
        engine->appends.last = NULL;
    if (!failed)
        stamp_requests(engine, append->asked, append->written_ns, true);
    give_append_back(engine, append, failed);
    /* After the append they waited for: their responses may name its
     * entries. */
    finish_coalesced_appends(engine, coalesced, failed);
}

static void finish_idle_appends(struct engine *engine)
{
    struct append *coalesced = engine->appends.idle;

    engine->appends.idle = NULL;
    finish_coalesced_appends(engine, coalesced, false);
}

/* Appends are given back in order: those behind a snapshot that is being
 * installed wait, as Raft would have what they hold applied to the old
 * state. */
static void take_back(struct engine *engine, struct append *append)
{
    /* What comes back while the member closes counts for nothing: nothing that
     * follows from it could be sent. */
    bool lost = append->failed || engine->detached || engine->failed ||
                engine->raft == NULL;

    if (engine->appends.installed != NULL) {
        append->next_coalesced = NULL;
        *engine->appends.behind_install_tail = append;
        engine->appends.behind_install_tail = &append->next_coalesced;
    } else if (append->asked->snapshot != NULL && !lost) {
        engine->appends.installed = append;
        engine->hooks->install(engine->arg, append->asked->snapshot);
    } else {
        finish_append(engine, append, lost);
    }
}

void engine_take_appended(struct engine *engine)
{
    struct queue_node *queued = queue_take_all(&engine->appends.done);

    while (queued != NULL) {
        struct append *append = container_of(queued, struct append, back);
        queued = queued->next;
        take_back(engine, append);
    }
    engine_set_batching(engine);
}

void engine_installed(struct engine *engine, bool failed)
{
    struct append *append = engine->appends.installed;
    struct append *behind = engine->appends.behind_install;

    engine->replacing = false;
    engine->appends.installed = NULL;
    finish_append(engine, append, failed);
    engine->appends.behind_install = NULL;
    engine->appends.behind_install_tail = &engine->appends.behind_install;
    while (behind != NULL) {
        struct append *next = behind->next_coalesced;
        take_back(engine, behind);
        behind = next;
    }
    engine_pump(engine);
}

void engine_jump(struct engine *engine, const struct raft_snapshot *snapshot,
                 uint64_t applied, uint64_t applied_term)
{
    raft_conf_state_close(&engine->conf);
    engine->conf = raft_conf_state_copy(&snapshot->conf_state);
    engine->applied = applied;
    engine->applied_term = applied_term;
    engine_forget_terms(engine);
    /* Its log begins here: should this member lead, others that are behind that
     * need a snapshot from it. */
    raft_set_snapshot(engine->raft,
                      raft_snapshot_new(snapshot->index, snapshot->term,
                                        &engine->conf, NULL));
}

/* ---- what is committed ---- */

/* For entries in a turn: heartbeats, votes and other clients wait meanwhile. */
#define APPLY_NS NS_PER_MS

/* Returns the index of the last entry that there was time to apply completely. */
static uint64_t apply_committed(struct engine *engine,
                                const struct raft_update *update)
{
    uint64_t now_ns = clock_mono_ns();
    uint64_t upto = 0;

    if (engine->apply_since_ns == 0)
        engine->apply_since_ns = now_ns;
    /* One that can't be applied ends the member before the next one is looked
     * at. */
    for (size_t i = 0; i < update->committed_count && !engine->failed; i++) {
        const struct raft_entry *entry = &update->committed[i];
        if (i > 0 && clock_mono_ns() - now_ns > APPLY_NS)
            break;
        upto = entry->index;
        /* An image may hold more than its message says. */
        if (entry->index <= engine->applied)
            continue;
        engine->applying = !engine->hooks->apply(engine->arg, entry, now_ns);
        /* Raft hands the entry out again with its next update. */
        if (engine->applying)
            return entry->index - 1;
        if (engine->halted)
            break;
        engine->applied = entry->index;
        if (entry->term > engine->applied_term)
            engine_lose_before(engine, entry->term);
        engine->applied_term = entry->term;
        /* A leader's term begins with an empty entry. */
        if (entry->len == 0 && engine->role == RAFT_LEADER &&
            entry->term == engine->term)
            engine->hooks->caught_up(engine->arg);
    }
    return upto;
}

/* Nobody else may have acknowledged what isn't applied here: a leader that was
 * removed is one of none, a learner may have been promoted by what is committed,
 * and one that was removed may have applied more than this member when it went. */
static bool is_alone(struct engine *engine, const struct raft_status *status)
{
    const struct raft_conf_state *conf = &engine->conf;
    bool alone = status->role == RAFT_LEADER && conf->voters.count == 1 &&
                 conf->voters.ids[0] == engine->config.member_id &&
                 conf->voters_outgoing.count == 0 && conf->learners.count == 0;

    if (!alone || engine->applied >= status->commit)
        engine->reads.alone = alone;
    return engine->reads.alone;
}

/* What other threads look at. */
static void publish_status(struct engine *engine)
{
    struct engine_status *out = &engine->status;
    struct raft_status status;
    bool leads;

    raft_status(engine->raft, &status);
    engine->term = status.term;
    leads = status.role == RAFT_LEADER;
    atomic_store_explicit(&out->term, status.term, memory_order_relaxed);
    atomic_store_explicit(&out->commit, status.commit, memory_order_relaxed);
    atomic_store_explicit(&out->applied, engine->applied, memory_order_relaxed);
    atomic_store_explicit(&out->leader, status.leader, memory_order_relaxed);
    atomic_store_explicit(&out->is_leader, leads, memory_order_relaxed);
    /* Released last: a reader that sees it sees what was applied before. */
    atomic_store_explicit(&engine->reads.free,
                          is_alone(engine, &status) && !engine->failed &&
                              !engine->stopping &&
                              engine->applied_term == status.term,
                          memory_order_release);
}

/* ---- an update ---- */

/* All that it holds but for what is committed. */
static void carry_out_update(struct engine *engine, struct raft_update *update)
{
    raft_update(engine->raft, update);
    publish_status(engine);
    if (update->has_soft_state)
        engine_note_leader(engine, &update->soft_state);
    /* A leader's entries travel while they are written here (dissertation,
     * 10.2.1). A follower's answers aren't among these messages: Raft hands
     * them out once their append is done. */
    if (update->message_count > 0)
        engine->hooks->send(engine->arg, update->messages,
                            update->message_count);
    loop_timer_part(TURN_LOG);
    if (update->append != NULL)
        submit_append(engine, update->append);
}

/* Events go to watchers before reads are let through, and Raft hears of what is
 * applied before proposals that waited for it are tried again. */
static void follow_committed(struct engine *engine,
                             const struct raft_update *update, uint64_t upto)
{
    loop_timer_part(TURN_WATCH_FEED);
    engine->hooks->applied(engine->arg);
    loop_timer_part(TURN_READS);
    engine_reads_ready(engine, update->reads, update->read_count);
    raft_give_back(engine->raft, upto);
    raft_applied(engine->raft, upto);
    if (!raft_has_committed(engine->raft))
        engine->apply_since_ns = 0;
    engine_release_deferred(engine);
    engine_release_held(engine);
}

/* A leader proposes nothing while it has entries to apply, but a follower keeps
 * receiving them, up to 1 MiB for each pump. It has to apply more than that. */
#define CATCH_UP_UPDATES 64
#define CATCH_UP_NS (5 * NS_PER_MS)

struct catch_up {
    unsigned updates;
    uint64_t until_ns;
};

/* True if committed entries are left for a later iteration. */
static bool yields_apply(const struct engine *engine, struct catch_up *catch_up)
{
    if (!raft_has_committed(engine->raft))
        return false;
    if (engine->role == RAFT_LEADER)
        return true;
    if (catch_up->updates++ == 0)
        catch_up->until_ns = clock_mono_ns() + CATCH_UP_NS;
    return catch_up->updates >= CATCH_UP_UPDATES ||
           clock_mono_ns() >= catch_up->until_ns;
}

void engine_pump(struct engine *engine)
{
    struct catch_up catch_up = {0};
    struct raft_update update;
    enum loop_timer_part before;
    uint64_t upto;
    bool more = false;

    /* Callbacks on the way may ask for it again: the loop below goes on until
     * there is nothing left, or only more to apply. Without the transport the
     * member is about to close: what the log's thread still gives back comes to
     * nothing. */
    if (engine->pumping || engine->failed || engine->raft == NULL ||
        engine->detached)
        return;
    engine->pumping = true;
    before = loop_timer_part(TURN_RAFT);
    while (!engine->failed && !more && raft_has_update(engine->raft)) {
        loop_timer_part(TURN_RAFT);
        carry_out_update(engine, &update);
        if (update.committed_count > 0 && !engine->halted) {
            loop_timer_part(TURN_APPLY);
            upto = apply_committed(engine, &update);
            if (engine->failed || engine->halted)
                continue;
            follow_committed(engine, &update, upto);
            more = yields_apply(engine, &catch_up);
        } else {
            engine_reads_ready(engine, update.reads, update.read_count);
        }
        finish_idle_appends(engine);
        if (update.has_soft_state)
            engine_follow_leader(engine);
    }
    publish_status(engine);
    loop_timer_part(TURN_READS);
    engine_release_barriers(engine);
    loop_timer_part(TURN_SNAPSHOT);
    if (!engine->halted)
        engine->hooks->idle(engine->arg);
    loop_timer_part(before);
    engine->pumping = false;
    /* Thousands may be committed together. Heartbeats, votes and other clients'
     * requests come in between. */
    if (more)
        wake_again(&engine->wake);
    /* A barrier may have let proposals through. */
    else if (engine_campaign_alone(engine) || raft_has_update(engine->raft))
        engine_pump(engine);
}
