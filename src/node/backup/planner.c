/* Implements the uploader's schedule. */
#include "planner.h"

#include "chorad/base/units.h"

/* A clone can join the history only while this cluster has shipped nothing since it was
 * copied. A pause of this many segment intervals is therefore followed by a check. */
#define PAUSE_INTERVALS 5
/* Retries wait for at most 2 to the power of these segment intervals. */
#define LOG_BACKOFF_SHIFT_MAX 1
#define BASE_BACKOFF_SHIFT_MAX 7
/* Replay stays short if a base follows a log that exceeds both of these. */
#define LOG_BYTES_MIN ((uint64_t)64 << 20)
#define LOG_BYTES_PER_DB_BYTE 2
#define MAINTENANCES_PER_BASE_INTERVAL 6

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

/* Notes how far this member is responsible for the log. */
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

bool planner_needs_base(const struct planner *p)
{
    return p->progress.base_index == 0 ||
           p->progress.base_needed > p->progress.base_index;
}

static bool is_base_due(const struct planner *p,
                        const struct planner_view *view)
{
    /* Also true if the newest base seems to be that far in the future. */
    uint64_t age_ms = view->now_ms > p->progress.base_ms
                          ? view->now_ms - p->progress.base_ms
                          : p->progress.base_ms - view->now_ms;

    if (view->now_ns < p->base_due_ns)
        return false;
    return planner_needs_base(p) ||
           (view->applied > p->progress.base_index &&
            (p->base_requested > p->progress.base_index ||
             age_ms >= p->base_interval_ns / NS_PER_MS ||
             (p->log_bytes > LOG_BYTES_MIN &&
              p->log_bytes / LOG_BYTES_PER_DB_BYTE > view->db_bytes)));
}

/* A pause is checked at its start, if a segment was shipped without a check, and again at
 * its end. A base follows a check, so that it never enters a clone's history. */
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

enum planner_log_step planner_next_log_step(struct planner *p,
                                            const struct planner_view *view)
{
    enum planner_log_step step = PLANNER_LOG_SHIP;

    track_leadership(p, view);
    if (p->owed == 0 || view->now_ns < p->log_due_ns)
        return PLANNER_LOG_WAIT;
    if (!p->joined)
        step = PLANNER_LOG_JOIN;
    else if (is_check_due(p, view))
        step = PLANNER_LOG_CHECK;
    else if (p->owed <= p->progress.shipped)
        return PLANNER_LOG_WAIT;
    p->log_started_ns = view->now_ns;
    p->log_running = true;
    p->unchecked = step == PLANNER_LOG_SHIP;
    return step;
}

void planner_log_done(struct planner *p,
                      const struct planner_log_result *result, uint64_t now_ns)
{
    p->log_running = false;
    if (result->progress.shipped != p->progress.shipped)
        p->shipped_ns = now_ns;
    if (result->damaged > p->damaged)
        p->damaged = result->damaged;
    if (result->joined) {
        p->joined = true;
        p->progress = result->progress;
    }
    if (p->joined) {
        p->progress.shipped = result->progress.shipped;
        p->log_bytes += result->log_bytes;
        if (result->progress.base_needed > p->progress.base_needed)
            p->progress.base_needed = result->progress.base_needed;
        if (p->damaged > p->progress.base_needed)
            p->progress.base_needed = p->damaged;
    }
    if (result->failed) {
        p->log_due_ns =
            retry_due_ns(p, p->log_failures++, LOG_BACKOFF_SHIFT_MAX, now_ns);
    } else {
        p->log_failures = 0;
        p->log_due_ns = result->has_backlog
                            ? 0
                            : p->log_started_ns + p->segment_interval_ns;
    }
    /* After its leadership, a member makes one attempt. */
    if (!p->led && (result->failed || !result->has_backlog ||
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

    if (!view->leads || view->term != p->term || view->history != p->history ||
        !p->joined || p->log_running || is_check_due(p, view))
        return PLANNER_BASE_WAIT;
    if (!base_due && view->now_ns - p->maintained_ns < interval_ns)
        return PLANNER_BASE_WAIT;
    p->maintained_ns = view->now_ns;
    if (!base_due && view->applied <= p->maintained_index)
        return PLANNER_BASE_INSPECT;
    p->maintained_index = view->applied;
    p->base_running = base_due;
    return base_due ? PLANNER_BASE_UPLOAD : PLANNER_BASE_MAINTAIN;
}

void planner_request_base(struct planner *p, uint64_t index)
{
    if (index > p->base_requested)
        p->base_requested = index;
}

void planner_base_done(struct planner *p, uint64_t index, uint64_t time_ms,
                       uint64_t now_ns)
{
    p->base_running = false;
    if (index == 0) {
        p->base_due_ns =
            retry_due_ns(p, p->base_failures++, BASE_BACKOFF_SHIFT_MAX, now_ns);
        return;
    }
    p->base_failures = 0;
    p->progress.base_index = index;
    p->progress.base_ms = time_ms;
    p->log_bytes = 0;
}
