/* Runs the base job on its thread: a HashKV, a base if one is due, and pruning. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"

/* Unfinished uploads of this age are aborted. A former leader does not need its
 * upload, because it cancels its base when it notices the loss of
 * leadership. */
#define ABANDONED_UPLOAD_S 600

/* Hashes the live store, for verification to compare with the replayed store.
 * If a compaction passes the revision first, the hash is left to the next
 * job. */
static int take_live_hash(struct base_job *job, struct errmsg *msg)
{
    struct mvcc_hash hash;
    int err = mvcc_hash_kv(job->domain->mvcc, job->revision, &hash);

    if (err == 0)
        job->hash =
            (struct backup_hash){hash.hash, hash.hash_rev, hash.compact_rev};
    if (err < 0 && err != ERR_COMPACTED)
        return err_set(msg, err, "hash the store: %s", err_text(err));
    return 0;
}

/* Sets *before to the index before which objects may have expired, or to 0. */
static int find_expired(struct base_job *job, uint64_t cutoff_ms,
                        uint64_t *before, struct errmsg *msg)
{
    struct backup_catalog catalog = {0};
    const struct backup_history *history;
    int err = uploader_list_bases(job->objstore, job->history, &catalog, msg);

    backup_catalog_finish(&catalog);
    history = backup_catalog_find(&catalog, job->history);
    *before = 0;
    for (size_t i = 0; history != NULL && i < history->chain_count; i++)
        if (history->chains[i].base.time_ms <= cutoff_ms)
            *before = history->chains[i].base.first;
    backup_catalog_close(&catalog);
    return err;
}

/* Lists the log only up to index `before`, because the bases alone determine
 * what has expired. */
static int prune_before(struct base_job *job, uint64_t cutoff_ms,
                        uint64_t before, struct errmsg *msg)
{
    const uint64_t range[2] = {0, before};
    struct backup_pruning pruning = {.cutoff_ms = cutoff_ms};
    struct backup_catalog catalog = {0};
    const struct backup_history *history;
    int err = uploader_list_bases(job->objstore, job->history, &catalog, msg);

    if (err == 0)
        err = uploader_list_log(job->objstore, job->history, range, &catalog,
                                msg);
    backup_catalog_finish(&catalog);
    history = backup_catalog_find(&catalog, job->history);
    if (err == 0 && history != NULL)
        err = backup_prune(job->objstore, history, &pruning, msg);
    backup_catalog_close(&catalog);
    if (pruning.objects > 0)
        log_info("pruned expired backups", LOG_U64("objects", pruning.objects),
                 LOG_U64("bytes", pruning.bytes));
    return err;
}

static int prune_history(struct base_job *job, struct errmsg *msg)
{
    uint64_t retention_ms = job->recorded.retention_ms;
    uint64_t now_ms = clock_wall_ns() / NS_PER_MS;
    uint64_t cutoff_ms = now_ms - retention_ms;
    uint64_t before = 0;
    int err = retention_ms > 0 && retention_ms < now_ms
                  ? find_expired(job, cutoff_ms, &before, msg)
                  : 0;

    if (err == 0 && before > 0)
        err = prune_before(job, cutoff_ms, before, msg);
    if (err == 0)
        err = objstore_abort_uploads(job->objstore,
                                     backup_prefix_of(job->history, 0).text,
                                     ABANDONED_UPLOAD_S, msg);
    return err < 0 ? err_wrap(msg, err, "prune") : 0;
}

/* Deletes the newest object first, so that an interruption leaves no hole. */
static int withdraw_objects(struct base_job *job, struct errmsg *msg)
{
    int err = 0;

    for (size_t i = job->withdrawal.count; i > 0 && err == 0; i--)
        err = objstore_delete(
            job->objstore, backup_name_of(&job->withdrawal.objects[i - 1]).text,
            msg);
    return err;
}

int base_job_run(struct base_job *job, struct errmsg *msg)
{
    struct objstore *objstore;
    int err = uploader_open_target(job->settings->config, &objstore, msg);

    if (err < 0)
        return err;
    objstore_require_directory(objstore);
    atomic_store(&job->objstore, objstore);
    if (atomic_load(&job->canceled))
        return ERR_CANCELED;
    err = take_live_hash(job, msg);
    if (err == 0 && job->step == PLANNER_BASE_UPLOAD)
        err = base_job_upload_base(job, msg);
    /* The store calls this hook itself for a wrong checksum, but not for every
     * damaged page. */
    if (err == ERR_CORRUPT)
        job->domain->hooks->corrupt(job->domain->arg);
    if (err == 0)
        err = withdraw_objects(job, msg);
    return err < 0 ? err : prune_history(job, msg);
}
