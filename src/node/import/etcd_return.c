/* Handles a directory in which etcd has run since the import: after the import was undone,
 * or after an earlier copy of the directory was put over it.
 *
 * The store cannot be compared with etcd's WAL, because both may have continued with the
 * same indexes and terms. Two signs together show that etcd has run, and neither is enough:
 *
 *   The database is not the imported one.   A tool or an operator can change it too.
 *   The WAL does not end in a sync mark.    A crash or a disk fault can remove the mark too,
 *                                           and only the store then shows what is lost. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/identity.h"
#include "node/member_table.h"
#include <stdlib.h>

/* etcd writes a .snap file for each snapshot record. It ignores chorad's records before
 * version 3.7, so its database can end before such a record. The WAL is then still the one
 * that chorad has continued, and only the store can start from it. The same holds for the
 * record of chorad's restore, which has term 1 and stands for data that is in no entry. */
static bool can_import_again(const char *data_dir, const struct leftover *db,
                             const struct wal_contents *log)
{
    char *snap = member_table_snap_path(
        data_path(data_dir, DATA_SNAP).text,
        (struct wal_position){.index = log->snapshot.index,
                              .term = log->snapshot.term});
    bool can = file_exists(snap) || (db->info.index >= log->snapshot.index &&
                                     log->snapshot.term != 1);

    free(snap);
    return can;
}

/* On a WAL that chorad has begun, etcd before 3.7 starts with an empty database. That
 * lacks the data of a restore, which is only in the store. */
static bool is_etcds_directory(const char *data_dir, const struct leftover *db,
                               const struct wal_contents *log)
{
    return leftover_was_imported(data_dir, db) || !log->has_mark;
}

bool etcd_has_returned(const char *data_dir, const struct leftover *db,
                       const struct wal_contents *log)
{
    return leftover_has_changed(db) && !log->ends_in_mark &&
           is_etcds_directory(data_dir, db, log) &&
           can_import_again(data_dir, db, log);
}

bool import_is_superseded(const char *data_dir, const char *wal_dir)
{
    struct wal_contents log;
    struct leftover db;
    bool is_superseded;

    if (leftover_read(data_dir, &db, NULL) < 0 || !leftover_has_changed(&db))
        return false;
    /* The WAL may be on another disk. Only etcd raises the index, whereas a
     * defragmentation changes the file too. */
    if (wal_read(data_wal_path(data_dir, wal_dir).text,
                 &(struct wal_options){.tail_only = true}, &log, NULL) < 0)
        return db.is_readable && !db.is_snapshot &&
               db.info.index != db.note.index &&
               leftover_was_imported(data_dir, &db);
    is_superseded = etcd_has_returned(data_dir, &db, &log);
    wal_contents_close(&log);
    return is_superseded;
}

/* Keeps what running peers and the backup know this member by. The rest describes the
 * abandoned trial: the peers' directories may have been replaced since, and a removal or a
 * loss of entries may have been rolled back. */
static int reset_identity(const char *wal_dir, uint64_t member_id,
                          struct errmsg *msg)
{
    struct identity identity;
    int err = identity_read_file(wal_dir, member_id, &identity, msg);

    if (err == ERR_CORRUPT)
        return file_remove_durably(data_path(wal_dir, DATA_NAME_IDENTITY).text,
                                   msg);
    if (err < 0)
        return err == ERR_NOTFOUND ? 0 : err;
    identity.entries[0] = (struct identity_entry){
        member_id, identity_directory(&identity, member_id)};
    identity.n = 1;
    identity.removed = false;
    identity.wal_lost = false;
    identity.wal_unchecked = false;
    return identity_write_file(wal_dir, &identity, msg);
}

int set_store_aside(const struct import_config *config, uint64_t member_id,
                    struct errmsg *msg)
{
    struct data_path to = unused_path(config->data_dir, DATA_STORE_STALE);
    int err = reset_identity(config->wal_dir, member_id, msg);

    if (err == 0)
        err = file_rename_durably(data_path(config->data_dir, DATA_STORE).text,
                                  to.text, msg);
    if (err == 0)
        log_warn(
            "etcd has run in this directory since the import, so its data "
            "replaces chorad's earlier store",
            LOG_STR("earlier-store", to.text),
            LOG_STR("remedy",
                    "the earlier store has the writes that were rolled back, "
                    "if any; delete it once you have checked the data"));
    return err;
}
