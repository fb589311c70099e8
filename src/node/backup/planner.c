/* Implements the uploader's schedule. */
#include "planner.h"

#include "chorad/base/units.h"

/* A clone can join the history only while this cluster has shipped nothing since it was
 * copied. A pause of this many segment intervals is therefore followed by a check. */
#define PAUSE_INTERVALS 5
/* The pause after a failed step doubles at most this many times. It begins at
 * the segment interval, but at a minute at most. */
#define LOG_BACKOFF_SHIFT_MAX 1
#define BASE_BACKOFF_SHIFT_MAX 7
/* A base is due once the log after the newest base exceeds both of these
 * limits, which keeps a replay short. */
#define LOG_BYTES_MIN ((uint64_t)64 << 20)
#define LOG_BYTES_PER_DB_BYTE 2
#define MAINTENANCES_PER_BASE_INTERVAL 6
/* Audits are AUDIT_INTERVALS segment intervals apart, but at most
 * AUDIT_PAUSE_MAX_NS and at most a sixth of the base interval. After a long
 * listing, the pause is at least 8 s for each 1,000 objects. */
#define AUDIT_INTERVALS 15
#define AUDIT_PAUSE_MAX_NS (5 * NS_PER_MIN)
#define AUDIT_PAUSE_PER_OBJECT_NS (8 * NS_PER_MS)
#define REQUESTED_AUDIT_PAUSE_NS NS_PER_S

static uint64_t retry_due_ns(const struct planner *p, unsigned shift,
                             unsigned shift_max, uint64_t now_ns)
{
    uint64_t unit_ns = p->segment_interval_ns < NS_PER_MIN
                           ? p->segment_interval_ns
                           : NS_PER_MIN;

    return now_ns + (unit_ns << (shift < shift_max ? shift : shift_max));
}

static bool has_paused(const struct planner *p, const struct planner_view *view)
{
    return (view->now_ns - p->shipped_ns) / PAUSE_INTERVALS >=
           p->segment_interval_ns;
}

static void begin_leadership(struct planner *p, const struct planner_view *view)
{
    *p = (struct planner){
        .segment_interval_ns = p->segment_interval_ns,
        .base_interval_ns = p->base_interval_ns,
        .progress =
            view->history == p->history || p->history == 0
                ? p->progress
                : (struct planner_progress){.shipped = p->progress.shipped},
        .term = view->term,
        .history = view->history,
        .maintained_ns = view->now_ns,
    };
}

/* Updates `owed`, the last entry that this member has to ship. */
static void track_leadership(struct planner *p, const struct planner_view *view)
{
    if (view->leads && (view->term != p->term || view->history != p->history))
        begin_leadership(p, view);
    if (view->leads || (p->led && view->history == p->history))
        p->owed = view->applied;
    if (!view->leads && p->led)
        p->log_due_ns = 0;
    p->led = view->leads;
}

static bool has_joined(const struct planner *p, const struct planner_view *view)
{
    return p->joined && view->term == p->term && view->history == p->history;
}

bool planner_is_restorable(const struct planner *p,
                           const struct planner_view *view)
{
    return has_joined(p, view) && p->progress.restorable;
}

static bool is_base_due(const struct planner *p,
                        const struct planner_view *view)
{
    /* A base time in the future counts like one that is equally far in the
     * past. */
    uint64_t age_ms = view->now_ms > p->progress.base_ms
                          ? view->now_ms - p->progress.base_ms
                          : p->progress.base_ms - view->now_ms;

    if (view->now_ns < p->base_due_ns || p->uploaded.index != 0)
        return false;
    return !p->progress.restorable || p->base_is_outdated ||
           p->replaced_ms == p->progress.base_ms ||
           (view->applied > p->progress.base_index &&
            (p->base_requested > p->progress.base_index ||
             age_ms >= p->base_interval_ns / NS_PER_MS ||
             (p->log_bytes > LOG_BYTES_MIN &&
              p->log_bytes / LOG_BYTES_PER_DB_BYTE > view->db_bytes)));
}

/* A check is due at the start of a pause in the writes, if a segment was
 * shipped without one, and again at the end of the pause. Unchecked segments
 * are also checked before a base, so that a conflict with a clone is found
 * first. */
static bool is_check_due(const struct planner *p,
                         const struct planner_view *view)
{
    if (p->log_failures > 0)
        return true;
    if (view->applied > p->progress.shipped &&
        (!view->leads || has_paused(p, view)))
        return true;
    return p->unchecked &&
           (has_paused(p, view) || (!p->base_running && is_base_due(p, view)));
}

static enum planner_log_step choose_log_step(const struct planner *p,
                                             const struct planner_view *view)
{
    if (p->owed == 0)
        return PLANNER_LOG_WAIT;
    if (view->leads && p->joined && p->log_failures == 0 &&
        view->now_ns >= p->audit_due_ns)
        return PLANNER_LOG_AUDIT;
    if (view->now_ns < p->log_due_ns)
        return PLANNER_LOG_WAIT;
    if (!p->joined)
        return PLANNER_LOG_JOIN;
    if (is_check_due(p, view))
        return PLANNER_LOG_CHECK;
    return p->owed > p->progress.shipped ? PLANNER_LOG_SHIP : PLANNER_LOG_WAIT;
}

enum planner_log_step planner_next_log_step(struct planner *p,
                                            const struct planner_view *view)
{
    track_leadership(p, view);
    p->log_step = choose_log_step(p, view);
    if (p->log_step == PLANNER_LOG_WAIT)
        return PLANNER_LOG_WAIT;
    p->log_started_ns = view->now_ns;
    p->uploaded.is_audited = true;
    if (p->log_step != PLANNER_LOG_AUDIT)
        p->unchecked = p->log_step == PLANNER_LOG_SHIP;
    return p->log_step;
}

static void delay_base(struct planner *p, uint64_t now_ns)
{
    p->base_due_ns =
        retry_due_ns(p, p->base_failures++, BASE_BACKOFF_SHIFT_MAX, now_ns);
}

static uint64_t audit_pause_ns(const struct planner *p, uint64_t objects)
{
    uint64_t pause_ns = p->base_interval_ns / MAINTENANCES_PER_BASE_INTERVAL;

    if (pause_ns > AUDIT_PAUSE_MAX_NS)
        pause_ns = AUDIT_PAUSE_MAX_NS;
    if (pause_ns / AUDIT_INTERVALS > p->segment_interval_ns)
        pause_ns = AUDIT_INTERVALS * p->segment_interval_ns;
    if (pause_ns < objects * AUDIT_PAUSE_PER_OBJECT_NS)
        pause_ns = objects * AUDIT_PAUSE_PER_OBJECT_NS;
    return pause_ns;
}

static void take_audit(struct planner *p, const struct planner_audit *audit,
                       uint64_t now_ns)
{
    /* A base can reach the location although its upload reported a failure. */
    if (!audit->needs_base && !audit->is_outdated &&
        (!p->progress.restorable || audit->base_ms != p->progress.base_ms))
        p->base_failures = 0;
    p->progress.base_index = audit->base_index;
    p->progress.base_ms = audit->base_ms;
    p->progress.verified_ms = audit->verified_ms;
    p->progress.restorable = !audit->needs_base;
    p->progress.audited_ns = p->log_started_ns;
    p->base_is_outdated = audit->is_outdated;
    p->audit_ended_ns = now_ns;
    if (p->uploaded.index != 0 && !p->uploaded.is_audited)
        return;
    p->audit_due_ns = now_ns + audit_pause_ns(p, audit->objects);
    if (p->uploaded.index == 0)
        return;
    p->base_is_unlisted = audit->base_index != p->uploaded.index
                              ? audit->base_index < p->uploaded.index
                              : audit->base_ms < p->uploaded.time_ms;
    p->uploaded.index = 0;
    if (p->base_is_unlisted || audit->needs_base || audit->is_outdated)
        delay_base(p, now_ns);
    else
        p->base_failures = 0;
}

void planner_log_done(struct planner *p,
                      const struct planner_log_result *result, uint64_t now_ns)
{
    bool only_audited = p->log_step == PLANNER_LOG_AUDIT;

    p->log_step = PLANNER_LOG_WAIT;
    if (result->shipped != p->progress.shipped)
        p->shipped_ns = now_ns;
    p->joined |= result->joined;
    if (p->joined) {
        p->progress.shipped = result->shipped;
        p->log_bytes += result->log_bytes;
        if (result->audit.done)
            take_audit(p, &result->audit, now_ns);
    }
    if (result->failed) {
        p->log_due_ns =
            retry_due_ns(p, p->log_failures++, LOG_BACKOFF_SHIFT_MAX, now_ns);
    } else if (!only_audited) {
        p->log_failures = 0;
        p->log_due_ns = result->has_backlog
                            ? 0
                            : p->log_started_ns + p->segment_interval_ns;
    }
    /* A former leader continues only while its steps succeed and leave a
     * backlog of entries up to `owed`. It does not retry a failed step. */
    if (!p->led && !only_audited &&
        (result->failed || !result->has_backlog ||
         p->progress.shipped >= p->owed))
        p->owed = 0;
}

void planner_retry_log_now(struct planner *p)
{
    p->log_due_ns = 0;
}

enum planner_base_step planner_next_base_step(struct planner *p,
                                              const struct planner_view *view)
{
    uint64_t interval_ns = p->base_interval_ns / MAINTENANCES_PER_BASE_INTERVAL;
    bool base_due = is_base_due(p, view);

    if (!view->leads || !has_joined(p, view) ||
        p->log_step != PLANNER_LOG_WAIT || is_check_due(p, view))
        return PLANNER_BASE_WAIT;
    if (!base_due && view->now_ns - p->maintained_ns < interval_ns)
        return PLANNER_BASE_WAIT;
    p->maintained_ns = view->now_ns;
    if (!base_due && view->applied <= p->maintained_index)
        return PLANNER_BASE_WAIT;
    p->maintained_index = view->applied;
    p->base_running = base_due;
    return base_due ? PLANNER_BASE_UPLOAD : PLANNER_BASE_MAINTAIN;
}

void planner_repeat_maintenance(struct planner *p)
{
    p->maintained_index = 0;
}

void planner_request_base(struct planner *p, uint64_t index,
                          uint64_t replaced_ms)
{
    if (index > p->base_requested)
        p->base_requested = index;
    if (replaced_ms == p->progress.base_ms)
        p->replaced_ms = replaced_ms;
    else if (index <= p->progress.base_index &&
             p->audit_due_ns > p->audit_ended_ns + REQUESTED_AUDIT_PAUSE_NS)
        p->audit_due_ns = p->audit_ended_ns + REQUESTED_AUDIT_PAUSE_NS;
}

void planner_base_done(struct planner *p, uint64_t index, uint64_t time_ms,
                       uint64_t now_ns)
{
    p->base_running = false;
    if (index == 0) {
        delay_base(p, now_ns);
        return;
    }
    p->uploaded.index = index;
    p->uploaded.time_ms = time_ms;
    p->uploaded.is_audited = false;
    p->audit_due_ns = 0;
    p->log_bytes = 0;
}
