/* Treats etcd's database as stale. For a command, it is stale as soon as the store has newer
 * writes. A member renames it to db.stale when etcd can no longer return (etcd_return.c), or at
 * startup if it was never imported or has a successor. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* ---- in a member ---- */

/* Succeeds if the file is missing, because another thread may have renamed it. */
static bool rename_to_stale(const char *data_dir, const char *name,
                            const char *reason)
{
    struct data_path from = data_path(data_dir, name);
    struct data_path to = etcd_files_unused_path(data_dir, DATA_ETCD_DB_STALE);
    struct errmsg msg = {""};
    int err = file_rename_durably(from.text, to.text, &msg);

    if (err == 0)
        log_warn("renamed etcd's database, which is out of date; etcd can no "
                 "longer start from it",
                 LOG_STR("reason", reason), LOG_STR("from", from.text),
                 LOG_STR("path", to.text),
                 LOG_STR("remedy",
                         "take backups with `etcdctl snapshot save`; to return "
                         "to etcd, see README.chorad in the data directory"));
    else if (err != ERR_NOTFOUND)
        log_error("failed to rename etcd's database, which is out of date; do "
                  "not start etcd on this directory",
                  LOG_STR("reason", reason), LOG_STR("error", msg.text));
    return err == 0 || err == ERR_NOTFOUND;
}

bool leftover_retire_at_startup(const char *data_dir, const struct leftover *db)
{
    /* A note would make the next run of etcd here count as its return. */
    if (!db->was_imported) {
        (void)rename_to_stale(data_dir, db->name, "chorad has not imported it");
        return true;
    }
    if (db->is_failed_rebuild) {
        (void)rename_to_stale(data_dir, db->name,
                              "etcd has failed to start here");
        return true;
    }
    /* If etcd is started while its database is named db.frozen, it can build a new
     * one from a complete WAL. db.frozen is then the older of the two. */
    if (file_exists(data_path(data_dir, DATA_ETCD_DB).text) &&
        file_exists(data_path(data_dir, DATA_ETCD_DB_FROZEN).text))
        (void)rename_to_stale(data_dir, DATA_ETCD_DB_FROZEN,
                              "etcd has built a newer one");
    return false;
}

static int remove_empty_leftover(const char *data_dir,
                                 const struct leftover *db, struct errmsg *msg)
{
    struct data_path path = data_path(data_dir, db->name);

    CHECK(db->is_empty); /* invariant 1 */
    log_warn("removing an empty database that etcd or etcdutl has created",
             LOG_STR("path", path.text),
             LOG_STR("remedy", "on this directory, use chorad's commands, "
                               "such as `chorad defrag`"));
    return file_remove_durably(path.text, msg);
}

/* A file that has changed since the note was written is left for the next startup. */
static bool is_imported_file(const struct leftover *db)
{
    return db->exists && !db->is_empty && !db->is_snapshot &&
           (!db->is_readable || db->info.index == db->note.index);
}

bool etcd_return_end(const char *data_dir, const char *reason)
{
    struct errmsg msg = {""};
    struct leftover db;
    bool is_renamed = true;
    int err = leftover_read(data_dir, &db, &msg);

    if (err == 0 && (!db.note.exists || db.is_stale))
        return true;
    if (err == 0 && is_imported_file(&db)) {
        CHECK(!leftover_is_foreign(&db, 0)); /* invariant 2 */
        is_renamed = rename_to_stale(data_dir, db.name, reason);
    }
    /* This file may have got its name just now, or be hidden behind another one. */
    if (is_renamed &&
        file_exists(data_path(data_dir, DATA_ETCD_DB_FROZEN).text))
        is_renamed = rename_to_stale(data_dir, DATA_ETCD_DB_FROZEN, reason);
    if (err == 0 && is_renamed)
        err = import_write_stale_readme(data_dir, &msg);
    if (err < 0)
        log_warn("failed to retire etcd's database",
                 LOG_STR("error", msg.text));
    return is_renamed && err == 0;
}

void import_retire(const char *data_dir, uint64_t wal_start)
{
    struct errmsg msg = {""};
    struct leftover db;
    int err = leftover_read(data_dir, &db, &msg);

    if (err == 0 && db.is_empty) {
        err = remove_empty_leftover(data_dir, &db, &msg);
        /* The imported database may still be there, as db.frozen. */
        if (err == 0)
            err = leftover_read(data_dir, &db, &msg);
    }
    if (err == 0 && db.note.exists &&
        (!db.exists || (db.is_stale && db.note.index < wal_start)))
        err = import_note_end(data_dir, &msg);
    if (err < 0)
        log_warn("failed to retire etcd's database",
                 LOG_STR("error", msg.text));
}

/* ---- in a command ---- */

/* Cuts the path of etcd's database, or of a received snapshot, down to its data
 * directory. Returns false for any other path. */
static bool cut_to_data_dir(char *path)
{
    static const char snap[] = "/" DATA_SNAP "/";
    const char *name = strrchr(path, '/') + 1;
    size_t dir_len = (size_t)(name - path);
    enum etcd_file_kind kind = etcd_file_kind(name);

    if (dir_len < strlen(snap) ||
        memcmp(name - strlen(snap), snap, strlen(snap)) != 0)
        return false;
    if (kind == ETCD_FILE_OTHER || kind == ETCD_FILE_RECEIVED_RENAMED)
        return false;
    path[dir_len - strlen(snap)] = '\0';
    return true;
}

/* Compares the applied indexes, because the store is the older database if etcd
 * has run on the directory again. A store that cannot be opened, because it is
 * in use or damaged, counts as newer. */
static bool is_store_newer(const char *data_dir, const char *path)
{
    struct data_path kv = data_path(data_dir, DATA_STORE);
    struct snapshot_info info;
    struct stat st;
    uint64_t index;

    if (stat(data_path(data_dir, DATA_STORE_FILE).text, &st) != 0 ||
        st.st_size == 0 || !etcd_file_read(path, &info, NULL))
        return false;
    return store_peek_index(kv.text, &index, NULL) < 0 || index > info.index;
}

/* After a rollback, the abandoned store can have the higher index. */
static bool is_current_etcd_database(const char *data_dir, const char *path)
{
    return file_is_same(path, data_path(data_dir, DATA_ETCD_DB).text) &&
           import_is_superseded(data_dir, NULL);
}

int etcd_file_check_current(const char *path, struct errmsg *msg)
{
    char *data_dir = realpath(path, NULL);
    int err = 0;

    if (data_dir != NULL && cut_to_data_dir(data_dir) &&
        is_store_newer(data_dir, path) &&
        !is_current_etcd_database(data_dir, path))
        err = err_set(
            msg, ERR_INVALID,
            "%s is out of date: chorad keeps the current data in " DATA_STORE
            ". Use a snapshot from `etcdctl "
            "snapshot save`, or pass the data directory to `chorad "
            "hashkv` or `chorad snapshot restore --skip-hash-check`. "
            "To use the old file anyway, copy it elsewhere",
            path);
    free(data_dir);
    return err;
}
