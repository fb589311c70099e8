/* Reads and classifies member/snap/db beside a store. The file is one of these:
 *
 *   etcd's own  It is kept (frozen.c) while etcd can reopen the directory, and then
 *               becomes db.stale. If etcd does, it is imported again (stale_store.c).
 *   empty       etcd and etcdutl create one if there is none. It is removed.
 *   failed      Without a .snap file, etcd before 3.7 builds a new database from the WAL,
 *   rebuild     until it exits at a higher cluster version. It becomes db.stale.N.
 *   foreign     A saved snapshot, or a database that is older than the imported one or,
 *               if there is none, than the store. An operator may have copied it there
 *               to restore it. Startup fails, and the file is never touched.
 *
 * import.c also refuses a database that is ahead of both the store and the WAL. Any other
 * file counts as etcd's own, with a warning: the note (note.c) may be lost, or an etcd
 * before 3.7 may have created the file. If nothing was ever imported, it becomes db.stale
 * at once. */
#include "internal.h"

#include "chorad/base/file.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns whether the note describes this file. A checksum alone does not make
 * a file foreign: etcd can run on a saved snapshot, which keeps its checksum
 * until the file grows. */
static bool is_noted_file(const struct leftover *db)
{
    return db->note.exists &&
           (db->note.file_bytes > 0 ? db->note.file_bytes == db->file_bytes
                                    : db->note.index == db->info.index);
}

bool etcd_file_read(const char *path, struct snapshot_info *info,
                    bool *is_empty)
{
    struct snapshot_file file = {open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC),
                                 path};
    bool is_readable =
        file.fd >= 0 && snapshot_info_read(&file, info, NULL) == 0;

    if (!is_readable)
        *info = (struct snapshot_info){0};
    else if (is_empty != NULL)
        (void)snapshot_is_empty(&file, is_empty, NULL);
    if (file.fd >= 0)
        (void)close(file.fd);
    return is_readable;
}

/* Earlier imports, and an etcd that has failed to start, can have left other stale files. */
static bool find_noted_stale(const char *data_dir, struct leftover *db)
{
    for (int i = 0; db->note.exists && i < STALE_NAMES_MAX; i++) {
        struct snapshot_info info;

        if (i == 0)
            (void)snprintf(db->name, sizeof(db->name), DATA_ETCD_DB_STALE);
        else
            (void)snprintf(db->name, sizeof(db->name), DATA_ETCD_DB_STALE ".%d",
                           i);
        if (etcd_file_read(data_path(data_dir, db->name).text, &info, NULL) &&
            info.index == db->note.index && info.txid == db->note.txid)
            return true;
    }
    return false;
}

static bool find_named(const char *data_dir, const char *name,
                       struct leftover *db)
{
    (void)snprintf(db->name, sizeof(db->name), "%s", name);
    return file_exists(data_path(data_dir, name).text);
}

/* Tries the names in the order of the renames, so that it misses no file that another thread
 * renames meanwhile. Leaves the name of etcd's database if there is no file. */
static void find_leftover(const char *data_dir, struct leftover *db)
{
    if (find_named(data_dir, DATA_ETCD_DB, db) ||
        find_named(data_dir, DATA_ETCD_DB_FROZEN, db))
        return;
    db->is_stale = find_noted_stale(data_dir, db);
    if (!db->is_stale)
        (void)find_named(data_dir, DATA_ETCD_DB, db);
}

static int find_failed_rebuild(const char *data_dir, struct leftover *db,
                               struct errmsg *msg)
{
    struct leftover stale = {.note = db->note};
    struct wal_position snap;
    int err;

    if (!db->is_readable || db->is_empty || db->is_snapshot ||
        db->info.index >= db->note.index)
        return 0;
    err = etcd_files_find_snap(data_path(data_dir, DATA_SNAP).text, UINT64_MAX,
                               &snap, msg);
    db->is_failed_rebuild =
        err == 0 && snap.index == 0 && find_noted_stale(data_dir, &stale);
    return err;
}

int leftover_read(const char *data_dir, struct leftover *db, struct errmsg *msg)
{
    struct data_path path;
    struct stat st;
    int err;

    *db = (struct leftover){.exists = false};
    err = import_note_read(data_dir, &db->note, msg);
    if (err < 0)
        return err;
    find_leftover(data_dir, db);
    path = data_path(data_dir, db->name);
    db->was_imported =
        db->note.exists || file_exists(data_path(data_dir, DATA_README).text);
    db->has_snap_readme =
        file_exists(data_path(data_dir, DATA_SNAP_README).text);
    if (stat(path.text, &st) != 0)
        return errno == ENOENT ? 0 : err_errno(msg, errno, "%s", path.text);
    db->exists = true;
    if (!S_ISREG(st.st_mode))
        return 0;
    db->is_empty = st.st_size == 0;
    db->file_bytes = (uint64_t)st.st_size;
    db->is_readable = etcd_file_read(path.text, &db->info, &db->is_empty);
    db->is_snapshot = snapshot_has_sum(db->file_bytes) && !is_noted_file(db);
    return find_failed_rebuild(data_dir, db, msg);
}

/* etcd 3.4 raises the index only when it writes a key, but every version commits a
 * transaction when it starts. */
bool leftover_has_changed(const struct leftover *db)
{
    return db->exists && !db->is_empty && !db->is_failed_rebuild &&
           (!db->note.exists || db->note.index != db->info.index ||
            (db->note.txid != 0 && db->note.txid != db->info.txid));
}

/* A startup that writes member/snap/README also writes a note if a readable,
 * nonempty database is there. Such a database beside the README but without a
 * note has therefore appeared since. */
static bool is_copied_back(const struct leftover *db, uint64_t store_index)
{
    return db->has_snap_readme && !db->note.exists && db->info.index > 0 &&
           db->info.index <= store_index;
}

/* etcd never lowers its database's index, so a file that ends before the noted
 * index is not the imported one. */
bool leftover_is_foreign(const struct leftover *db, uint64_t store_index)
{
    return !db->is_empty && !db->is_failed_rebuild &&
           (db->is_snapshot ||
            (db->is_readable && db->info.index < db->note.index) ||
            is_copied_back(db, store_index));
}

int leftover_refuse(const char *data_dir, struct errmsg *msg)
{
    return err_set(
        msg, ERR_EXISTS,
        "%s/" DATA_ETCD_DB
        " is not a database that chorad has imported: it was copied there, "
        "which restores nothing, or etcd has failed to start here. Move it out "
        "of the directory. Then start again to keep the current data, or "
        "restore the file into a new directory with `chorad snapshot restore`",
        data_dir);
}
