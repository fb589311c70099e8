/* Exchanges reports with the other members (node/health/report.h), and derives from them
 * the backlog that limits the write rate.
 *
 * Only the leader and the fastest followers that complete its quorum count for that
 * backlog. Any other member may fall behind until it needs a snapshot: slowing bulk writes
 * for it would also delay the small writes that share their connections. */
#include "internal.h"

#include "chorad/base/units.h"
#include "chorad/write_rate.h"
#include "node/health/report.h"

/* Returns the position of the member's report, or else that of the oldest report. */
static size_t find_report(const struct engine *engine, uint64_t id)
{
    size_t oldest = 0;

    for (size_t i = 0; i < RAFT_CONF_CHANGES_MAX; i++) {
        if (engine->reports[i].id == id)
            return i;
        if (engine->reports[i].at_ns < engine->reports[oldest].at_ns)
            oldest = i;
    }
    return oldest;
}

const struct follower_report *engine_report_of(const struct engine *engine,
                                               uint64_t id)
{
    static const struct follower_report none;
    const struct follower_report *report =
        &engine->reports[find_report(engine, id)];

    return report->id == id ? report : &none;
}

/* The report's age counts as delay, because etcd does not respond while it waits for its
 * disk. */
bool engine_delay_is_below(const struct engine *engine, uint64_t id,
                           uint64_t limit_ns)
{
    const struct follower_report *report = engine_report_of(engine, id);
    uint64_t age_ns = engine->freshness.last_tick_ns - report->at_ns;

    return report->id == id && report->delay_ns + age_ns < limit_ns;
}

/* ---- the quorum's backlog ---- */

uint64_t engine_quorum_backlog_bytes(const struct engine *engine)
{
    return atomic_load_explicit(&engine->status.quorum_backlog_bytes,
                                memory_order_relaxed);
}

void engine_update_backlog(struct engine *engine)
{
    const struct raft_ids *voters = &engine->conf.voters;
    uint64_t backlogs[RAFT_CONF_CHANGES_MAX];
    struct raft_progress_status progress[RAFT_CONF_CHANGES_MAX];
    size_t members;
    size_t n = 0;

    if (engine->role != RAFT_LEADER)
        return;
    members = raft_progress(engine->raft, progress, RAFT_CONF_CHANGES_MAX);
    /* Lagging followers are skipped: their backlog may be small only because
     * they receive few entries. */
    for (size_t i = 0; i < members && i < RAFT_CONF_CHANGES_MAX; i++) {
        const struct raft_progress_status *p = &progress[i];

        if (p->id != engine->member_id && raft_ids_has(voters, p->id) &&
            p->match >= engine->priority.checked_commit &&
            engine_delay_is_below(engine, p->id, engine_stall_limit_ns(engine)))
            backlogs[n++] = engine_report_of(engine, p->id)->unflushed_bytes;
    }
    atomic_store_explicit(&engine->status.quorum_backlog_bytes,
                          write_quorum_backlog(backlogs, n, voters->count),
                          memory_order_relaxed);
}

/* ---- clients that wait to connect ---- */

void engine_set_clients_waiting(struct engine *engine, bool are_waiting)
{
    engine->clients_are_waiting = are_waiting;
    if (are_waiting)
        engine->clients_waited_ns = engine->freshness.last_tick_ns;
}

uint64_t engine_clients_waited_ns(const struct engine *engine)
{
    return engine->clients_waited_ns;
}

/* ---- sending and receiving ---- */

void engine_write_report(const struct engine *engine,
                         struct raft_message *message)
{
    struct health_report report = {
        .backlog_bytes = engine->hooks->unflushed_bytes(engine->arg),
        .delay_ms = engine->stall.delay_ns / NS_PER_MS,
        .priority = engine->priority.offered,
        .dialed_by = engine->transferees.dialed_by,
        .clients_are_waiting = engine->clients_are_waiting,
        .is_manual = engine->priority.transfer_is_manual};

    if (message->type == RAFT_MSG_HEARTBEAT &&
        engine_quorum_backlog_bytes(engine) > report.backlog_bytes)
        report.backlog_bytes = engine_quorum_backlog_bytes(engine);
    health_report_encode(&report, message);
}

/* Append responses update only the backlog, which can grow by many megabytes between two
 * heartbeats. */
static void record_report(struct engine *engine,
                          const struct raft_message *message,
                          const struct health_report *report)
{
    struct follower_report *known =
        &engine->reports[find_report(engine, message->from)];

    if (message->type == RAFT_MSG_HEARTBEAT_RESP)
        *known = (struct follower_report){
            .id = message->from,
            .at_ns = engine->freshness.last_tick_ns,
            .delay_ns = report->delay_ms * NS_PER_MS,
            .priority = report->priority,
            .dialed_by = report->dialed_by,
            .is_blank = report->is_blank,
        };
    if (report->clients_are_waiting)
        engine->clients_waited_ns = engine->freshness.last_tick_ns;
    if (known->id == message->from)
        known->unflushed_bytes = report->backlog_bytes;
    engine_update_backlog(engine);
}

void engine_read_report(struct engine *engine,
                        const struct raft_message *message)
{
    struct health_report report = health_report_decode(message);

    if (message->term < engine->term)
        return;
    if (message->type == RAFT_MSG_TIMEOUT_NOW)
        engine->priority.manual_term = report.is_manual ? message->term + 1 : 0;
    else if (message->type == RAFT_MSG_HEARTBEAT)
        atomic_store(&engine->status.quorum_backlog_bytes,
                     report.backlog_bytes);
    else if (health_report_has_backlog(message))
        record_report(engine, message, &report);
}
