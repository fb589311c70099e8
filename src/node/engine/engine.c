/* Starts and stops the engine, and runs its loop iterations and ticks. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/loop_timer.h"
#include "chorad/base/units.h"
#include "chorad/write_limits.h"
#include <stdlib.h>
#include <string.h>

/* The limit on the entries in one append message (source: etcd's maxSizePerMsg). */
#define MESSAGE_BYTES ((uint64_t)1 << 20)
/* The limit on the bytes of committed entries in one Raft update. A single
 * entry may exceed it. */
#define APPLY_BYTES ((uint64_t)64 << 10)
/* The time limit for tasks in one call of engine_turn. A client can have
 * hundreds queued. */
#define TASKS_NS NS_PER_MS

/* ---- startup ---- */

/* Makes one pass over the queues that other threads fill. Finished appends come
 * first, because they can unblock requests. Requests, read barriers and tasks
 * follow. */
static void engine_turn(void *arg)
{
    struct engine *engine = arg;
    enum loop_timer_part before = loop_timer_part(TURN_LOG);
    /* Take no new requests while committed entries wait to be applied.
     * Otherwise the apply backlog would keep growing. Another pass is scheduled
     * below, except during a replay or while applying waits. Both wake the
     * loop themselves. */
    bool behind = engine_has_committed(engine);
    bool more;

    engine_take_appended(engine);
    loop_timer_part(TURN_REQUESTS);
    if (engine_resume_intake(engine) && !behind)
        engine_take_requests(engine);
    loop_timer_part(TURN_READS);
    engine_take_barriers(engine);
    engine_pump(engine);
    loop_timer_part(TURN_TASKS);
    more = engine_run_tasks(engine, TASKS_NS);
    loop_timer_part(before);
    if ((behind && !engine->replay.active && !engine->apply_waits) || more)
        wake_again(&engine->wake);
}

struct engine *engine_new(const struct module_flags *flags,
                          bool priority_requests)
{
    struct engine *engine = mem_zalloc(sizeof(*engine));

    engine->flags = *flags;
    engine->priority_requests = priority_requests;
    return engine;
}

int engine_init(struct engine *engine, uv_loop_t *loop,
                const struct engine_hooks *hooks, void *arg, struct errmsg *msg)
{
    engine->loop = loop;
    engine->hooks = hooks;
    engine->arg = arg;
    engine->proposals.taken_tail = &engine->proposals.taken;
    engine->proposals.held_tail = &engine->proposals.held;
    for (int i = 0; i < NODE_QUEUES; i++)
        list_init(&engine->work_queues[i].waiting);
    engine->appends.behind_install_tail = &engine->appends.behind_install;
    queue_init(&engine->proposals.queue);
    queue_init(&engine->reads.queue);
    queue_init(&engine->tasks);
    queue_init(&engine->appends.done);
    waiting_init(&engine->proposals.waiting);
    sync_gate_init(&engine->sync_gate);
    return wake_open(&engine->wake, engine_turn, engine, msg);
}

void engine_set_membership(struct engine *engine, uint64_t member_id,
                           struct raft_conf_state conf)
{
    CHECK(engine->raft == NULL);
    engine->member_id = member_id;
    engine->conf = conf;
}

static void log_raft_line(void *arg, enum raft_log_level level,
                          const char *line)
{
    static const enum log_level levels[] = {LOG_DEBUG, LOG_INFO, LOG_WARN,
                                            LOG_ERROR, LOG_FATAL};
    enum log_level at = levels[level];

    (void)arg;
    /* Raft logs this line when the acknowledgements of several in-flight
     * appends overlap. That is normal, and of no interest to an operator. */
    if (strstr(line, "missing from unstable log") != NULL)
        at = LOG_DEBUG;
    LOG_AT(at, line);
}

static void set_raft_config(const struct engine *engine,
                            struct raft_config *config)
{
    raft_config_init(config);
    config->id = engine->member_id;
    config->election_tick = engine_election_ticks(engine);
    config->pre_vote = engine->flags.pre_vote;
    config->max_size_per_msg = MESSAGE_BYTES;
    config->max_inflight_bytes = write_limits()->inflight_bytes;
    config->max_inflight_msgs = INFLIGHT_MESSAGES;
    config->max_unsynced_apply_size = write_limits()->inflight_bytes;
    config->max_committed_size = APPLY_BYTES;
    config->seed = random_u64();
    config->log = log_raft_line;
    config->log_level =
        log_level() == LOG_DEBUG ? RAFT_LOG_DEBUG : RAFT_LOG_INFO;
}

int engine_open_raft(struct engine *engine, const struct wal_contents *contents,
                     uint64_t applied, uint64_t applied_term,
                     uint64_t min_campaign_term, struct errmsg *msg)
{
    struct raft_config config;
    struct raft_snapshot *snapshot = NULL;
    uint64_t base = contents->snapshot.index + contents->skipped;
    struct raft_init init = {
        .hard_state = contents->hard_state,
        .base_index = base,
        .base_term = wal_contents_term(contents, base),
        .conf_state = &engine->conf,
        .entries = contents->entries,
        .entry_count = contents->entry_count,
        .min_campaign_term = min_campaign_term,
    };
    int err;

    if (applied < contents->snapshot.index)
        return err_set(msg, ERR_CORRUPT,
                       "the store ends before the WAL begins");
    /* The WAL's commit index can lag, but every applied entry was committed. */
    if (init.hard_state.commit < applied)
        init.hard_state.commit = applied;
    engine->first_barrier.wal_commit = init.hard_state.commit;
    /* The entries up to here are applied by replay.c, not through Raft. */
    init.applied = init.hard_state.commit;
    /* Raft's snapshot has no data. A follower that needs it is sent an image of
     * the current store. */
    if (base > 0)
        snapshot = raft_snapshot_new(base, init.base_term, &engine->conf, NULL);
    init.snapshot = snapshot;
    set_raft_config(engine, &config);
    err = raft_new(&engine->raft, &config, &init, msg);
    raft_snapshot_unref(snapshot);
    engine->thread = pthread_self();
    engine->applied = applied;
    engine->applied_term = applied_term;
    engine->term = contents->hard_state.term;
    if (err == 0)
        engine_begin_replay(engine, contents);
    return err;
}

/* ---- ticks ---- */

/* Retries deferred and held proposals before it checks their timeouts, so that
 * one which can proceed now does not time out. */
static void check_by_clock(struct engine *engine, uint64_t now_ns)
{
    engine_settle_ticks(engine, now_ns);
    engine_check_transferees(engine, now_ns);
    engine_update_backlog(engine);
    engine_check_stall(engine, now_ns);
    engine_check_stage(engine, now_ns);
    engine_check_availability(engine);
    engine_check_priority(engine, now_ns);
    engine_refresh(engine);
    engine_release_deferred(engine);
    engine_expire_deferred(engine, now_ns);
    engine_release_held(engine);
    engine_expire_requests(engine, now_ns);
    engine_expire_barriers(engine, now_ns);
    engine_check_transfers(engine, now_ns);
}

static void engine_tick(uv_timer_t *timer)
{
    struct engine *engine = timer->data;
    uint64_t now_ns;

    loop_timer_part(TURN_DUTIES);
    engine_check_sleep(engine);
    engine_tick_raft(engine);
    now_ns = clock_mono_ns();
    engine->freshness.last_tick_ns = now_ns;
    /* While `sync_wakes_loop` is set, new requests do not wake the loop. This pass
     * takes them even during a slow sync. */
    engine_turn(engine);
    check_by_clock(engine, now_ns);
    engine->hooks->tick(engine->arg, now_ns);
    engine_pump(engine);
    loop_timer_part(TURN_OTHER);
}

/* An id is 16 bits of the member id, 40 bits of milliseconds and an 8-bit
 * counter that carries into the time. Ids do not repeat after a restart unless
 * the member averaged over 256 ids per millisecond (source: etcd's idutil). The
 * counter starts at a random value, so that two clusters that are founded at
 * the same moment rarely derive the same history id from their first
 * requests. */
static void start_ids(struct engine *engine)
{
    uint64_t ms = clock_wall_ns() / NS_PER_MS;

    atomic_store(&engine->next_id, engine->member_id << 48 |
                                       (ms & ((UINT64_C(1) << 40) - 1)) << 8 |
                                       (random_u64() & 0xff));
}

void engine_start(struct engine *engine)
{
    uint64_t every_ms = engine->flags.heartbeat_ms;

    start_ids(engine);
    /* The transport must have started its prepare handle already. libuv runs
     * the newest handle first, so the messages of a pass are written before the
     * loop polls. */
    wake_start(&engine->wake, engine->loop);
    CHECK(uv_timer_init(engine->loop, &engine->tick) == 0);
    engine->tick.data = engine;
    /* The availability check in server/run/timers.c also relies on these wakeups. */
    CHECK(uv_timer_start(&engine->tick, engine_tick, every_ms, every_ms) == 0);
    engine_fast_failover_open(engine);
    engine_open_intake(engine);
    engine->freshness.last_tick_ns = clock_mono_ns();
    engine->leadership.opened_ns = engine->freshness.last_tick_ns;
    engine_metrics_open(engine);
    wake_up(&engine->wake);
}

/* ---- shutdown ---- */

void engine_stop(struct engine *engine)
{
    engine->stopping = true;
    atomic_store(&engine->stop_works, true);
    atomic_store(&engine->reads.free, false);
    uv_timer_stop(&engine->tick);
    uv_timer_stop(&engine->fast_failover.timer);
    engine_end_pause(engine);
    /* Refuse the queued requests and barriers, then fail those that already wait. */
    engine_take_requests(engine);
    engine_take_barriers(engine);
    engine_fail_requests(engine, ERR_STOPPED);
    engine_expire_deferred(engine, UINT64_MAX);
    engine_fail_barriers(engine, ERR_STOPPED);
    engine_check_transfers(engine, clock_mono_ns());
}

/* Background jobs and other operations that called engine_hold complete through
 * the loop, so the handles must stay open until the last one has finished. */
static void wait_for_works(uv_timer_t *timer)
{
    struct engine *engine = timer->data;

    if (engine_run_tasks(engine, UINT64_MAX) || engine_is_held(engine))
        return;
    uv_timer_stop(timer);
    (void)engine_run_tasks(engine, UINT64_MAX);
    engine_metrics_close(engine);
    engine->ended(engine->arg);
}

void engine_detach(struct engine *engine, void (*ended)(void *arg))
{
    engine->detached = true;
    engine->ended = ended;
    CHECK(uv_timer_start(&engine->tick, wait_for_works, 0, 5) == 0);
}

void engine_shut(struct engine *engine)
{
    struct errmsg msg = {""};

    /* Stop the writer first: the appends that it still returns belong to Raft. */
    if (engine->writer != NULL)
        wal_writer_stop(engine->writer);
    engine->writer = NULL;
    engine_take_appended(engine);
    engine_end_replay(engine);
    if (engine->raft != NULL)
        raft_free(engine->raft);
    engine->raft = NULL;
    if (engine->wal != NULL && wal_close(engine->wal, &msg) < 0)
        log_error("failed to close the WAL", LOG_STR("error", msg.text));
    engine->wal = NULL;
    raft_conf_state_close(&engine->conf);
}

static void engine_handle_closed(uv_handle_t *handle)
{
    struct engine *engine = handle->data;

    if (--engine->handles == 0)
        engine->ended(engine->arg);
}

void engine_close_handles(struct engine *engine, void (*ended)(void *arg))
{
    uv_handle_t *handles[] = {(uv_handle_t *)&engine->wake.poll,
                              (uv_handle_t *)&engine->wake.before_poll,
                              (uv_handle_t *)&engine->tick,
                              (uv_handle_t *)&engine->intake.timer,
                              (uv_handle_t *)&engine->fast_failover.timer};

    engine->ended = ended;
    engine->handles = sizeof(handles) / sizeof(handles[0]);
    for (int i = engine->handles - 1; i >= 0; i--) {
        handles[i]->data = engine;
        uv_close(handles[i], engine_handle_closed);
    }
}

void engine_close(struct engine *engine)
{
    arena_close(&engine->scratch);
    waiting_close(&engine->proposals.waiting);
    sync_gate_close(&engine->sync_gate);
    queue_close(&engine->proposals.queue);
    queue_close(&engine->reads.queue);
    queue_close(&engine->tasks);
    queue_close(&engine->appends.done);
    wake_close(&engine->wake);
}

void engine_free(struct engine *engine)
{
    engine_close(engine);
    free(engine);
}
