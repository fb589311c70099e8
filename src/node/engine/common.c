/* Provides the engine's shared helpers: fatal errors, request ids, timeouts and
 * tasks. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"

/* How long a request may wait beyond two election timeouts (source: etcd's
 * ReqTimeout). */
#define REQUEST_TIMEOUT_NS (5 * NS_PER_S)

/* Stopping a member is safe. Continuing with an unwritable WAL or an entry that
 * cannot be applied is not. Only the first error is reported, because later
 * ones follow from it. */
void engine_fail(struct engine *engine, const char *what, const char *why)
{
    if (atomic_exchange(&engine->failed, true))
        return;
    log_error("stopping the member after an unrecoverable error",
              LOG_STR("while", what), LOG_STR("error", why));
    engine->hooks->fatal(engine->arg, why);
}

void engine_halt(struct engine *engine)
{
    engine->halted = true;
}

bool engine_is_halted(const struct engine *engine)
{
    return engine->halted;
}

bool engine_has_failed(const struct engine *engine)
{
    return engine->failed;
}

bool engine_is_stopping(const struct engine *engine)
{
    return engine->stopping;
}

bool engine_ends(const struct engine *engine)
{
    return engine->stopping || engine->failed;
}

uint64_t engine_next_id(struct engine *engine)
{
    uint64_t id =
        atomic_fetch_add_explicit(&engine->next_id, 1, memory_order_relaxed);
    uint64_t low = (UINT64_C(1) << 48) - 1;

    return engine->member_id << 48 | (id & low);
}

uint64_t engine_heartbeat_ms(const struct engine *engine)
{
    return engine->flags.heartbeat_ms;
}

uint64_t engine_election_ns(const struct engine *engine)
{
    return engine->flags.election_ms * NS_PER_MS;
}

unsigned engine_election_ticks(const struct engine *engine)
{
    return (unsigned)(engine->flags.election_ms / engine->flags.heartbeat_ms);
}

uint64_t engine_stall_limit_ns(const struct engine *engine)
{
    return engine_timeout_ns(engine) / 2;
}

uint64_t engine_timeout_ns(const struct engine *engine)
{
    return REQUEST_TIMEOUT_NS + 2 * engine_election_ns(engine);
}

/* ---- tasks ---- */

uv_loop_t *engine_loop(const struct engine *engine)
{
    return engine->loop;
}

bool engine_is_on_loop(const struct engine *engine)
{
    return pthread_equal(pthread_self(), engine->thread) != 0;
}

void engine_run(struct engine *engine, struct loop_task *task)
{
    if (queue_push(&engine->tasks, &task->node))
        wake_up(&engine->wake);
}

bool engine_run_tasks(struct engine *engine, uint64_t for_ns)
{
    uint64_t began_ns = clock_mono_ns();
    bool all = engine->due == NULL;

    if (all)
        engine->due = queue_take_all(&engine->tasks);
    while (engine->due != NULL) {
        struct loop_task *task =
            container_of(engine->due, struct loop_task, node);

        engine->due = engine->due->next; /* the task may free itself */
        task->run(task);
        if (clock_mono_ns() - began_ns >= for_ns)
            break;
    }
    return engine->due != NULL || !all;
}
