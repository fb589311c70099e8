/* Releases old parts of the log. A snapshot is a log position that the store
 * has on disk; its WAL record marks that a restart needs no earlier entry. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/log.h"
#include "chorad/base/rare.h"
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- what isn't needed any more ---- */

struct purge {
    struct node_work work;
    struct snapshotter *snapshotter;
    uint64_t index;
};

/* Images from a leader which a crash has left behind. */
static void purge_images(const struct snapshotter *snapshotter, uint64_t before)
{
    DIR *dir = opendir(snapshotter->dir);
    const struct dirent *entry;

    while (dir != NULL && (entry = readdir(dir)) != NULL) {
        uint64_t index;
        char rest[16];

        if (sscanf(entry->d_name, "%16" SCNx64 "%15s", &index, rest) == 2 &&
            strcmp(rest, ".snap.db") == 0 && index < before &&
            unlinkat(dirfd(dir), entry->d_name, 0) != 0)
            log_warn("failed to remove an old snapshot",
                     LOG_STR("path", entry->d_name),
                     LOG_STR("error", strerror(errno)));
    }
    if (dir != NULL)
        CHECK(closedir(dir) == 0);
}

/* A worker: the file system frees the blocks at once. */
static void purge(struct node_work *work)
{
    const struct purge *p = container_of(work, struct purge, work);
    struct errmsg msg;

    if (wal_purge(p->snapshotter->engine->wal, p->snapshotter->config->max_wals,
                  &msg) < 0)
        log_warn("failed to remove old WAL segments",
                 LOG_STR("error", msg.text));
    purge_images(p->snapshotter, p->index);
}

static void purged(struct node_work *work)
{
    free(container_of(work, struct purge, work));
}

void snapshotter_release_log(struct snapshotter *snapshotter, uint64_t index)
{
    struct purge *p = mem_zalloc(sizeof(*p));

    wal_release(snapshotter->engine->wal, index);
    p->snapshotter = snapshotter;
    p->index = index;
    p->work.queue = NODE_QUEUE_CLEANUP;
    p->work.run = purge;
    p->work.done = purged;
    engine_work(snapshotter->engine, &p->work);
}

/* ---- the record ---- */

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

/* The loop: the record is durable. */
static void snapshot_recorded(struct loop_task *task)
{
    struct snapshot_job *job = container_of(task, struct snapshot_job, task);
    struct snapshotter *snapshotter = job->snapshotter;
    uint64_t index = job->snapshot->index;

    if (job->err == 0 && !snapshotter->engine->failed &&
        snapshotter->engine->wal != NULL) {
        snapshotter->index = index;
        snapshotter_release_log(snapshotter, index);
        log_info("saved snapshot record to the WAL",
                 LOG_U64("snapshot-index", index));
    }
    snapshot_end(job);
}

/* The log's thread. */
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

/* The loop: all that was applied when it began is on disk. */
static void snapshot_flushed(struct loop_task *task)
{
    struct snapshot_job *job = container_of(task, struct snapshot_job, task);
    struct snapshotter *snapshotter = job->snapshotter;
    uint64_t index = store_flushed_index(snapshotter->domain->store);
    struct raft_status status;
    uint64_t term;

    /* The record carries the configuration as of now, so no change may lie
     * behind its index; the next record will do. */
    if (job->err < 0 || engine_ends(snapshotter->engine) ||
        snapshotter->engine->replacing || index <= snapshotter->index ||
        index < snapshotter->members->conf_index ||
        raft_term_at(snapshotter->engine->raft, index, &term) < 0) {
        MARK_RARE("snapshot: record is postponed");
        snapshot_end(job);
        return;
    }
    raft_status(snapshotter->engine->raft, &status);
    job->snapshot =
        raft_snapshot_new(index, term, &snapshotter->engine->conf, NULL);
    job->hard_state =
        (struct raft_hard_state){status.term, status.vote, status.commit};
    job->wal.batch.snapshot = job->snapshot;
    job->wal.batch.hard_state = &job->hard_state;
    job->wal.must_sync = true;
    job->wal.done = snapshot_written;
    wal_writer_submit(snapshotter->engine->writer, &job->wal);
}

/* The store's thread. */
static void flush_done(void *arg, int err)
{
    struct snapshot_job *job = arg;

    job->err = err;
    job->task.run = snapshot_flushed;
    engine_run(job->snapshotter->engine, &job->task);
}

/* ---- the entries in memory ---- */

/* Memory for entries that nobody needs is given back in steps. */
#define COMPACT_STEP 256

/* Bytes of entries. Who is alone needs next to none: a member that is added gets
 * a snapshot, and what comes behind that is held anyway. Others keep them for
 * one that was away for a moment, followers for the day that they lead. What
 * memory has lost isn't read from the disk again, such a member gets the whole
 * store instead: so a leader keeps more as long as somebody lacks it. */
#define ALONE_BYTES ((uint64_t)4 << 20)
#define CLUSTER_BYTES ((uint64_t)64 << 20)
#define LACKING_BYTES ((uint64_t)256 << 20)

/* Whoever needs older entries is sent a snapshot, in the place of this one, by
 * send.c. */
static void set_snapshot(struct snapshotter *snapshotter)
{
    raft_set_snapshot(snapshotter->engine->raft,
                      raft_snapshot_new(snapshotter->engine->applied,
                                        snapshotter->engine->applied_term,
                                        &snapshotter->engine->conf, NULL));
}

static bool is_alone(const struct raft_conf_state *conf)
{
    return conf->voters.count + conf->voters_outgoing.count +
               conf->learners.count + conf->learners_next.count ==
           1;
}

/* The first entry to keep for the bytes' sake. */
static uint64_t first_by_bytes(const struct snapshotter *snapshotter)
{
    const struct engine *engine = snapshotter->engine;
    const struct raft *raft = engine->raft;
    uint64_t max = is_alone(&engine->conf) ? ALONE_BYTES : CLUSTER_BYTES;
    uint64_t first;
    uint64_t lacking;

    if (raft_first_within(raft, max) == raft_first_index(raft))
        return raft_first_index(raft);
    /* An eighth at a time. */
    first = raft_first_within(raft, max - max / 8);
    lacking = snapshotter_first_lacking(snapshotter);
    if (lacking >= first)
        return first;
    first = raft_first_within(raft, LACKING_BYTES);
    return lacking > first ? lacking : first;
}

static uint64_t first_by_count(const struct engine *engine, uint64_t upto,
                               uint64_t keep)
{
    uint64_t first = raft_first_index(engine->raft);

    return upto > keep && upto - keep >= first + COMPACT_STEP ? upto - keep + 1
                                                              : first;
}

static void compact_memory(struct snapshotter *snapshotter)
{
    struct engine *engine = snapshotter->engine;
    uint64_t held = snapshotter_hold(snapshotter);
    uint64_t first;

    /* The term of the flushed index has to stay known for the snapshot. */
    uint64_t upto = store_flushed_index(snapshotter->domain->store);
    if (upto > engine->applied)
        upto = engine->applied;
    first = first_by_count(engine, upto, snapshotter->config->catchup_entries);
    /* This walks the entries beyond the limits, and a held log can have millions. */
    if (first <= held) {
        uint64_t by_bytes = first_by_bytes(snapshotter);

        if (first < by_bytes)
            first = by_bytes;
    }
    if (first > upto + 1)
        first = upto + 1;
    if (first > held)
        first = held;
    else if (first > raft_first_index(engine->raft))
        snapshotter->recipient = RAFT_NONE;
    if (first <= raft_first_index(engine->raft))
        return;
    set_snapshot(snapshotter);
    (void)raft_compact(engine->raft, first - 1);
}

void snapshotter_check(struct snapshotter *snapshotter)
{
    struct snapshot_job *job;

    if (engine_ends(snapshotter->engine) || snapshotter->engine->replacing)
        return;
    compact_memory(snapshotter);
    if (snapshotter->under_way ||
        snapshotter->engine->applied - snapshotter->index <
            snapshotter->config->snapshot_count)
        return;
    job = mem_zalloc(sizeof(*job));
    job->snapshotter = snapshotter;
    snapshotter->under_way = true;
    /* The member doesn't close before this has come back. */
    engine_hold(snapshotter->engine);
    store_flush(snapshotter->domain->store, flush_done, job);
}
