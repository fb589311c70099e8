/* Handles member/snap/db beside a store. The file is one of these:
 *
 *   etcd's own  It is kept (frozen.c) while etcd can reopen the directory, and then
 *               becomes db.stale. If etcd does, it is imported again (etcd_return.c).
 *   empty       etcd and etcdutl create one if there is none. It is removed.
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
#include "chorad/base/log.h"
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define STALE_NAMES_MAX 100

/* Returns whether the note describes this file. A checksum alone does not make
 * a file foreign: etcd can run on a saved snapshot, which keeps its checksum
 * until the file grows. */
static bool is_noted_file(const struct leftover *db)
{
    return db->note.exists &&
           (db->note.file_bytes > 0 ? db->note.file_bytes == db->file_bytes
                                    : db->note.index == db->info.index);
}

static void read_leftover_content(const char *path, struct leftover *db)
{
    struct snapshot_file file = {open(path, O_RDONLY | O_CLOEXEC), path};

    if (file.fd < 0)
        return;
    db->is_readable = snapshot_info_read(&file, &db->info, NULL) == 0;
    if (db->is_readable)
        (void)snapshot_is_empty(&file, &db->is_empty, NULL);
    else
        db->info = (struct snapshot_info){0};
    (void)close(file.fd);
}

int leftover_read(const char *data_dir, struct leftover *db, struct errmsg *msg)
{
    bool is_hidden = !file_exists(data_path(data_dir, DATA_ETCD_DB).text);
    const char *name = is_hidden ? DATA_ETCD_DB_FROZEN : DATA_ETCD_DB;
    struct data_path path = data_path(data_dir, name);
    struct stat st;
    int err;

    *db = (struct leftover){.name = name};
    err = import_note_read(data_dir, &db->note, msg);
    if (err < 0)
        return err;
    if (stat(path.text, &st) != 0)
        return errno == ENOENT ? 0 : err_errno(msg, errno, "%s", path.text);
    db->exists = true;
    if (!S_ISREG(st.st_mode))
        return 0;
    db->is_empty = st.st_size == 0;
    db->file_bytes = (uint64_t)st.st_size;
    read_leftover_content(path.text, db);
    db->is_snapshot = snapshot_has_sum(db->file_bytes) && !is_noted_file(db);
    return 0;
}

bool leftover_was_imported(const char *data_dir, const struct leftover *db)
{
    return db->note.exists ||
           file_exists(data_path(data_dir, DATA_README).text);
}

/* etcd 3.4 raises the index only when it writes a key, but every version commits a
 * transaction when it starts. */
bool leftover_has_changed(const struct leftover *db)
{
    return db->exists && !db->is_empty &&
           (!db->note.exists || db->note.index != db->info.index ||
            (db->note.txid != 0 && db->note.txid != db->info.txid));
}

/* etcd never lowers its database's index, so a file that ends before the noted
 * index is not the imported one. */
bool leftover_is_foreign(const struct leftover *db)
{
    return !db->is_empty &&
           (db->is_snapshot ||
            (db->is_readable && db->info.index < db->note.index));
}

/* A startup that writes member/snap/README also writes a note if a readable,
 * nonempty database is there. Such a database beside the README but without a
 * note has therefore appeared since. */
bool leftover_is_copied_back(const char *data_dir, const struct leftover *db,
                             uint64_t store_index)
{
    return !db->note.exists && !db->is_empty && db->info.index > 0 &&
           db->info.index <= store_index &&
           file_exists(data_path(data_dir, DATA_SNAP_README).text);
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

struct data_path unused_path(const char *data_dir, const char *name)
{
    struct data_path path = data_path(data_dir, name);

    for (int i = 1; i < STALE_NAMES_MAX && file_exists(path.text); i++) {
        char *numbered = mem_printf("%s.%d", name, i);

        path = data_path(data_dir, numbered);
        free(numbered);
    }
    return path;
}

static int rename_to_stale(const char *data_dir, const char *name,
                           struct errmsg *msg)
{
    struct data_path from = data_path(data_dir, name);
    struct data_path to = unused_path(data_dir, DATA_ETCD_DB_STALE);
    int err = file_rename_durably(from.text, to.text, msg);

    if (err == 0)
        log_warn("renamed etcd's database, which is out of date; etcd can no "
                 "longer start from it",
                 LOG_STR("from", from.text), LOG_STR("path", to.text),
                 LOG_STR("remedy",
                         "take backups with `etcdctl snapshot save`; to return "
                         "to etcd, use `chorad export`"));
    return err;
}

static void retire_now(const char *data_dir, const char *name)
{
    struct errmsg msg = {""};

    if (rename_to_stale(data_dir, name, &msg) < 0)
        log_warn("failed to retire etcd's database",
                 LOG_STR("error", msg.text));
}

void leftover_accept(const struct import_config *config,
                     const struct leftover *db, bool imported)
{
    struct data_path path = data_path(config->data_dir, db->name);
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
    if (!leftover_was_imported(config->data_dir, db)) {
        retire_now(config->data_dir, db->name);
        return;
    }
    /* If etcd is started while its database is named db.frozen, it can build a new
     * one from a complete WAL. db.frozen is then the older of the two. */
    if (file_exists(data_path(config->data_dir, DATA_ETCD_DB).text) &&
        file_exists(data_path(config->data_dir, DATA_ETCD_DB_FROZEN).text))
        retire_now(config->data_dir, DATA_ETCD_DB_FROZEN);
    if ((changed || db->note.file_bytes != db->file_bytes ||
         db->note.txid != db->info.txid) &&
        import_note_write(config->data_dir, &db->info, db->file_bytes, &msg) <
            0)
        log_warn("failed to record the state of etcd's database",
                 LOG_STR("error", msg.text));
    if (imported || changed ||
        !file_exists(data_path(config->data_dir, DATA_README).text))
        import_write_readme(config, &db->info);
}

static int remove_empty_leftover(const char *data_dir,
                                 const struct leftover *db, struct errmsg *msg)
{
    struct data_path path = data_path(data_dir, db->name);

    log_warn("removing an empty database that etcd or etcdutl has created",
             LOG_STR("path", path.text),
             LOG_STR("remedy", "on this directory, use chorad's commands, "
                               "such as `chorad defrag`"));
    return file_remove_durably(path.text, msg);
}

/* Returns whether etcd's database is to become db.stale. A file that has
 * changed since the note was written is left for the next startup. The file
 * also stays while there is a received snapshot at `wal_start`, because etcd
 * can continue from that snapshot. */
static bool is_due_for_rename(const char *data_dir, const struct leftover *db,
                              uint64_t wal_start)
{
    return db->note.exists && !db->is_snapshot &&
           (!db->is_readable || db->info.index == db->note.index) &&
           db->note.index < wal_start &&
           !import_db_received_at(data_dir, wal_start);
}

bool import_allows_older_etcd(const struct cluster *cluster)
{
    const char *text = cluster != NULL ? cluster_version(cluster) : NULL;
    struct cluster_semver version;

    return text == NULL || cluster_semver_read(text, &version) < 0 ||
           cluster_semver_compare(version, (struct cluster_semver){3, 7, 0}) <
               0;
}

/* The note is removed last, so the next call completes an interrupted one. */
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
    if (err == 0 && db.exists) {
        if (!is_due_for_rename(data_dir, &db, wal_start))
            return;
        err = rename_to_stale(data_dir, db.name, &msg);
    }
    if (err == 0 && db.note.exists)
        err = import_note_end(data_dir, &msg);
    if (err < 0)
        log_warn("failed to retire etcd's database",
                 LOG_STR("error", msg.text));
}
