/* Pauses a leader's intake of proposals between batches, as chorad/batching.h decides.
 * During a pause, its own requests stay in their queue and do not wake the loop, and
 * forwarded proposals are deferred. Reads and all other Raft messages do not wait.
 *
 * A pause starts in a pump, and ends in engine_turn, which then takes all that waited. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/rare.h"

void engine_open_intake(struct engine *engine)
{
    CHECK(uv_timer_init(engine->loop, &engine->intake.timer) == 0);
    engine->intake.timer.data = engine;
}

/* `queued` rises before the push, so that it is never below the queue's length. `wake_at`
 * is read after the push: a pause that has ended by then may have missed this request. */
bool engine_queue_proposal(struct engine *engine, struct node_request *request)
{
    struct intake *intake = &engine->intake;
    bool is_first;
    uint64_t wake_at;

    atomic_fetch_add(&intake->queued, 1);
    is_first = queue_push(&engine->proposals.queue, &request->node);
    wake_at = atomic_load(&intake->wake_at);
    return wake_at == 0 ? is_first : atomic_load(&intake->queued) >= wake_at;
}

static uint64_t count_waiting(const struct intake *intake)
{
    return atomic_load(&intake->queued) + intake->forwarded;
}

static bool is_batch_full(const struct intake *intake)
{
    return count_waiting(intake) >= batching_target(&intake->policy);
}

/* ---- the end of a pause ---- */

void engine_end_pause(struct engine *engine)
{
    struct intake *intake = &engine->intake;

    (void)uv_timer_stop(&intake->timer);
    intake->is_paused = false;
    intake->has_expired = false;
    intake->forwarded = 0;
    atomic_store(&intake->wake_at, 0);
}

bool engine_resume_intake(struct engine *engine)
{
    struct intake *intake = &engine->intake;

    if (!intake->is_paused)
        return true;
    if (!intake->has_expired && !is_batch_full(intake))
        return false;
    batching_resume(&intake->policy,
                    intake->has_expired && engine->appends.last != NULL);
    engine_end_pause(engine);
    engine_release_deferred(engine);
    return true;
}

static void on_pause_expired(uv_timer_t *timer)
{
    struct engine *engine = timer->data;

    engine->intake.has_expired = true;
    wake_now(&engine->wake);
}

/* ---- the start of a pause ---- */

static void start_pause(struct intake *intake, uint64_t in_flight)
{
    uint64_t pause_ms =
        (batching_pause_ns(&intake->policy, in_flight) + NS_PER_MS / 2) /
        NS_PER_MS;

    if (pause_ms == 0)
        return;
    MARK_RARE("engine: proposals wait for a batch");
    intake->is_paused = true;
    CHECK(uv_timer_start(&intake->timer, on_pause_expired, pause_ms, 0) == 0);
}

/* The count is read after the store, so a request that fills the batch either wakes the
 * loop or is counted here. */
static void wake_when_full(struct engine *engine)
{
    struct intake *intake = &engine->intake;
    uint64_t target = batching_target(&intake->policy);

    if (target > intake->forwarded)
        atomic_store(&intake->wake_at, target - intake->forwarded);
    if (is_batch_full(intake))
        wake_up(&engine->wake);
}

void engine_update_intake(struct engine *engine)
{
    struct intake *intake = &engine->intake;
    uint64_t last = raft_last_index(engine->raft);
    bool has_new_batch = last > intake->last_index;
    uint64_t waiting = count_waiting(intake);

    intake->last_index = last;
    if (engine->role != RAFT_LEADER || engine_ends(engine))
        return;
    batching_observe(
        &intake->policy,
        (struct batching_load){.outstanding = last - engine->applied + waiting,
                               .arrivals = last + waiting,
                               .is_alone = engine->reads.alone},
        clock_mono_ns());
    /* While entries wait to be applied, engine_turn leaves this member's requests in their
     * queue. A new pause would make them miss a second batch. */
    if (has_new_batch && !intake->is_paused && !engine_has_committed(engine))
        start_pause(intake, last - engine->applied);
    if (intake->is_paused)
        wake_when_full(engine);
}
