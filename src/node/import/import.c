/* Imports an etcd data directory into an LMDB store. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

struct import {
    const struct import_config *config;
    struct data_path kv;
    struct data_path tmp; /* where the store is built */
    struct data_path old; /* where a replaced store is moved */
    struct wal_contents log;
    struct database db;
    struct leftover own; /* etcd's own database */
};

/* ---- reading the existing state ---- */

struct found {
    bool store;           /* a chorad store exists */
    uint64_t store_index; /* its last applied entry */
    bool own;             /* etcd's own database exists and may be imported */
    bool received;        /* a snapshot from a leader exists */
};

/* Reads the store's last applied index. The pages with its keys are verified
 * later, when the member opens it. */
static int store_index(const char *dir, uint64_t *index, struct errmsg *msg)
{
    struct store_config config = {.dir = dir, .check_later = 1};
    struct store *store;
    uint64_t term;
    int err = store_open(&config, &store, msg);

    if (err < 0)
        return err;
    store_consistent_index(store, index, &term);
    store_close(store);
    return 0;
}

static int read_log(struct import *t, struct errmsg *msg)
{
    bool exists;
    int err = wal_exists(t->config->wal_dir, &exists, msg);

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
    return err < 0 ? err
                   : wal_read(t->config->wal_dir,
                              &(struct wal_options){.tail_only = true}, &t->log,
                              msg);
}

/* ---- importing ---- */

/* Sets *found to the membership from the .snap files and the WAL, or to NULL if
 * the database's own members have to be used. From etcd 3.6 on, those are
 * correct, unless an older version has restored the database. */
static int find_history(struct import *t, struct membership *m,
                        const struct membership **found, struct errmsg *msg)
{
    bool old = t->db.info.version[0] == '\0';
    /* Up to 3.5, etcd kept the authoritative membership only in the v2 store,
     * so earlier .snap files are tried too. For later versions, only the file
     * at the start of the WAL is used. */
    int err = import_history(t->config, &t->log, t->db.info.index, old, m, msg);

    *found = err == 0 ? m : NULL;
    if (err == ERR_UNSUPPORTED)
        return err;
    if (err < 0 && old)
        log_warn("no snapshot file contains the membership; using the members "
                 "in the database",
                 LOG_STR("error", err_text(err)));
    return 0;
}

/* Renames the new store into place. A crash between the two renames is
 * harmless, because the next startup finds no store and builds it again. */
static int move_in(struct import *t, struct errmsg *msg)
{
    /* The old store is renamed rather than removed, because a rename is
     * immediate at any size. */
    if (rename(t->kv.text, t->old.text) != 0 && errno != ENOENT)
        return err_errno(msg, errno, "rename %s", t->kv.text);
    return file_rename_durably(t->tmp.text, t->kv.text, msg);
}

static int import_database(struct import *t, uint64_t quota_bytes,
                           struct errmsg *msg)
{
    const struct snapshot_info *info = &t->db.info;
    struct membership members = {0};
    const struct membership *history = NULL;
    uint64_t began = clock_mono_ns();
    /* Remove a store that a crash has left half built. The database must be
     * locked by now, or another process could still be building that store. */
    int err = file_remove_tree(t->tmp.text, msg);

    if (err == 0)
        err = find_history(t, &members, &history, msg);

    log_info(t->db.received
                 ? "importing a snapshot that etcd received from its leader"
                 : "importing etcd data",
             LOG_STR("path", t->db.path), LOG_U64("bytes", info->bytes),
             LOG_U64("index", info->index),
             LOG_STR("storage-version", info->version));
    if (err == 0)
        err = import_convert(&t->db, t->tmp.text, &t->log, history, quota_bytes,
                             msg);
    /* Write the note before the store is in place. A startup that finds the
     * store without a note could refuse etcd's database as foreign
     * (leftover.c). */
    if (err == 0 && t->own.exists)
        err =
            import_note_write(t->config->data_dir,
                              t->db.received ? t->own.info.index : info->index,
                              t->own.file_bytes, msg);
    if (err == 0)
        err = move_in(t, msg);
    membership_close(&members);
    if (err < 0)
        (void)file_remove_tree(t->tmp.text, NULL);
    else
        log_info("imported the etcd database", LOG_STR("path", t->db.path),
                 LOG_NS("took", clock_mono_ns() - began));
    return err;
}

/* etcd has run here again, so its database is ahead of the store, which is
 * about to replay the same entries. A trial conversion shows whether the result
 * fits the quota. The existing store is kept, because nothing proves that
 * etcd's database has all of the store's data. Only a lack of quota or a locked
 * database therefore fails the startup. */
static int check_continued_database(struct import *t, struct errmsg *msg)
{
    struct database db;
    int err = import_db_open(&db, t->config, true, &t->log, msg);

    if (err == 0) {
        err = file_remove_tree(t->tmp.text, msg);
        if (err == 0)
            err = import_convert(&db, t->tmp.text, &t->log, NULL,
                                 t->config->quota_bytes, msg);
        (void)file_remove_tree(t->tmp.text, NULL);
    }
    import_db_close(&db);
    if (err == 0 || err == ERR_NO_SPACE || err == ERR_BUSY)
        return err;
    log_warn("failed to check that etcd's data fits the quota",
             LOG_STR("error", msg->text));
    return 0;
}

/* Imports a database unless an existing store reaches the start of the WAL. A
 * store that ends earlier is unusable, and needs etcd's newer database or a
 * snapshot from a leader. */
static int take_if_newer(struct import *t, const struct found *found,
                         struct errmsg *msg)
{
    int err = read_log(t, msg);

    if (err < 0)
        return err;
    if (found->store && found->own &&
        t->own.info.index > wal_contents_last(&t->log))
        return leftover_refuse(t->config->data_dir, msg);
    if (found->store && found->store_index >= t->log.snapshot.index)
        return found->own ? check_continued_database(t, msg) : 0;
    err = import_db_open(&t->db, t->config, found->own, &t->log, msg);
    if (err < 0)
        return err;
    /* A leader's snapshot that replaces an existing store is not checked
     * against the quota (0), as in a running member. */
    return import_database(
        t, found->store && t->db.received ? 0 : t->config->quota_bytes, msg);
}

/* An etcd that exited before it created a WAL, for example because of a wrong
 * initial cluster, leaves an empty database. *unused is then set, and this
 * startup counts as the first. */
static int check_unused_database(const struct import_config *config,
                                 bool *unused, struct errmsg *msg)
{
    bool has_log;
    int err = wal_exists(config->wal_dir, &has_log, msg);

    *unused = false;
    if (err < 0 || has_log || import_db_received(config))
        return err;
    return import_db_unused(config, unused, msg);
}

/* Once a chorad store exists, etcd's database is outdated, unless etcd has run
 * on it again and has applied more entries. */
static int inspect_directory(struct import *t, struct found *found,
                             struct errmsg *msg)
{
    const struct import_config *config = t->config;
    bool unused = false;
    int err = file_check_exists(t->kv.text, &found->store, msg);

    /* A lost store can be rebuilt from etcd's database and the WAL. */
    if (err == 0 && !found->store)
        import_reveal_database(config->data_dir);
    if (err == 0)
        err = leftover_read(config->data_dir, &t->own, msg);
    if (err < 0)
        return err;
    found->own = t->own.exists;
    found->received = import_db_received(config);
    if (found->store && (found->own || found->received)) {
        err = store_index(t->kv.text, &found->store_index, msg);
        if (err == 0 && (leftover_is_foreign(&t->own) ||
                         leftover_is_copied_back(config->data_dir, &t->own,
                                                 found->store_index)))
            return leftover_refuse(config->data_dir, msg);
        found->own = t->own.info.index > found->store_index;
    } else if (found->own) {
        err = check_unused_database(config, &unused, msg);
        found->own = !unused;
    }
    return err;
}

static int import_if_needed(struct import *t, struct errmsg *msg)
{
    struct found found = {.store = false};
    int err = inspect_directory(t, &found, msg);

    if (err == 0 && (found.own || found.received))
        err = take_if_newer(t, &found, msg);
    if (err == 0 && t->db.path != NULL)
        err = leftover_read(t->config->data_dir, &t->own, msg);
    if (err == 0)
        leftover_accept(t->config, &t->own, t->db.path != NULL);
    return err;
}

int import_run(const struct import_config *config, struct errmsg *msg)
{
    struct import t = {
        .config = config,
        .kv = data_path(config->data_dir, DATA_STORE),
        .tmp = data_path(config->data_dir, DATA_STORE_TMP),
        .old = data_path(config->data_dir, DATA_STORE_OLD),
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
