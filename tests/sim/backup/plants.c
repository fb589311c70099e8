/* Defines the plants in the uploader, in retention and in restores. */
#include "backup.h"

#include "chorad/continuity.h"
#include "chorad/data_dir.h"
#include "chorad/wal.h"
#include "faults/volume.h"
#include "node/backup/internal.h"
#include "node/internal.h"
#include "node/startup/internal.h"
#include "ops/backup/replay/internal.h"
#include "plants/plant.h"
#include "system/disk.h"

PLANT(error_ignored, "backup-error-ignored",
      "an upload that failed counts as stored", "reported the backup ok",
      FOCUS_BACKUP);
PLANT(name_unsynced, "backup-name-unsynced",
      "the name of an object in a directory is not made durable",
      "reported the backup ok", FOCUS_BACKUP);
PLANT(gap_hidden, "backup-gap-hidden",
      "the status is ok between a gap and the next base",
      "reported the backup ok", FOCUS_BACKUP_GAPS);
PLANT(loss_ignored, "backup-loss-ignored",
      "the status stays ok after an audit has found a loss",
      "reported the backup ok", FOCUS_BACKUP_LOSSES);
PLANT(damage_forgotten, "backup-damage-forgotten",
      "damage that was found gets no marker", "reported the backup ok",
      FOCUS_BACKUP_LOSSES);
PLANT(keys_ignored, "backup-keys-ignored",
      "a leader continues a chain that other keys decrypt",
      "its keys do not decrypt", FOCUS_BACKUP);
PLANT(base_given_up, "backup-base-given-up",
      "a base that failed is never taken again",
      "the backup's status is not ok", FOCUS_BACKUP_GAPS);
PLANT(clone_imagined, "backup-clone-imagined",
      "a leader takes its predecessor's segment for a clone's",
      "a conflict marker, but no clone", FOCUS_BACKUP);
PLANT(clone_ignored, "backup-clone-ignored",
      "a leader that is not new does not look for other writers",
      "stays in a clone's history", FOCUS_BACKUP);
PLANT(conflict_unmarked, "backup-conflict-unmarked",
      "a leader leaves a clone's history without a conflict marker",
      "no conflict marker keeps", FOCUS_BACKUP);
PLANT(pruned_early, "backup-pruned-early",
      "pruning ignores the retention period",
      "the target is before the start of the backup", FOCUS_BACKUP);
PLANT(dated_early, "backup-dated-early",
      "entries get a time before they were applied", "a restore to time",
      FOCUS_BACKUP);
PLANT(dated_late, "backup-dated-late",
      "entries get a time a second after they were applied",
      "a restore to time", FOCUS_BACKUP);
PLANT(unencrypted, "backup-unencrypted", "some objects are not encrypted",
      "a restore fails", FOCUS_BACKUP);
PLANT(end_refused, "restore-end-refused",
      "an old gap prevents a restore of the latest state",
      "the end of the backup cannot be restored", FOCUS_BACKUP_GAPS);
PLANT(log_skipped, "restore-log-skipped",
      "a restore of the latest state stops at the base", "a restore to the end",
      FOCUS_BACKUP);
PLANT(lease_dropped, "restore-lease-dropped",
      "a replay detaches keys from their leases", "differs from the cluster's",
      FOCUS_BACKUP);
PLANT(past_altered, "restore-past-altered",
      "a replay stores a wrong value, which the next write hides",
      "the hash differs from", FOCUS_BACKUP);
PLANT(old_wal_replayed, "restore-replays-old-wal",
      "a restored store starts on the WAL that was left in --wal-dir",
      "does not refuse its old WAL", FOCUS_RESTORE | FOCUS_WAL_VOLUME);

/* ---- the uploader ---- */

SIM_WRAP(int, objstore_put, struct objstore *store, const char *name,
         struct bytes data, struct errmsg *msg)
{
    int err = __real_objstore_put(store, name, data, msg);

    return error_ignored.on && err == ERR_IO ? 0 : err;
}

SIM_WRAP(int, file_sync_dir, const char *path, struct errmsg *msg)
{
    return name_unsynced.on && strstr(path, OUTSIDE_DIR "/share/") == path
               ? 0
               : __real_file_sync_dir(path, msg);
}

/* The planner takes the base all the same. */
SIM_WRAP(bool, planner_is_restorable, const struct planner *planner,
         const struct planner_view *view)
{
    return __real_planner_is_restorable(planner, view) ||
           (gap_hidden.on && planner->progress.base_index != 0);
}

SIM_WRAP(int, log_job_audit, struct log_job *job, struct errmsg *msg)
{
    const struct planner_progress *progress =
        &sim.life->node->uploader->planner.progress;
    int err = __real_log_job_audit(job, msg);

    if (job->loss.text[0] == '\0' || !progress->restorable)
        return err;
    /* The leader cannot tell repeated read errors from damage. */
    if (job->unread_manifests == 0)
        claims_note_loss(job->loss.text);
    if (loss_ignored.on)
        job->result.audit =
            (struct planner_audit){.done = true,
                                   .base_index = progress->base_index,
                                   .base_ms = progress->base_ms};
    return err;
}

SIM_WRAP(int, backup_mark_needs_base, struct objstore *store,
         const struct backup_object *object, uint64_t last,
         bool by_verification, struct errmsg *msg)
{
    int err = damage_forgotten.on
                  ? 0
                  : __real_backup_mark_needs_base(store, object, last,
                                                  by_verification, msg);

    if (err == 0 && object->kind == BACKUP_SEGMENT)
        losses_note_evident(object);
    if (err == 0 && !by_verification)
        claims_note_marker();
    return err;
}

SIM_WRAP(void, planner_base_done, struct planner *planner, uint64_t index,
         uint64_t time_ms, uint64_t now_ns)
{
    __real_planner_base_done(planner, index, time_ms, now_ns);
    if (base_given_up.on && index == 0)
        planner->base_due_ns = UINT64_MAX;
}

SIM_WRAP(int, backup_get, struct objstore *store,
         const struct backup_object *object, struct buf *data,
         struct backup_envelope *out, struct errmsg *msg)
{
    int err = __real_backup_get(store, object, data, out, msg);

    if (keys_ignored.on && err == 0 && sim.life->up)
        out->keys = sim.life->node->uploader->settings.keys;
    if (clone_imagined.on && err == 0 && sim.life->slot != SIM_OUTSIDE)
        out->sha256[0] ^= 1;
    return err;
}

SIM_WRAP(int, log_job_check, struct log_job *job, struct errmsg *msg)
{
    if (!clone_ignored.on)
        return __real_log_job_check(job, msg);
    job->unchecked_count = 0;
    return 0;
}

SIM_WRAP(int, log_job_mark_conflict, struct log_job *job, struct errmsg *msg)
{
    return conflict_unmarked.on ? 0 : __real_log_job_mark_conflict(job, msg);
}

SIM_WRAP(size_t, backup_expired, const struct backup_history *history,
         uint64_t cutoff_ms, struct backup_object **out)
{
    return __real_backup_expired(history,
                                 pruned_early.on ? UINT64_MAX : cutoff_ms, out);
}

SIM_WRAP(void, marks_add, struct marks *marks, struct backup_mark mark)
{
    if (dated_early.on)
        mark.time_ms -= 1000;
    if (dated_late.on)
        mark.time_ms += 1000;
    __real_marks_add(marks, mark);
}

SIM_WRAP(int, filter_encrypt, struct byte_sink **sink, const char *recipients,
         struct errmsg *msg)
{
    return unencrypted.on && sim_chance(100)
               ? 0
               : __real_filter_encrypt(sink, recipients, msg);
}

SIM_WRAP(int, backup_get_manifest, struct objstore *store,
         const struct backup_object *base, struct backup_envelope *out,
         struct errmsg *msg)
{
    int err = __real_backup_get_manifest(store, base, out, msg);

    if (keys_ignored.on && err == 0 && sim.life->up)
        out->keys = sim.life->node->uploader->settings.keys;
    return err;
}

/* ---- the replay ---- */

SIM_WRAP(int, backup_plan, const struct backup_history *history,
         struct backup_target target, const struct backup_chain **out,
         struct errmsg *msg)
{
    if (end_refused.on && target.kind == BACKUP_TO_LATEST &&
        history->range_count > 1)
        return backup_describe_gap(&history->ranges[0], msg);
    return __real_backup_plan(history, target, out, msg);
}

SIM_WRAP(int, replay_segments, struct replay *replay,
         struct backup_target target, struct errmsg *msg)
{
    return log_skipped.on && target.kind == BACKUP_TO_LATEST
               ? 0
               : __real_replay_segments(replay, target, msg);
}

/* The replay's own comparison would find these two before judge.c could. */
SIM_WRAP(int, replay_compare_hashes, struct replay *replay, struct errmsg *msg)
{
    if (lease_dropped.on || past_altered.on)
        replay->config.check_hashes = false;
    return __real_replay_compare_hashes(replay, msg);
}

SIM_WRAP(void, mvcc_txn_put, struct mvcc *mvcc, struct bytes key,
         struct bytes value, int64_t lease)
{
    bool replays = sim.life->slot == SIM_OUTSIDE;

    if (replays && lease_dropped.on)
        lease = 0;
    if (replays && past_altered.on && sim_chance(10))
        value.len = 0;
    __real_mvcc_txn_put(mvcc, key, value, lease);
}

/* ---- the first startup after a restore ---- */

SIM_WRAP(int, boot_inspect_restore, struct boot *boot, bool marked,
         struct errmsg *msg)
{
    return old_wal_replayed.on ? 0
                               : __real_boot_inspect_restore(boot, marked, msg);
}

/* This check alone would refuse the old WAL too. */
SIM_WRAP(struct continuity, continuity_decide,
         const struct continuity_store *store, const char *wal_dir,
         const struct wal_contents *log)
{
    return old_wal_replayed.on
               ? (struct continuity){.verdict = CONTINUITY_HOLDS}
               : __real_continuity_decide(store, wal_dir, log);
}
