/* Reports the state of the backup as metrics and in the member's status. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#define MS_PER_S 1000.0

struct metric *uploader_register_metrics(struct upload_metrics *m, bool enabled)
{
    metric_set(metric_gauge("chorad_backup_enabled",
                            "1 if this member has a backup URL.", NULL, 0),
               enabled);
    m->lag_seconds = metric_gauge(
        "chorad_backup_lag_seconds",
        "Age of the oldest committed entry that is not known to be backed up.",
        NULL, 0);
    m->lag_entries = metric_gauge(
        "chorad_backup_lag_entries",
        "Committed entries that are not known to be backed up.", NULL, 0);
    m->last_base = metric_gauge("chorad_backup_last_base_timestamp_seconds",
                                "Unix time of the newest base, or 0.", NULL, 0);
    m->last_verification = metric_gauge(
        "chorad_backup_last_verification_timestamp_seconds",
        "Unix time of the latest verification of the backup, or 0.", NULL, 0);
    m->gaps = metric_counter(
        "chorad_backup_gaps_total",
        "Times that entries were given up before they were backed up.", NULL,
        0);
    m->conflicts = metric_counter(
        "chorad_backup_conflicts_total",
        "Times that another cluster was found writing to this history.", NULL,
        0);
    m->failures =
        metric_counter("chorad_backup_failures_total",
                       "Failed uploads, listings and deletions.", NULL, 0);
    return metric_counter("chorad_backup_uploaded_bytes_total",
                          "Bytes that this member has uploaded.", NULL, 0);
}

static uint64_t backup_lag_ms(const struct uploader *u)
{
    return marks_lag_ms(&u->marks, u->planner.progress.shipped,
                        clock_wall_ns() / NS_PER_MS);
}

static uint64_t backup_lag_entries(const struct uploader *u)
{
    uint64_t shipped = u->planner.progress.shipped;

    return u->engine->applied > shipped ? u->engine->applied - shipped : 0;
}

void uploader_update_metrics(struct uploader *u)
{
    const struct planner_progress *progress = &u->planner.progress;

    metric_set(u->metrics.lag_seconds, (double)backup_lag_ms(u) / MS_PER_S);
    metric_set(u->metrics.lag_entries, (double)backup_lag_entries(u));
    metric_set(u->metrics.last_base, (double)progress->base_ms / MS_PER_S);
    metric_set(u->metrics.last_verification,
               (double)progress->verified_ms / MS_PER_S);
}

/* A member that does not lead has no error of its own. */
static const char *backup_error_of(const struct uploader *u)
{
    if (u->engine->role != RAFT_LEADER)
        return "";
    return u->log_error.text[0] != '\0' ? u->log_error.text
                                        : u->store_error.text;
}

static const char *backup_state_of(const struct uploader *u)
{
    const struct planner *planner = &u->planner;
    bool leads = u->engine->role == RAFT_LEADER;

    if (u->engine->leader == RAFT_NONE)
        return "no-leader";
    if (!leads && u->leader_takes_none)
        return "leader-takes-none";
    if (leads ? backup_error_of(u)[0] != '\0' : u->leader_fails)
        return "failing";
    if (planner_needs_base(planner) ||
        (leads ? planner->history : u->polled_history) !=
            u->members->identity.history)
        return "needs-base";
    return "ok";
}

struct backup_status uploader_status(const void *arg)
{
    const struct uploader *u = arg;
    const struct planner_progress *progress = &u->planner.progress;
    const char *error = backup_error_of(u);

    return (struct backup_status){
        .state = backup_state_of(u),
        .url = objstore_url(u->log.objstore),
        .error = error[0] != '\0' ? error : NULL,
        .encrypted = u->settings.recipients != NULL,
        .history = u->members->identity.history,
        .history_term = u->members->identity.history_term,
        .shipped_index = progress->shipped,
        .lag_entries = backup_lag_entries(u),
        .lag_ms = backup_lag_ms(u),
        .base_index = progress->base_index,
        .base_time = progress->base_ms,
        .verified_time = progress->verified_ms,
        .gaps = (uint64_t)metric_value(u->metrics.gaps),
        .conflicts = (uint64_t)metric_value(u->metrics.conflicts),
    };
}
