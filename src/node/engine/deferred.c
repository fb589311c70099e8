/* Holds proposals from other members that cannot be accepted yet, for example
 * between two batches (intake.c), during a leadership transfer or a
 * configuration change, while the store's backlog is too large, or while this
 * member knows no leader. Their sender waits for the result. Holding them has no
 * effect that a slow network could not have. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/rare.h"
#include "chorad/write_limits.h"
#include <stdlib.h>
#include <string.h>

struct deferred {
    struct deferred *next;
    uint64_t due_ns; /* when the sender's request has timed out */
    uint64_t bytes;
    struct raft_message message;
};

/* While a configuration change is pending, Raft replaces a second one with an
 * empty entry and reports no error. */
bool engine_must_defer(const struct engine *engine,
                       const struct raft_message *message)
{
    struct write_load load = {0};

    if (message->type != RAFT_MSG_PROP)
        return false;
    if (engine->intake.is_paused)
        return true;
    load.unflushed_bytes = engine->hooks->unflushed_bytes(engine->arg);
    if (write_decide(WRITE_FORWARDED, load) == WRITE_WAIT)
        return true;
    if (!raft_is_reconfiguring(engine->raft))
        return false;
    for (size_t i = 0; i < message->entry_count; i++)
        if (message->entries[i].type != RAFT_ENTRY_NORMAL)
            return true;
    return false;
}

static void drop_first(struct engine *engine)
{
    struct deferred *deferred = engine->deferred.first;

    engine->deferred.first = deferred->next;
    engine->deferred.bytes -= deferred->bytes;
    raft_message_close(&deferred->message);
    free(deferred);
}

void engine_defer(struct engine *engine, const struct raft_message *message)
{
    struct deferred **at = &engine->deferred.first;
    struct deferred *deferred;
    struct write_load load = {0};
    uint64_t bytes = 0;

    for (size_t i = 0; i < message->entry_count; i++)
        bytes += raft_entry_size(&message->entries[i]);
    load.deferred_bytes = engine->deferred.bytes + bytes;
    /* Above the limit, the proposal is dropped like a lost message. The sender's
     * request times out, unless a new term causes it to be proposed again. */
    if (write_decide(WRITE_FORWARDED, load) == WRITE_REFUSE)
        return;
    MARK_RARE("engine: forwarded proposal is deferred");
    deferred = mem_zalloc(sizeof(*deferred));
    deferred->due_ns = clock_mono_ns() + engine_timeout_ns(engine);
    deferred->bytes = bytes;
    deferred->message = raft_message_copy(message);
    engine->deferred.bytes += bytes;
    if (engine->intake.is_paused)
        engine->intake.forwarded += message->entry_count;
    while (*at != NULL)
        at = &(*at)->next;
    *at = deferred;
}

/* A proposal from a chorad member carries its term. If that term has ended,
 * Raft drops the message. The sender may then propose the request again (see
 * is_lost in lost_requests.c). */
void engine_release_deferred(struct engine *engine)
{
    while (engine->deferred.first != NULL && engine->leader != RAFT_NONE) {
        const struct raft_message *message = &engine->deferred.first->message;

        /* Stop here, so that later proposals do not overtake this one. */
        if (engine_must_defer(engine, message) ||
            raft_step(engine->raft, message) == ERR_AGAIN)
            return;
        drop_first(engine);
    }
}

void engine_expire_deferred(struct engine *engine, uint64_t now_ns)
{
    while (engine->deferred.first != NULL &&
           engine->deferred.first->due_ns <= now_ns)
        drop_first(engine);
}
