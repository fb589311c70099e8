/* Brings the note and README.chorad up to date with etcd's database at startup. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"

static void retire_now(const char *data_dir, const char *name)
{
    struct errmsg msg = {""};

    if (leftover_rename_to_stale(data_dir, name, &msg) < 0)
        log_warn("failed to retire etcd's database",
                 LOG_STR("error", msg.text));
}

void leftover_accept(const char *data_dir, const char *version,
                     const struct leftover *db, bool imported)
{
    struct data_path path = data_path(data_dir, db->name);
    bool changed = !db->note.exists || db->note.index != db->info.index;
    struct errmsg msg = {""};

    if (!db->exists || db->is_empty)
        return;
    if (!imported && (changed || !db->is_readable))
        log_warn("etcd's database has changed since the import, or the record "
                 "of it is missing; chorad uses only its own store and the WAL",
                 LOG_STR("path", path.text),
                 LOG_STR("remedy", "if you copied the file there to restore "
                                   "it, use `chorad snapshot restore`"));
    if (!db->is_readable)
        return;
    /* A note would make the next run of etcd here count as its return. */
    if (!db->was_imported) {
        retire_now(data_dir, db->name);
        return;
    }
    /* If etcd is started while its database is named db.frozen, it can build a new
     * one from a complete WAL. db.frozen is then the older of the two. */
    if (file_exists(data_path(data_dir, DATA_ETCD_DB).text) &&
        file_exists(data_path(data_dir, DATA_ETCD_DB_FROZEN).text))
        retire_now(data_dir, DATA_ETCD_DB_FROZEN);
    if ((changed || db->note.file_bytes != db->file_bytes ||
         db->note.txid != db->info.txid) &&
        import_note_write(data_dir, &db->info, db->file_bytes, &msg) < 0)
        log_warn("failed to record the state of etcd's database",
                 LOG_STR("error", msg.text));
    if (imported || changed ||
        !file_exists(data_path(data_dir, DATA_README).text))
        import_write_readme(data_dir, version, &db->info);
}
