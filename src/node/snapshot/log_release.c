/* Releases old parts of the log. A snapshot is a log position that the store
 * has on disk; its WAL record marks that a restart needs no earlier entry. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/log.h"
#include "chorad/base/rare.h"
#include <stdlib.h>

struct snapshot_job {
    struct snapshotter *snapshotter;
    struct loop_task task;
    struct wal_job wal;
    struct raft_snapshot *snapshot;
    struct raft_hard_state hard_state;
    bool for_size; /* and not for --snapshot-count; see wal_size.c */
    int err;
};

static void snapshot_end(struct snapshot_job *job)
{
    job->snapshotter->under_way = false;
    engine_release(job->snapshotter->engine);
    raft_snapshot_unref(job->snapshot);
    free(job);
}

/* Runs on the loop after the WAL writer has synced the record, or has
 * failed. */
static void snapshot_recorded(struct loop_task *task)
{
    struct snapshot_job *job = container_of(task, struct snapshot_job, task);
    struct snapshotter *snapshotter = job->snapshotter;
    uint64_t index = job->snapshot->index;

    if (job->err == 0 && !engine_has_failed(snapshotter->engine) &&
        engine_has_wal(snapshotter->engine)) {
        snapshotter->index = index;
        snapshotter_release_log(snapshotter, index);
        log_info("saved snapshot record to the WAL",
                 LOG_U64("snapshot-index", index));
    }
    snapshot_end(job);
}

/* Runs on the WAL writer thread. */
static void snapshot_written(struct wal_job *wal, int err,
                             const struct errmsg *msg)
{
    struct snapshot_job *job = container_of(wal, struct snapshot_job, wal);

    job->err = err;
    if (err < 0)
        engine_fail(job->snapshotter->engine, "writing the WAL", msg->text);
    job->task.run = snapshot_recorded;
    engine_run(job->snapshotter->engine, &job->task);
}

/* Returns the index for the job's record, or 0 if the store or Raft is not usable now. */
static uint64_t index_to_record(const struct snapshot_job *job)
{
    const struct snapshotter *snapshotter = job->snapshotter;
    uint64_t flushed = store_flushed_index(snapshotter->domain->store);
    uint64_t index;

    if (job->err < 0 || engine_ends(snapshotter->engine) ||
        engine_is_installing(snapshotter->engine))
        return 0;
    if (!job->for_size)
        return flushed;
    /* The trailing index may have advanced during the flush. */
    index = snapshotter_trailing_index(snapshotter);
    return index < flushed ? index : flushed;
}

/* Runs on the loop after the flush, if the job has needed one. */
static void snapshot_flushed(struct loop_task *task)
{
    struct snapshot_job *job = container_of(task, struct snapshot_job, task);
    struct snapshotter *snapshotter = job->snapshotter;
    uint64_t index = index_to_record(job);
    struct raft_status status;
    uint64_t term;

    /* The record carries the current configuration, so its index must not
     * precede the latest configuration change. A skipped record is retried by a
     * later job. */
    if (index <= snapshotter->index ||
        index < snapshotter->members->conf_index ||
        raft_term_at(engine_raft(snapshotter->engine), index, &term) < 0) {
        MARK_RARE("snapshot: record is postponed");
        snapshot_end(job);
        return;
    }
    raft_status(engine_raft(snapshotter->engine), &status);
    job->snapshot =
        raft_snapshot_new(index, term, engine_conf(snapshotter->engine), NULL);
    job->hard_state =
        (struct raft_hard_state){status.term, status.vote, status.commit};
    job->wal.batch.snapshot = job->snapshot;
    job->wal.batch.is_own_snapshot = true;
    job->wal.batch.hard_state = &job->hard_state;
    job->wal.must_sync = true;
    job->wal.done = snapshot_written;
    engine_submit_wal_job(snapshotter->engine, &job->wal);
}

/* Runs on the store's flush thread, or on the loop if no flush is needed. */
static void flush_done(void *arg, int err)
{
    struct snapshot_job *job = arg;

    job->err = err;
    job->task.run = snapshot_flushed;
    engine_run(job->snapshotter->engine, &job->task);
}

static void start_snapshot_job(struct snapshotter *snapshotter, bool for_size)
{
    struct store *store = snapshotter->domain->store;
    struct snapshot_job *job = mem_zalloc(sizeof(*job));

    job->snapshotter = snapshotter;
    job->for_size = for_size;
    snapshotter->under_way = true;
    /* Keep the engine open until the job has ended. */
    engine_hold(snapshotter->engine);
    /* The periodic flushes have usually passed the trailing index. */
    if (for_size &&
        snapshotter_trailing_index(snapshotter) <= store_flushed_index(store)) {
        MARK_RARE("snapshot: record for the WAL's size needs no flush");
        flush_done(job, 0);
    } else {
        store_flush(store, flush_done, job);
    }
}

void snapshotter_check(struct snapshotter *snapshotter)
{
    if (engine_ends(snapshotter->engine) ||
        engine_is_installing(snapshotter->engine))
        return;
    snapshotter_compact_memory(snapshotter);
    if (snapshotter->under_way)
        return;
    if (engine_applied(snapshotter->engine) - snapshotter->index >=
        snapshotter->config->flags.snapshot_count)
        start_snapshot_job(snapshotter, false);
    else if (snapshotter_wal_is_large(snapshotter))
        start_snapshot_job(snapshotter, true);
}
