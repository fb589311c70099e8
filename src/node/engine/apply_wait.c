/* Suspends applying while the `may_apply` hook refuses the next entry.
 *
 * Raft returns no entries for applying, but the member still campaigns, leads, votes and
 * appends. The waiting entries count towards the limits at which a follower drops appends. */
#include "internal.h"

static void set_apply_waits(struct engine *engine, bool waits)
{
    if (waits == engine->apply_waits)
        return;
    engine->apply_waits = waits;
    raft_suspend_applying(engine->raft, waits);
    /* engine_turn has left the requests in their queue during the wait. */
    if (!waits)
        wake_up(&engine->wake);
}

/* A half-applied entry never waits, because the store flushes only whole entries. */
bool engine_may_apply(struct engine *engine, const struct raft_entry *entry)
{
    set_apply_waits(engine, !engine->applying &&
                                !engine->hooks->may_apply(engine->arg, entry));
    return !engine->apply_waits;
}

void engine_check_apply_wait(struct engine *engine)
{
    const struct raft_entry *next;

    /* A replay offers its next entry again by itself. */
    if (!engine->apply_waits || engine->replay.active)
        return;
    /* The entry is gone if a snapshot has replaced the log. */
    next = raft_entry_at(engine->raft, engine->applied + 1);
    if (next == NULL || engine->halted)
        set_apply_waits(engine, false);
    else
        (void)engine_may_apply(engine, next);
}

void engine_retry_apply(struct engine *engine)
{
    wake_up(&engine->wake);
}
