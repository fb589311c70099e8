/* Exports the metrics of Raft, the WAL and pending requests. */
#include "internal.h"

static double read_has_leader(void *arg)
{
    const struct engine *engine = arg;
    return atomic_load(&engine->status.leader) != RAFT_NONE;
}

static double read_is_leader(void *arg)
{
    const struct engine *engine = arg;
    return atomic_load(&engine->status.is_leader);
}

static double read_committed(void *arg)
{
    const struct engine *engine = arg;
    return (double)atomic_load(&engine->status.commit);
}

static double read_applied(void *arg)
{
    const struct engine *engine = arg;
    return (double)atomic_load(&engine->status.applied);
}

static double read_pending(void *arg)
{
    const struct engine *engine = arg;
    return (double)atomic_load(&engine->proposals.waiting.count);
}

static double read_installing(void *arg)
{
    const struct engine *engine = arg;
    return atomic_load(&engine->appends.installed) != NULL;
}

static const struct {
    const char *name;
    const char *help;
    metric_read_cb read;
} gauges[] = {
    {"etcd_server_has_leader",
     "Whether or not a leader exists. 1 is existence, 0 is not.",
     read_has_leader},
    {"etcd_server_is_leader",
     "Whether or not this member is a leader. 1 if is, 0 otherwise.",
     read_is_leader},
    {"etcd_server_proposals_committed_total",
     "The total number of consensus proposals committed.", read_committed},
    {"etcd_server_proposals_applied_total",
     "The total number of consensus proposals applied.", read_applied},
    {"etcd_server_proposals_pending",
     "The current number of pending proposals to commit.", read_pending},
    {"etcd_server_snapshot_apply_in_progress_total",
     "1 if the server is applying the incoming snapshot. 0 if none.",
     read_installing},
};

void engine_metrics_open(struct engine *engine)
{
    struct engine_metrics *m = &engine->metrics;

    m->leader_changes =
        metric_counter("etcd_server_leader_changes_seen_total",
                       "The number of leader changes seen.", NULL, 0);
    m->failed =
        metric_counter("etcd_server_proposals_failed_total",
                       "The total number of failed proposals seen.", NULL, 0);
    m->read_failed = metric_counter("etcd_server_read_indexes_failed_total",
                                    "The total number of failed read indexes "
                                    "seen.",
                                    NULL, 0);
    m->read_slow = metric_counter(
        "etcd_server_slow_read_indexes_total",
        "The total number of pending read indexes not in sync with leader's "
        "or timed out read index requests.",
        NULL, 0);
    m->disk_stall = metric_gauge(
        "chorad_disk_stall_seconds",
        "Time for which the current WAL write has run, or for which the "
        "database has blocked writes.",
        NULL, 0);
    m->recent_sync =
        metric_gauge("chorad_wal_recent_sync_seconds",
                     "The shorter of the last two WAL syncs.", NULL, 0);
    for (size_t i = 0; i < sizeof(gauges) / sizeof(gauges[0]); i++)
        metric_read(METRIC_GAUGE, gauges[i].name, gauges[i].help, NULL, 0,
                    (struct metric_source){gauges[i].read, engine});
}

void engine_metrics_close(struct engine *engine)
{
    metric_forget(engine);
}
