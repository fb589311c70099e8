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
    struct data_path old; /* where one that is replaced goes */
    struct wal_contents log;
    struct database db;
};

/* ---- is there anything to do? ---- */

struct found {
    bool store;           /* of ours */
    uint64_t store_index; /* what it has applied */
    bool own;             /* etcd's own database, and it counts */
    bool received;        /* one that a leader sent */
};

/* How far a store of ours has come. Its keys are left to the member's start. */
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
    /* A killed process may have left the record that the import relies on unsynced. */
    err = wal_sync_stopped(t->config->wal_dir, msg);
    return err < 0 ? err : wal_read(t->config->wal_dir, NULL, &t->log, msg);
}

/* ---- doing it ---- */

/* NULL in *found where the database's own members are the best that is known.
 * From 3.6 on they are right, but in what an older version has restored. */
static int find_history(struct import *t, struct membership *m,
                        const struct membership **found, struct errmsg *msg)
{
    bool old = t->db.info.version[0] == '\0';
    /* An older version wrote the members nowhere else, so that any of its files
     * will do; a newer one's own file only. */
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

/* Renamed, the new store is the store. Without one in its place the next start
 * builds it again, so it doesn't matter that an old one has to go first. */
static int move_in(struct import *t, struct errmsg *msg)
{
    /* Aside, not removed: a rename is there at once, whatever the size. */
    if (rename(t->kv.text, t->old.text) != 0 && errno != ENOENT)
        return err_errno(msg, errno, "rename %s", t->kv.text);
    return file_rename_durably(t->tmp.text, t->kv.text, msg);
}

static int import_database(struct import *t, struct errmsg *msg)
{
    const struct snapshot_info *info = &t->db.info;
    struct membership members = {0};
    const struct membership *history = NULL;
    uint64_t began = clock_mono_ns();
    /* What a crash has left half built. Not before the database is locked: else
     * it may be what another start is building. */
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
        err = import_convert(&t->db, t->tmp.text, &t->log, history, msg);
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

/* A store of ours that lies behind the log's beginning is of no use without what
 * etcd has written since, or a leader has sent. */
static int take_if_newer(struct import *t, const struct found *found,
                         struct errmsg *msg)
{
    int err = read_log(t, msg);

    if (err < 0 ||
        (found->store && found->store_index >= t->log.snapshot.index))
        return err;
    err = import_db_open(&t->db, t->config, found->own, &t->log, msg);
    return err == 0 ? import_database(t, msg) : err;
}

/* A server that stopped before it had a log, as with a wrong initial cluster,
 * leaves a database in which nothing is: the next start is the first one. */
static int begins_anew(const struct import_config *config, bool *anew,
                       struct errmsg *msg)
{
    bool has_log;
    int err = wal_exists(config->wal_dir, &has_log, msg);

    *anew = false;
    if (err < 0 || has_log || import_db_received(config))
        return err;
    return import_db_unused(config, anew, msg);
}

/* With a store of ours etcd's database is the past, unless etcd has gone on with
 * it: then it has applied more. */
static int inspect_directory(const struct import *t, const char *own,
                             struct found *found, struct errmsg *msg)
{
    const struct import_config *config = t->config;
    bool anew = false;
    int err = file_check_exists(t->kv.text, &found->store, msg);

    if (err == 0)
        err = file_check_exists(own, &found->own, msg);
    if (err < 0)
        return err;
    found->received = import_db_received(config);
    if (found->store && (found->own || found->received)) {
        err = store_index(t->kv.text, &found->store_index, msg);
        found->own = found->own && import_db_index(own) > found->store_index;
    } else if (found->own) {
        err = begins_anew(config, &anew, msg);
        found->own = !anew;
    }
    return err;
}

static int import_if_needed(struct import *t, struct errmsg *msg)
{
    struct data_path own = data_path(t->config->data_dir, DATA_ETCD_DB);
    struct found found = {.store = false};
    int err = inspect_directory(t, own.text, &found, msg);

    if (err == 0 && (found.own || found.received))
        err = take_if_newer(t, &found, msg);
    if (err == 0 && file_exists(own.text))
        import_note(t->config, own.text, t->db.path != NULL && !t->db.received);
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

    /* Also what earlier starts were ended before they could remove. None is at
     * it any more, or this one would have found the database locked. */
    if (err == 0)
        err = file_remove_tree(t.tmp.text, msg);
    if (err == 0)
        err = file_remove_tree(t.old.text, msg);
    import_db_close(&t.db);
    wal_contents_close(&t.log);
    return err;
}
