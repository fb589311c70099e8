/* Applies the entries that were committed before startup and that the store lacks.
 *
 * Raft's log may hold only the newest of these entries; older ones are read
 * from the WAL again. Raft counts all of them as applied. Until the replay
 * ends, Raft neither returns later entries for applying nor campaigns, but it
 * does vote and append. The replay waits for the store's flushes, so its memory
 * does not depend on its length. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/loop_timer.h"
#include "chorad/base/rare.h"

void engine_begin_replay(struct engine *engine,
                         const struct wal_contents *contents)
{
    engine->replay.active = engine->applied < engine->first_barrier.wal_commit;
    raft_set_replaying(engine->raft, engine->replay.active);
    if (engine->applied + 1 < raft_first_index(engine->raft))
        engine->replay.reread = wal_reread_open(contents);
}

void engine_end_replay(struct engine *engine)
{
    if (!engine->replay.active)
        return;
    raft_set_replaying(engine->raft, false);
    engine->apply_since_ns = 0;
    wal_reread_close(engine->replay.reread);
    engine->replay.reread = NULL;
    engine->replay.active = false;
}

static bool may_replay(const struct engine *engine)
{
    return engine->replay.active && !engine->halted && !engine->failed;
}

bool engine_has_committed(const struct engine *engine)
{
    return may_replay(engine) || engine->apply_waits ||
           (engine->raft != NULL && raft_has_committed(engine->raft));
}

void engine_flushed(struct engine *engine)
{
    atomic_store(&engine->replay.flushing, false);
    wake_up(&engine->wake);
}

void engine_flush_backlog(struct engine *engine)
{
    if (!engine->applying &&
        engine->hooks->unflushed_bytes(engine->arg) >=
            REPLAY_BACKLOG_BYTES / 2 &&
        !atomic_exchange(&engine->replay.flushing, true))
        engine->hooks->flush(engine->arg);
}

/* A half-applied entry never waits, because the store flushes only whole entries. */
static bool replay_awaits_flush(struct engine *engine)
{
    engine_flush_backlog(engine);
    if (engine->applying || !atomic_load(&engine->replay.flushing) ||
        engine->hooks->unflushed_bytes(engine->arg) < REPLAY_BACKLOG_BYTES)
        return false;
    MARK_RARE("engine: replay waits for a flush");
    return true;
}

static bool replay_next_entry(struct engine *engine, uint64_t now_ns)
{
    uint64_t index = engine->applied + 1;
    const struct raft_entry *entry = raft_entry_at(engine->raft, index);
    struct errmsg msg = {""};

    if (entry == NULL) {
        MARK_RARE("engine: replay reads an entry from the WAL again");
        if (wal_reread_entry(engine->replay.reread, index, &entry, &msg) < 0) {
            engine_fail(engine, "reading the WAL", msg.text);
            return false;
        }
    }
    return engine_apply_next(engine, entry, now_ns);
}

bool engine_continue_replay(struct engine *engine)
{
    uint64_t last = engine->first_barrier.wal_commit;
    uint64_t now_ns;

    if (!may_replay(engine) || replay_awaits_flush(engine))
        return false;
    loop_timer_part(TURN_APPLY);
    now_ns = clock_mono_ns();
    if (engine->apply_since_ns == 0)
        engine->apply_since_ns = now_ns;
    while (!engine->failed && replay_next_entry(engine, now_ns))
        if (engine->applied == last || clock_mono_ns() - now_ns > APPLY_NS ||
            replay_awaits_flush(engine))
            break;
    if (engine->failed || engine->halted)
        return false;
    loop_timer_part(TURN_WATCH_FEED);
    engine->hooks->applied(engine->arg);
    if (engine->applied == last)
        engine_end_replay(engine);
    return !engine->apply_waits;
}
