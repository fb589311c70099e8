/* Releases old parts of the log. A snapshot is a log position that the store
 * has on disk; its WAL record marks that a restart needs no earlier entry. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/dir_list.h"
#include "chorad/base/log.h"
#include "chorad/base/rare.h"
#include "chorad/etcd_files.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- removing old files ---- */

struct purge {
    struct node_work work;
    struct snapshotter *snapshotter;
    uint64_t index;
};

/* Removes received images with an index below `before`, which a crash has left
 * behind. */
static void purge_images(const struct snapshotter *snapshotter, uint64_t before)
{
    struct dir_list list;
    struct errmsg msg;

    if (dir_list_read_if_exists(&list, snapshotter->dir, &msg) < 0)
        log_warn("failed to look for old snapshots",
                 LOG_STR("error", msg.text));
    for (size_t i = 0; i < list.count; i++) {
        const char *name = list.entries[i].name;
        uint64_t index;
        char rest[16];

        if (sscanf(name, "%16" SCNx64 "%15s", &index, rest) == 2 &&
            strcmp(rest, ".snap.db") == 0 && index < before &&
            unlink(data_path(snapshotter->dir, name).text) != 0)
            log_warn("failed to remove an old snapshot", LOG_STR("path", name),
                     LOG_STR("error", strerror(errno)));
    }
    dir_list_close(&list);
}

/* Runs on a worker, because removing a file waits until the file system has
 * freed its blocks. */
static void purge(struct node_work *work)
{
    const struct purge *p = container_of(work, struct purge, work);
    struct errmsg msg;

    if (wal_purge(engine_wal(p->snapshotter->engine),
                  p->snapshotter->config->max_wals, &msg) < 0)
        log_warn("failed to remove old WAL segments",
                 LOG_STR("error", msg.text));
    purge_images(p->snapshotter, p->index);
    import_retire(p->snapshotter->config->data_dir, p->index);
}

static void purged(struct node_work *work)
{
    free(container_of(work, struct purge, work));
}

void snapshotter_release_log(struct snapshotter *snapshotter, uint64_t index)
{
    struct purge *p = mem_zalloc(sizeof(*p));

    wal_release(engine_wal(snapshotter->engine), index);
    p->snapshotter = snapshotter;
    p->index = index;
    p->work.queue = NODE_QUEUE_CLEANUP;
    p->work.run = purge;
    p->work.done = purged;
    engine_work(snapshotter->engine, &p->work);
}

/* ---- the snapshot record ---- */

struct snapshot_job {
    struct snapshotter *snapshotter;
    struct loop_task task;
    struct wal_job wal;
    struct raft_snapshot *snapshot;
    struct raft_hard_state hard_state;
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

/* Runs on the loop after the flush. Unless the flush has failed, every entry
 * that was applied when the job began is now on disk. */
static void snapshot_flushed(struct loop_task *task)
{
    struct snapshot_job *job = container_of(task, struct snapshot_job, task);
    struct snapshotter *snapshotter = job->snapshotter;
    uint64_t index = store_flushed_index(snapshotter->domain->store);
    struct raft_status status;
    uint64_t term;

    /* The record carries the current configuration, so its index must not
     * precede the latest configuration change. A skipped record is retried by a
     * later job. */
    if (job->err < 0 || engine_ends(snapshotter->engine) ||
        engine_is_installing(snapshotter->engine) ||
        index <= snapshotter->index ||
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

/* Runs on the store's flush thread. */
static void flush_done(void *arg, int err)
{
    struct snapshot_job *job = arg;

    job->err = err;
    job->task.run = snapshot_flushed;
    engine_run(job->snapshotter->engine, &job->task);
}

/* ---- the entries in memory ---- */

/* Entries beyond `catchup_entries` are freed in steps of at least this many. */
#define COMPACT_STEP 256

/* These limit the bytes of the entries in memory.
 *
 * The only member of a cluster needs few entries: a new member gets a snapshot,
 * and hold.c keeps the entries after it. Other members keep entries for a peer
 * that was briefly down, and followers do so in case they become leader.
 *
 * Freed entries are never read back from the WAL for replication; a member that
 * needs them is sent the whole store. A leader therefore keeps up to
 * LACKING_BYTES while a member lacks them, within a share of its memory.
 *
 * A member that catches up after its startup keeps CATCH_UP_BYTES, which is
 * little more than its backlog (engine/catch_up.c). */
#define ALONE_BYTES ((uint64_t)4 << 20)
#define CLUSTER_BYTES ((uint64_t)64 << 20)
#define LACKING_BYTES ((uint64_t)256 << 20)
#define LACKING_MEMORY_SHARE 4
#define CATCH_UP_BYTES (REPLAY_BACKLOG_BYTES * 3 / 2)

/* Gives Raft a placeholder snapshot for members that need freed entries. send.c
 * sends an image of the store in its place. */
static void set_snapshot(struct snapshotter *snapshotter)
{
    raft_set_snapshot(
        engine_raft(snapshotter->engine),
        raft_snapshot_new(engine_applied(snapshotter->engine),
                          engine_applied_term(snapshotter->engine),
                          engine_conf(snapshotter->engine), NULL));
}

static bool is_alone(const struct raft_conf_state *conf)
{
    return conf->voters.count + conf->voters_outgoing.count +
               conf->learners.count + conf->learners_next.count ==
           1;
}

struct wal_keep snapshotter_log_limits(const struct snapshotter *snapshotter)
{
    const struct cluster *cluster = snapshotter->domain->cluster;
    uint64_t entries = snapshotter->config->flags.catchup_entries;
    size_t members = 0;

    if (cluster != NULL)
        (void)cluster_members(cluster, &members);
    return (struct wal_keep){
        .entries = entries < UINT64_MAX - COMPACT_STEP ? entries + COMPACT_STEP
                                                       : entries,
        .bytes = members > 1 ? CLUSTER_BYTES : ALONE_BYTES,
    };
}

static uint64_t usual_limit_bytes(const struct engine *engine)
{
    if (is_alone(engine_conf(engine)))
        return ALONE_BYTES;
    return engine_lags_since_startup(engine) ? CATCH_UP_BYTES : CLUSTER_BYTES;
}

static uint64_t lacking_limit_bytes(const struct node_config *config)
{
    uint64_t share = config->memory_bytes / LACKING_MEMORY_SHARE;

    if (share == 0 || share > LACKING_BYTES)
        return LACKING_BYTES;
    return share > CLUSTER_BYTES ? share : CLUSTER_BYTES;
}

/* Returns the first entry to keep under the byte limits. */
static uint64_t first_by_bytes(const struct snapshotter *snapshotter)
{
    const struct engine *engine = snapshotter->engine;
    const struct raft *raft = engine_raft(engine);
    uint64_t max = usual_limit_bytes(engine);
    uint64_t first;
    uint64_t lacking;

    if (raft_first_within(raft, max) == raft_first_index(raft))
        return raft_first_index(raft);
    /* Free an eighth of the limit at a time. */
    first = raft_first_within(raft, max - max / 8);
    lacking = snapshotter_first_lacking(snapshotter);
    if (lacking >= first)
        return first;
    first = raft_first_within(raft, lacking_limit_bytes(snapshotter->config));
    return lacking > first ? lacking : first;
}

static uint64_t first_by_count(const struct engine *engine, uint64_t upto,
                               uint64_t keep)
{
    uint64_t first = raft_first_index(engine_raft(engine));

    return upto > keep && upto - keep >= first + COMPACT_STEP ? upto - keep + 1
                                                              : first;
}

static void compact_memory(struct snapshotter *snapshotter)
{
    struct engine *engine = snapshotter->engine;
    uint64_t held = snapshotter_hold(snapshotter);
    uint64_t first;

    /* Entries after the flushed index stay in memory, because the next snapshot
     * record needs the term at that index. */
    uint64_t upto = store_flushed_index(snapshotter->domain->store);
    if (upto > engine_applied(engine))
        upto = engine_applied(engine);
    first = first_by_count(engine, upto,
                           snapshotter->config->flags.catchup_entries);
    /* Skip first_by_bytes if `held` decides the result anyway. That function
     * walks the entries beyond the limits, and millions of them can be held for
     * the recipient of a snapshot. */
    if (first <= held) {
        uint64_t by_bytes = first_by_bytes(snapshotter);

        if (first < by_bytes)
            first = by_bytes;
    }
    if (first > upto + 1)
        first = upto + 1;
    if (first > held)
        first = held;
    else if (first > raft_first_index(engine_raft(engine)))
        snapshotter->recipient = RAFT_NONE;
    if (first <= raft_first_index(engine_raft(engine)))
        return;
    set_snapshot(snapshotter);
    (void)raft_compact(engine_raft(engine), first - 1);
}

void snapshotter_check(struct snapshotter *snapshotter)
{
    struct snapshot_job *job;

    if (engine_ends(snapshotter->engine) ||
        engine_is_installing(snapshotter->engine))
        return;
    compact_memory(snapshotter);
    if (snapshotter->under_way ||
        engine_applied(snapshotter->engine) - snapshotter->index <
            snapshotter->config->flags.snapshot_count)
        return;
    job = mem_zalloc(sizeof(*job));
    job->snapshotter = snapshotter;
    snapshotter->under_way = true;
    /* Keep the engine open until the job has ended. */
    engine_hold(snapshotter->engine);
    store_flush(snapshotter->domain->store, flush_done, job);
}
