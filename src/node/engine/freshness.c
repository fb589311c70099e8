/* Detects that this member may be out of date. After a pause, or with a leader
 * that it has just learned of, it knows neither how far it lags nor whether it
 * can reach the leader. A proposal could be lost on a dead connection, or
 * return inside a snapshot, where its result is unknown, and the lease state
 * may be stale. The member therefore waits for a read barrier first, which
 * proves that the leader responds and that all committed entries are applied.
 *
 *   FRESH -- pause, or new leader ---> STALE <-- failed --.
 *     ^                                  | (at a tick)    |
 *     '---------- passed ------------ barrier ------------' */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <sys/param.h>

/* Returns whether the last tick was over three heartbeat intervals ago, which
 * counts as a pause. */
static bool slept(const struct engine *engine)
{
    return clock_mono_ns() - engine->freshness.last_tick_ns >
           3 * engine->flags.heartbeat_ms * NS_PER_MS;
}

uint64_t engine_longest_pause_ns(const struct engine *engine)
{
    uint64_t pause_ns = clock_mono_ns() - engine->freshness.last_tick_ns;

    return MAX(engine->freshness.longest_pause_ns, pause_ns);
}

void engine_lose_freshness(struct engine *engine)
{
    engine->freshness.gaps++;
}

uint64_t engine_last_tick_ns(const struct engine *engine)
{
    return engine->freshness.last_tick_ns;
}

uint64_t engine_awake_since_ns(const struct engine *engine)
{
    return engine->freshness.awake_since_ns;
}

bool engine_is_fresh(const struct engine *engine)
{
    /* A pause counts immediately, although only the next tick adds it to
     * `gaps`. */
    return engine->freshness.gaps == engine->freshness.closed && !slept(engine);
}

void engine_check_sleep(struct engine *engine)
{
    engine->freshness.longest_pause_ns = engine_longest_pause_ns(engine);
    if (!slept(engine))
        return;
    engine->freshness.awake_since_ns = clock_mono_ns();
    engine_lose_freshness(engine);
}

static void gaps_closed(struct node_barrier *barrier)
{
    struct engine *engine =
        container_of(barrier, struct engine, freshness.barrier);

    engine->freshness.is_asking = false;
    if (barrier->err < 0)
        return;
    engine->freshness.closed = engine->freshness.asked;
    engine_confirm_availability(engine);
    engine_begin_serving(engine);
    engine_refresh(engine);
    engine_release_held(engine);
}

void engine_ask_leader(struct engine *engine)
{
    if (engine->freshness.is_asking || engine->leader == RAFT_NONE ||
        engine_ends(engine))
        return;
    engine->freshness.is_asking = true;
    /* The barrier does not cover a pause or a leader change after its start. */
    engine->freshness.asked = engine->freshness.gaps;
    engine->freshness.barrier.done = gaps_closed;
    engine_barrier(engine, &engine->freshness.barrier);
}

void engine_refresh(struct engine *engine)
{
    if (engine->freshness.gaps != engine->freshness.closed)
        engine_ask_leader(engine);
}
