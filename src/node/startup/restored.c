/* Recognizes a restored data directory. Its signs end at different moments:
 *
 *   the store's copy of the identity has no entries   at the first startup
 *   the WAL's hard state has term 1                   at the first election
 *   the WAL ends in a snapshot record of term 1       with the first leader's entry
 *   the store's last entry has term 1                 when that entry is flushed
 *
 * The files member/restored and member/source-term only carry a number each, for
 * node/quota.h and for first_term.c. */
#include "internal.h"

#include "chorad/data_dir.h"
#include "chorad/wal_breaks.h"

bool boot_store_may_be_restored(const struct boot *boot)
{
    return boot->applied_term == WAL_RESTORE_TERM;
}

bool boot_is_first_after_restore(const struct boot *boot)
{
    return boot_store_may_be_restored(boot) && boot->store_copy.n == 0 &&
           startup_is(&boot->facts, STORE_SOUND);
}

bool boot_wal_is_restored(const struct boot *boot)
{
    const struct wal_contents *log = &boot->log;

    return log->snapshot.index > 0 &&
           wal_contents_term(log, wal_contents_last(log)) == WAL_RESTORE_TERM;
}

/* Sets *id to the WAL's cluster id if a restore has written that WAL and no
 * leader has used it, and otherwise to 0. Fails only with ERR_IO. */
static int read_restored_cluster(const char *wal_dir, uint64_t *id,
                                 struct errmsg *msg)
{
    struct wal_contents log = {0};
    int err =
        wal_read(wal_dir, &(struct wal_options){.tail_only = true}, &log, msg);

    *id = 0;
    if (err < 0)
        return err == ERR_IO ? err : 0;
    if (log.hard_state.term == WAL_RESTORE_TERM && log.snapshot.index > 0)
        *id = log.metadata.cluster_id;
    wal_contents_close(&log);
    return 0;
}

/* Restored segments may have been moved next to the old WAL's identity file. With it, the
 * member would accept peers that still have the old data. No restore writes a history id, and
 * a startup that could have learned one has also written the store's copy. */
static int inspect_restored_identity(struct boot *boot, struct errmsg *msg)
{
    const char *wal_dir = boot->startup->wal_dir;
    struct identity identity;
    uint64_t cluster_id;
    int err;

    if (boot->store_copy.n > 0)
        return 0;
    err = identity_read_file(wal_dir, 0, &identity, msg);
    if (identity.history == 0)
        return err == ERR_IO ? err : 0;
    err = read_restored_cluster(wal_dir, &cluster_id, msg);
    if (cluster_id == 0)
        return err;
    startup_set(&boot->facts, WAL_FOREIGN);
    (void)err_set(&boot->cause, ERR_INVALID,
                  "%s has been restored, but %s/" DATA_NAME_IDENTITY
                  " is from before the restore: delete that file",
                  boot->startup->config->data_dir, wal_dir);
    return 0;
}

/* A restore by etcd or an older release can be recognized only by the WAL that
 * it left in the data directory. */
static int inspect_restored_wal_dir(struct boot *boot, bool marked,
                                    struct errmsg *msg)
{
    const struct startup *startup = boot->startup;
    uint64_t inner_id;
    uint64_t outer_id;
    int err;

    if (startup->config->wal_dir == NULL)
        return 0;
    err = read_restored_cluster(
        data_path(startup->config->data_dir, DATA_WAL).text, &inner_id, msg);
    if (err < 0 || (!marked && inner_id == 0))
        return err;
    err = read_restored_cluster(startup->wal_dir, &outer_id, msg);
    if (err < 0 || (outer_id != 0 && (inner_id == 0 || inner_id == outer_id)))
        return err;
    startup_set(&boot->facts, WAL_FOREIGN);
    (void)err_set(
        &boot->cause, ERR_INVALID,
        "%s has been restored, but --wal-dir %s does not hold the WAL "
        "of that restore: correct --wal-dir, or empty both "
        "directories and restore again with it",
        startup->config->data_dir, startup->wal_dir);
    return 0;
}

int boot_inspect_restore(struct boot *boot, bool marked, struct errmsg *msg)
{
    int err = inspect_restored_wal_dir(boot, marked, msg);

    return err < 0 || startup_is(&boot->facts, WAL_FOREIGN)
               ? err
               : inspect_restored_identity(boot, msg);
}
