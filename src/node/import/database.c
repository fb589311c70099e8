/* Selects the database to import: etcd's own, or a snapshot that the member
 * received from a leader. */
#include "internal.h"

#include "chorad/base/file_lock.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static char *import_db_path(const struct import_config *config)
{
    struct leftover own;
    bool is_stale =
        leftover_read(config->data_dir, &own, NULL) == 0 && own.is_stale;

    return mem_strdup(
        data_path(config->data_dir, is_stale ? own.name : DATA_ETCD_DB).text);
}

/* Takes the lock that etcd holds on an open database. Until the store is built,
 * neither etcd nor another chorad process can then use this file. */
static int lock_database(struct database *db, struct errmsg *msg)
{
    int err = file_lock(db->path, 0, &db->fd, msg);

    if (err != ERR_BUSY)
        return err;
    return err_set(msg, err, "%s: locked by another process; stop etcd first",
                   db->path);
}

/* Takes the lock first, because a database that etcd is still writing may be
 * read inconsistently. */
static int open_locked(struct database *db, struct errmsg *msg)
{
    struct snapshot_file file = {-1, db->path};
    int err = lock_database(db, msg);

    file.fd = db->fd;
    return err == 0 ? snapshot_info_read(&file, &db->info, msg) : err;
}

int import_db_unused(const struct import_config *config, bool *unused,
                     struct errmsg *msg)
{
    struct database db = {.path = import_db_path(config), .fd = -1};
    struct snapshot_file file = {-1, db.path};
    int err = lock_database(&db, msg);
    struct stat st;

    *unused = false;
    file.fd = db.fd;
    /* The file is empty if etcd was killed before it wrote the first page. */
    if (err == 0 && fstat(db.fd, &st) == 0 && st.st_size == 0)
        *unused = true;
    else if (err == 0)
        err = snapshot_is_empty(&file, unused, msg);
    import_db_close(&db);
    return err;
}

/* Opens the snapshot from the leader, for when etcd's own database is too old
 * or missing. */
static int open_received(struct database *db,
                         const struct import_config *config,
                         const struct wal_contents *log, struct errmsg *msg)
{
    uint64_t index = log->snapshot.index;

    import_db_close(db);
    *db = (struct database){
        .path = etcd_files_received_path(config->data_dir, index),
        .fd = -1,
        .received = true};
    if (access(db->path, F_OK) != 0)
        return err_set(msg, ERR_CORRUPT,
                       "the WAL in %s begins after entry %" PRIu64
                       ", but neither the database in %s nor a snapshot "
                       "reaches that entry (%s is missing): restore the member "
                       "from a backup or remove it and add it again",
                       config->wal_dir, index, config->data_dir, db->path);
    return open_locked(db, msg);
}

/* The database's last applied entry must be in the WAL, or be the one after
 * which the WAL begins. */
static int check_end(const struct database *db,
                     const struct import_config *config,
                     const struct wal_contents *log, struct errmsg *msg)
{
    uint64_t last = wal_contents_last(log);

    if (db->info.index >= log->snapshot.index && db->info.index <= last)
        return 0;
    return err_set(
        msg, ERR_CORRUPT,
        "%s has applied entry %" PRIu64
        ", but the WAL in %s has entries %" PRIu64 " to %" PRIu64
        ": restore the member from a backup or remove it and add it again",
        db->path, db->info.index, config->wal_dir, log->snapshot.index + 1,
        last);
}

int import_db_open(struct database *db, const struct import_config *config,
                   bool own, const struct wal_contents *log, struct errmsg *msg)
{
    int err = 0;

    *db = (struct database){.fd = -1};
    if (own) {
        db->path = import_db_path(config);
        err = open_locked(db, msg);
    }
    /* The member may have received a snapshot from its leader, and exited
     * before it replaced its database with it. */
    if (err == 0 && (!own || db->info.index < log->snapshot.index))
        err = open_received(db, config, log, msg);
    return err == 0 ? check_end(db, config, log, msg) : err;
}

void import_db_close(struct database *db)
{
    if (db->fd >= 0)
        (void)close(db->fd);
    free(db->path);
    *db = (struct database){.fd = -1};
}
