/* Imports an etcd data directory into an LMDB store. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/continuity.h"
#include <string.h>
#include <unistd.h>

struct import {
    const struct import_config *config;
    struct data_path kv;
    struct data_path tmp; /* where the store is built */
    struct data_path old; /* where a replaced store is moved */
    bool has_log;         /* `log` has been read */
    struct wal_contents log;
    struct database db;
    struct leftover own; /* etcd's own database */
    bool has_received;   /* there is a database that a leader has sent */
};

/* ---- reading the existing state ---- */

static int read_log(struct import *t, struct errmsg *msg)
{
    bool exists;
    int err;

    if (t->has_log)
        return 0;
    err = wal_exists(t->config->wal_dir, &exists, msg);
    if (err < 0)
        return err;
    if (!exists)
        return err_set(msg, ERR_CORRUPT,
                       "found a database in %s/" DATA_SNAP " but no WAL in %s: "
                       "set --wal-dir to the WAL's location, or restore the "
                       "database with chorad snapshot restore",
                       t->config->data_dir, t->config->wal_dir);
    /* A killed process may have left WAL records unsynced. Sync them, so that a
     * power failure cannot remove a record that the import relies on. */
    err = wal_sync_stopped(t->config->wal_dir, msg);
    if (err == 0)
        err = wal_read(t->config->wal_dir,
                       &(struct wal_options){.tail_only = true}, &t->log, msg);
    t->has_log = err == 0;
    return err;
}

/* ---- importing ---- */

/* Renames the new store into place. A crash between the two renames is
 * harmless, because the next startup finds no store and builds it again. */
static int move_in(struct import *t, struct errmsg *msg)
{
    /* The old store is renamed rather than removed, because a rename is
     * immediate at any size. */
    int err = data_store_move_out(t->kv.text, t->old.text, msg);

    return err < 0 ? err : data_store_move_in(t->tmp.text, t->kv.text, msg);
}

/* Imports t->db. With `keeps_store`, the existing store is moved aside instead of
 * being deleted. */
static int import_database(struct import *t, const struct import_config *config,
                           bool keeps_store, struct errmsg *msg)
{
    const struct snapshot_info *info = &t->db.info;
    uint64_t began = clock_mono_ns();
    /* Remove a store that a crash has left half built. The database must be
     * locked by now, or another process could still be building that store. */
    int err = file_remove_tree(t->tmp.text, msg);

    log_info(t->db.received
                 ? "importing a snapshot that etcd received from its leader"
                 : "importing etcd data",
             LOG_STR("path", t->db.path), LOG_U64("bytes", info->bytes),
             LOG_U64("index", info->index),
             LOG_STR("storage-version", info->version));
    if (err == 0)
        err = import_convert(config, &t->db, t->tmp.text, &t->log, msg);
    /* The earlier store must be gone before the note, which would make it count
     * as the current one. */
    if (err == 0 && keeps_store)
        err = set_store_aside(config, t->log.metadata.node_id, msg);
    /* Write the note before the store is in place. A startup that finds the
     * store without a note could refuse etcd's database as foreign
     * (etcd_files/classify.c). */
    if (err == 0 && t->own.exists)
        err = import_note_write(config->data_dir,
                                t->db.received ? &t->own.info : info,
                                t->own.file_bytes, msg);
    if (err == 0)
        err = move_in(t, msg);
    if (err < 0)
        (void)file_remove_tree(t->tmp.text, NULL);
    else
        log_info("imported the etcd database", LOG_STR("path", t->db.path),
                 LOG_NS("took", clock_mono_ns() - began));
    return err;
}

/* ---- without a store ---- */

/* An etcd that exited before it created a WAL, for example because of a wrong
 * initial cluster, leaves an empty database. *unused is then set, and this
 * startup counts as the first. */
static int check_unused_database(const struct import *t, bool *unused,
                                 struct errmsg *msg)
{
    const struct import_config *config = t->config;
    bool has_log;
    int err = wal_exists(config->wal_dir, &has_log, msg);

    *unused = false;
    if (err < 0 || has_log || t->has_received)
        return err;
    return import_db_unused(config, unused, msg);
}

static int import_first(struct import *t, struct errmsg *msg)
{
    bool unused = false;
    int err = t->own.exists ? check_unused_database(t, &unused, msg) : 0;

    if (err < 0 || unused || (!t->own.exists && !t->has_received))
        return err;
    err = read_log(t, msg);
    if (err == 0)
        err = import_db_open(&t->db, t->config, t->own.exists, &t->log, msg);
    return err < 0 ? err : import_database(t, t->config, false, msg);
}

/* ---- beside a store ---- */

/* The earlier store is only locked and not opened, because it may be damaged. */
static int import_again(struct import *t, struct errmsg *msg)
{
    int lock = -1;
    int err = store_lock(t->kv.text, &lock, msg);

    if (err == 0)
        err = import_db_open(&t->db, t->config, true, &t->log, msg);
    if (err == 0)
        err = import_database(t, t->config, true, msg);
    if (lock >= 0)
        (void)close(lock);
    return err;
}

/* A store that ends before the start of the WAL is unusable, and needs a snapshot
 * from the leader, or etcd's database if that is newer. */
static int import_if_store_is_behind(struct import *t, struct errmsg *msg)
{
    struct import_config config = *t->config;
    uint64_t index;
    bool is_own_newer;
    int err = store_peek_index(t->kv.text, &index, msg);

    if (err < 0)
        return err;
    if (leftover_is_foreign(&t->own, index))
        return leftover_refuse(config.data_dir, msg);
    is_own_newer = t->own.info.index > index;
    if (!is_own_newer && !t->has_received)
        return 0;
    err = read_log(t, msg);
    if (err == 0 && is_own_newer &&
        t->own.info.index > wal_contents_last(&t->log))
        return leftover_refuse(config.data_dir, msg);
    if (err < 0 || index >= t->log.snapshot.index)
        return err;
    err = import_db_open(&t->db, &config, is_own_newer, &t->log, msg);
    /* As in a running member, a leader's snapshot is not checked against the
     * quota. */
    if (t->db.received)
        config.quota_bytes = 0;
    return err < 0 ? err : import_database(t, &config, !t->db.received, msg);
}

static int import_beside_store(struct import *t, struct errmsg *msg)
{
    int err = leftover_has_changed(&t->own) ? read_log(t, msg) : 0;

    if (err < 0 || (!t->own.exists && !t->has_received))
        return err;
    return etcd_has_returned(t->config->data_dir, &t->own, &t->log)
               ? import_again(t, msg)
               : import_if_store_is_behind(t, msg);
}

static bool has_lost_imported_store(const char *data_dir)
{
    return file_exists(data_path(data_dir, DATA_IMPORTED).text) &&
           continuity_store_is_lost(data_path(data_dir, DATA_STORE).text);
}

static int import_if_needed(struct import *t, struct errmsg *msg)
{
    bool has_store;
    int err = data_store_exists(t->kv.text, &has_store, msg);

    /* A lost store is rebuilt from etcd's database and the WAL. The WAL alone may lack data,
     * even if it begins at the first entry, because tools have written to such databases. */
    if (has_lost_imported_store(t->config->data_dir))
        has_store = false;
    if (err == 0 && !has_store)
        leftover_reveal(t->config->data_dir);
    if (err == 0)
        err = leftover_read(t->config->data_dir, &t->own, msg);
    if (err == 0)
        err = etcd_files_find_received(t->config->data_dir, &t->has_received,
                                       msg);
    if (err == 0)
        err = has_store ? import_beside_store(t, msg) : import_first(t, msg);
    if (err == 0 && t->db.path != NULL)
        err = leftover_read(t->config->data_dir, &t->own, msg);
    if (err == 0)
        leftover_accept(t->config->data_dir, t->config->version, &t->own,
                        t->db.path != NULL);
    return err;
}

int import_run(const struct import_config *config, struct errmsg *msg)
{
    struct data_path kv = data_path(config->data_dir, DATA_STORE);
    struct import t = {
        .config = config,
        .kv = kv,
        .tmp = data_store_beside(kv.text, ".tmp"),
        .old = data_store_beside(kv.text, ".old"),
        .db = {.fd = -1},
    };
    int err = import_if_needed(&t, msg);

    /* This also removes the leftovers of interrupted startups. No other process
     * is still building a store here, or this one would have tried the same
     * import and found the database locked. */
    if (err == 0)
        err = file_remove_tree(t.tmp.text, msg);
    if (err == 0)
        err = file_remove_tree(t.old.text, msg);
    import_db_close(&t.db);
    wal_contents_close(&t.log);
    return err;
}
