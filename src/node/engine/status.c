/* Reads the engine's published state for other threads. */
#include "internal.h"

#include "chorad/base/clock.h"

struct engine_progress engine_published(const struct engine *engine)
{
    const struct engine_status *status = &engine->status;

    return (struct engine_progress){
        .leader = atomic_load(&status->leader),
        .term = atomic_load(&status->term),
        .commit = atomic_load(&status->commit),
        .applied = atomic_load(&status->applied),
        .is_leader = atomic_load(&status->is_leader),
    };
}

uint64_t engine_published_term(const struct engine *engine)
{
    return atomic_load_explicit(&engine->status.term, memory_order_relaxed);
}

uint64_t engine_published_leader(const struct engine *engine)
{
    return atomic_load_explicit(&engine->status.leader, memory_order_acquire);
}

bool engine_is_failing_over(const struct engine *engine)
{
    return clock_mono_ns() <
           atomic_load(&engine->status.expects_leader_until_ns);
}

enum node_stage engine_stage(const struct engine *engine)
{
    return atomic_load(&engine->status.stage);
}

bool engine_is_serving(const struct engine *engine)
{
    return engine_stage(engine) == NODE_SERVING;
}

bool engine_is_available(const struct engine *engine)
{
    return atomic_load(&engine->status.availability) == NODE_AVAILABLE;
}

void engine_add_health_facts(const struct engine *engine,
                             struct health_facts *facts)
{
    const struct engine_status *status = &engine->status;

    facts->availability = atomic_load(&status->availability);
    facts->outage = atomic_load(&status->outage);
    facts->is_sole_voter = atomic_load(&status->is_sole_voter);
    facts->has_lost_leader = atomic_load(&status->has_lost_leader);
    facts->writes_are_stalled = atomic_load(&status->disk_is_stalled) ||
                                atomic_load(&status->commit_is_stalled);
}
