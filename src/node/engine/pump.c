/* Carries out Raft's updates: sends messages, submits entries to the WAL
 * writer, applies committed entries and releases reads. This is where a write
 * waits for the disk: submit_append passes its entry to the WAL writer, and Raft
 * counts it as durable in finish_append.
 *
 *   Raft -- update --> submit_append --> WAL writer --> take_back --> Raft
 *                                                           |
 *                                     with a snapshot: the `install` hook runs,
 *                                     and all later appends wait for it */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/loop_timer.h"
#include "chorad/base/units.h"
#include <stdlib.h>

/* One append that has not returned to Raft yet. An append that only advances
 * the commit index over normal entries is not written, because the next written
 * one includes that index. It is coalesced with the previous append and completes
 * after it, because its responses may acknowledge that append's entries. */
struct append {
    struct wal_job wal;
    struct queue_node back; /* in appends.done */
    struct engine *engine;
    struct raft_append *asked; /* owned by Raft, and returned to it */
    uint64_t number;           /* of a WAL job, in the order of submission */
    bool failed;
    uint64_t written_ns;
    struct append *coalesced;
    struct append *next_coalesced;
    struct append *last_coalesced; /* set only in the list's first element */
};

/* ---- WAL appends ---- */

/* Runs on the WAL writer thread. */
static void append_written(struct wal_job *wal, int err,
                           const struct errmsg *msg)
{
    struct append *append = container_of(wal, struct append, wal);
    struct engine *engine = append->engine;

    if (err < 0)
        engine_fail(engine, "writing the WAL", msg->text);
    append->failed = err < 0;
    sync_gate_report(&engine->sync_gate, append->number, append->failed);
    append->written_ns = clock_mono_ns();
    if (queue_push(&engine->appends.done, &append->back))
        wake_up(&engine->wake);
}

/* Returns whether the append has at most a new commit index to write, which
 * Raft recovers after a restart. */
static bool only_commit(const struct raft_append *append)
{
    return append->entry_count == 0 && append->snapshot == NULL &&
           !append->must_sync;
}

/* Takes constant time, because thousands of commit-only appends may arrive
 * during one slow sync. */
static void add_coalesced_append(struct append **first,
                                 struct append *coalesced)
{
    if (*first == NULL)
        *first = coalesced;
    else
        (*first)->last_coalesced->next_coalesced = coalesced;
    (*first)->last_coalesced = coalesced;
}

/* Records `now_ns` in this member's requests whose entries are in the append:
 * as their sync time if `synced`, and otherwise as the time of their arrival
 * from the leader. */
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
    /* Write the hard state even if it is unchanged. The WAL must not contain a
     * configuration change without a commit index that covers the previous one.
     * Otherwise a restarted member would use an outdated configuration, and
     * could elect a second leader. */
    batch->hard_state = &asked->hard_state;
    append->wal.must_sync = asked->must_sync || asked->snapshot != NULL;
    /* Until the snapshot is installed, nothing may be written to the current
     * store, because the installation replaces that store. */
    if (asked->snapshot != NULL) {
        engine->replacing = true;
        engine_end_replay(engine);
    }
    append->wal.done = append_written;
    append->number = ++engine->appends.submitted;
    engine->appends.last = append;
    engine_choose_wakeup(engine);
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

    engine->appends.finished++;
    CHECK(failed ||
          append->number == engine->appends.finished); /* invariant 3 */
    if (engine->appends.last == append)
        engine->appends.last = NULL;
    if (!failed)
        stamp_requests(engine, append->asked, append->written_ns, true);
    give_append_back(engine, append, failed);
    /* Coalesced appends complete last: their responses may acknowledge this
     * append's entries. */
    finish_coalesced_appends(engine, coalesced, failed);
}

static void finish_idle_appends(struct engine *engine)
{
    struct append *coalesced = engine->appends.idle;

    engine->appends.idle = NULL;
    finish_coalesced_appends(engine, coalesced, false);
}

/* Returns appends to Raft in order. Those after a snapshot wait until it is
 * installed, because Raft would otherwise have their entries applied to the old
 * state. */
static void take_back(struct engine *engine, struct append *append)
{
    /* Discard appends that finish during shutdown: their responses could not be
     * sent. */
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
    /* After a failure, the pump may have exited without finishing the
     * commit-only appends in `appends.idle`. */
    if (engine->failed)
        finish_idle_appends(engine);
    engine_choose_wakeup(engine);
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

/* Asserts invariant 6 of engine.h for each change of the applied state. Any
 * thread may call engine_fail, so one change can overlap with the failure, but
 * no further change may follow. */
static void check_may_change(struct engine *engine)
{
    CHECK(!engine->failed_during_change);
    engine->failed_during_change = engine->failed;
}

void engine_jump(struct engine *engine, const struct raft_snapshot *snapshot,
                 uint64_t applied, uint64_t applied_term)
{
    check_may_change(engine);
    raft_conf_state_close(&engine->conf);
    engine->conf = raft_conf_state_copy(&snapshot->conf_state);
    engine->applied = applied;
    engine->applied_term = applied_term;
    engine_forget_terms(engine);
    /* The log now starts at the snapshot. If this member becomes leader,
     * followers that lag further need a snapshot from it. */
    raft_set_snapshot(engine->raft,
                      raft_snapshot_new(snapshot->index, snapshot->term,
                                        &engine->conf, NULL));
}

/* ---- committed entries ---- */

bool engine_apply_next(struct engine *engine, const struct raft_entry *entry,
                       uint64_t now_ns)
{
    CHECK(entry->index == engine->applied + 1); /* invariant 2 */
    if (!engine_may_apply(engine, entry))
        return false;
    engine->applying = !engine->hooks->apply(engine->arg, entry, now_ns);
    check_may_change(engine);
    /* If the engine has halted or failed, the entry may not have taken effect.
     * `applied` must then not advance, or read barriers would pass the
     * entry. */
    if (engine->applying || engine->halted || engine->failed)
        return false;
    engine->applied = entry->index;
    if (entry->term > engine->applied_term)
        engine_lose_before(engine, entry->term);
    engine->applied_term = entry->term;
    return true;
}

/* Applies committed entries until the time limit. Returns the index of the last
 * entry that was applied completely, unless the engine has failed or halted. */
static uint64_t apply_committed(struct engine *engine,
                                const struct raft_update *update)
{
    uint64_t now_ns = clock_mono_ns();
    uint64_t synced = raft_synced_index(engine->raft);
    uint64_t upto = 0;

    if (engine->apply_since_ns == 0)
        engine->apply_since_ns = now_ns;
    if (update->committed[update->committed_count - 1].index > synced)
        atomic_store(&engine->sync_gate.needed, engine->appends.submitted);
    /* An entry that cannot be applied stops the member before the next entry. */
    for (size_t i = 0; i < update->committed_count && !engine->failed; i++) {
        const struct raft_entry *entry = &update->committed[i];
        if (i > 0 && clock_mono_ns() - now_ns > APPLY_NS)
            break;
        upto = entry->index;
        /* A snapshot's image may include entries after the index in its message. */
        if (entry->index <= engine->applied)
            continue;
        CHECK(entry->index <= synced ||
              entry->type == RAFT_ENTRY_NORMAL); /* invariant 8 */
        /* Raft hands a waiting or half-applied entry out again later. */
        if (!engine_apply_next(engine, entry, now_ns))
            return entry->index - 1;
        /* A leader's term begins with an empty entry. */
        if (entry->len == 0 && engine->role == RAFT_LEADER &&
            entry->term == engine->term)
            engine->hooks->caught_up(engine->arg);
    }
    return upto;
}

/* Returns whether this member leads a cluster of one, so that no other member can
 * have acknowledged a write that is not applied here. Three cases must not count:
 *
 *   - This leader was removed, and the one remaining voter is another member.
 *   - There is a learner, which a committed but unapplied entry may have promoted.
 *   - Another member was just removed, and may have applied more than this one.
 *     The result therefore becomes true only when all committed entries are applied. */
static bool is_alone(struct engine *engine, const struct raft_status *status)
{
    const struct raft_conf_state *conf = &engine->conf;
    bool alone = status->role == RAFT_LEADER && engine_is_sole_voter(engine) &&
                 conf->voters_outgoing.count == 0 && conf->learners.count == 0;

    if (!alone || engine->applied >= status->commit)
        engine->reads.alone = alone;
    return engine->reads.alone;
}

/* Publishes the state that other threads read. */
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
    /* A reader that sees no leader also sees expects_leader_until_ns. */
    atomic_store_explicit(&out->leader, status.leader, memory_order_release);
    atomic_store_explicit(&out->is_leader, leads, memory_order_relaxed);
    if (leads && engine->applied_term == status.term)
        engine_begin_serving(engine);
    /* Stored last, with release order: a reader that sees it also sees the
     * entries applied before. */
    atomic_store_explicit(&engine->reads.free,
                          is_alone(engine, &status) && !engine->failed &&
                              !engine->stopping &&
                              engine->applied_term == status.term,
                          memory_order_release);
}

/* ---- Raft updates ---- */

/* Fetches an update and carries it out, except for its committed entries and
 * reads. */
static void carry_out_update(struct engine *engine, struct raft_update *update)
{
    raft_update(engine->raft, update);
    publish_status(engine);
    if (update->has_soft_state)
        engine_note_leader(engine, &update->soft_state);
    for (size_t i = 0; i < update->message_count; i++)
        engine_write_report(engine, &update->messages[i]);
    /* A leader sends its entries while it writes them (Raft dissertation,
     * 10.2.1). A follower's acknowledgement is in a later update than its
     * append: Raft releases it only after the append is done. */
    if (update->message_count > 0)
        engine->hooks->send(engine->arg, update->messages,
                            update->message_count);
    loop_timer_part(TURN_LOG);
    if (update->append != NULL)
        submit_append(engine, update->append);
}

/* Passes events to watchers, and then releases reads. Raft must learn the
 * applied index before deferred and held proposals are retried, because it
 * accepts a configuration change only once the previous one is applied. */
static void follow_committed(struct engine *engine,
                             const struct raft_update *update, uint64_t upto)
{
    loop_timer_part(TURN_WATCH_FEED);
    engine->hooks->applied(engine->arg);
    loop_timer_part(TURN_READS);
    engine_reads_ready(engine, update->reads, update->read_count);
    raft_give_back(engine->raft, upto);
    raft_applied(engine->raft, upto);
    if (!engine_has_committed(engine))
        engine->apply_since_ns = 0;
    engine_release_deferred(engine);
    engine_release_held(engine);
    if (engine->leadership.transfers != NULL)
        engine_check_transfers(engine, clock_mono_ns());
}

/* A leader takes no new requests from its own clients while it has entries to
 * apply, but a follower keeps receiving entries, and one message can fill many
 * updates. To catch up, a follower applies several updates in one pump, within
 * these limits. */
#define CATCH_UP_UPDATES 64
#define CATCH_UP_NS (5 * NS_PER_MS)

struct catch_up {
    unsigned updates;
    uint64_t until_ns;
};

/* Returns true if the pump must leave the remaining committed entries for a
 * later event-loop iteration. */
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

    /* A callback may call this function again. The nested call can return,
     * because the loop below continues until no update is left or applying
     * yields. A detached engine is about to close, so it ignores appends that
     * still finish. */
    if (engine->pumping || engine->failed || engine->raft == NULL ||
        engine->detached)
        return;
    CHECK(pthread_equal(pthread_self(), engine->thread)); /* invariant 7 */
    engine->pumping = true;
    before = loop_timer_part(TURN_RAFT);
    engine_check_apply_wait(engine);
    engine_update_intake(engine);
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
    /* The replay continues after the updates, because an update with a snapshot
     * ends it. */
    more |= engine_continue_replay(engine);
    engine_continue_catch_up(engine);
    publish_status(engine);
    loop_timer_part(TURN_READS);
    engine_release_barriers(engine);
    loop_timer_part(TURN_SNAPSHOT);
    if (!engine->halted)
        engine->hooks->idle(engine->arg);
    loop_timer_part(before);
    engine->pumping = false;
    /* Thousands of entries may commit together. Yield, so that heartbeats,
     * votes and other clients' requests are served in between. */
    if (more)
        wake_again(&engine->wake);
    /* A completed barrier may have released proposals. */
    else if (engine_campaign_alone(engine) || raft_has_update(engine->raft))
        engine_pump(engine);
}
