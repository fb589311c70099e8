/* Brings the note and README.chorad up to date with etcd's database at startup. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"

void leftover_accept(const char *data_dir, const char *version,
                     const struct leftover *db, bool imported)
{
    struct data_path path = data_path(data_dir, db->name);
    bool changed = !db->note.exists || db->note.index != db->info.index;
    struct errmsg msg = {""};

    if (!db->exists || db->is_empty || db->is_stale)
        return;
    if (!imported && (changed || !db->is_readable))
        log_warn("etcd's database has changed since the import, or the record "
                 "of it is missing; chorad uses only its own store and the WAL",
                 LOG_STR("path", path.text),
                 LOG_STR("remedy", "if you copied the file there to restore "
                                   "it, use `chorad snapshot restore`"));
    if (!db->is_readable || leftover_retire_at_startup(data_dir, db))
        return;
    if ((changed || db->note.file_bytes != db->file_bytes ||
         db->note.txid != db->info.txid) &&
        import_note_write(data_dir, &db->info, db->file_bytes, &msg) < 0)
        log_warn("failed to record the state of etcd's database",
                 LOG_STR("error", msg.text));
    if (imported || changed ||
        !file_exists(data_path(data_dir, DATA_README).text))
        import_write_readme(data_dir, version, &db->info);
}
