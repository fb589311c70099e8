/* Reads the table that etcd has in a data directory. The v2 store comes from a .snap
 * file, and the WAL's entries bring it to the database's index. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/data_dir.h"
#include <stdlib.h>

/* A v2 store with only the membership has a few KB. One with users' keys can be
 * as large as etcd allowed. */
#define SNAP_FILE_MAX ((size_t)1 << 30)

static int take_snap_evidence(const struct raft_snapshot *snapshot,
                              struct table_evidence *evidence,
                              struct errmsg *msg)
{
    evidence->conf = raft_conf_state_copy(&snapshot->conf_state);
    return cluster_read_v2_store(evidence->v2, snap_v2_store(snapshot),
                                 &evidence->has_v2_keys, msg);
}

static int read_snap_file(const char *dir, struct wal_position name,
                          struct table_evidence *evidence, struct errmsg *msg)
{
    char *path = etcd_files_snap_path(dir, name);
    struct raft_snapshot *snapshot = NULL;
    struct buf file = {0};
    int err = file_read(path, SNAP_FILE_MAX, &file, msg);

    /* The caller has chosen the file by its name, so the content must have the
     * same index and term. */
    if (err == 0 &&
        (snap_file_read(bytes_of(file.data, file.len), &snapshot) < 0 ||
         snapshot->index != name.index || snapshot->term != name.term))
        err = err_set(msg, ERR_CORRUPT,
                      "the file is damaged or is not a snapshot");
    else if (err == 0)
        err = take_snap_evidence(snapshot, evidence, msg);
    if (err < 0)
        (void)err_wrap(msg, err, "%s", path);
    raft_snapshot_unref(snapshot);
    buf_close(&file);
    free(path);
    return err;
}

/* Applies the WAL's entries that follow the snapshot. A .snap file counts only if
 * the WAL has a record of it, because etcd may have crashed after writing the
 * file (source: etcd). */
static int replay_after(const struct member_table_directory *d,
                        struct wal_position start,
                        struct table_evidence *evidence, struct errmsg *msg)
{
    /* A limit of 0 would be none. */
    struct wal_options options = {
        .snapshot_limit = start.index > 0 ? start.index : 1, .tail_only = true};
    const struct wal_contents *log = d->log;
    struct wal_contents longer = {0};
    int err = 0;

    if (log->snapshot.index != start.index) {
        err = wal_read(d->wal_dir, &options, &longer, msg);
        log = &longer;
    }
    if (err == 0 && (log->snapshot.index != start.index ||
                     log->snapshot.term != start.term))
        err = err_set(msg, ERR_NOTFOUND,
                      "the WAL has no record of this snapshot");
    if (err == 0)
        err = table_replay(evidence, log, d->index, msg);
    wal_contents_close(&longer);
    return err;
}

/* Index 0 is the start of the cluster's log, which needs no .snap file. An error
 * leaves no evidence. */
static int gather_from(const struct member_table_directory *d,
                       struct wal_position start,
                       struct table_evidence *evidence, struct errmsg *msg)
{
    int err = 0;

    evidence->v2 = cluster_new();
    if (start.index > 0)
        err = read_snap_file(data_path(d->data_dir, DATA_SNAP).text, start,
                             evidence, msg);
    if (err == 0)
        err = replay_after(d, start, evidence, msg);
    /* Refuse to start rather than lose these keys. */
    if (evidence->has_v2_keys)
        err = err_set(
            msg, ERR_UNSUPPORTED,
            "the data contains keys or recent writes of etcd's v2 API, which "
            "chorad does not support. etcd's files are unchanged. Start etcd "
            "again, and migrate or delete all v2 keys and directories. Then "
            "restart etcd with --snapshot-count=1 and write two v3 keys, so "
            "that it saves a snapshot without them. See \"If etcd has v2 "
            "keys\" in the manual");
    if (err < 0)
        table_evidence_close(evidence);
    return err;
}

static bool is_unusable_start(int err)
{
    return err == ERR_CORRUPT || err == ERR_NOTFOUND || err == ERR_TOOBIG;
}

/* Tries the .snap files from the newest to the oldest, and then the start of the log, as
 * etcd before 3.7 does. Without `older`, tries only the WAL's newest snapshot. Leaves no
 * evidence if none is usable. */
static int gather_v2_store(const struct member_table_directory *d, bool older,
                           struct table_evidence *evidence, struct errmsg *msg)
{
    struct data_path dir = data_path(d->data_dir, DATA_SNAP);
    uint64_t newest = d->log->snapshot.index;
    struct wal_position start = {.index = newest + 1};

    while (start.index > 0) {
        int err = etcd_files_find_snap(dir.text, start.index, &start, msg);

        if (err < 0)
            return err;
        if (!older && start.index != newest)
            return 0;
        err = gather_from(d, start, evidence, msg);
        if (!is_unusable_start(err))
            return err;
        if (start.index > 0)
            log_warn("skipped an unusable snapshot file",
                     LOG_U64("snapshot-index", start.index),
                     LOG_STR("error", msg->text));
    }
    return 0;
}

/* Without a v2 store, only the WAL's snapshot record can confirm the database's table.
 * That record has no configuration if etcd 3.4 wrote it. */
static int gather_from_wal(const struct member_table_directory *d, bool is_old,
                           struct table_evidence *evidence, struct errmsg *msg)
{
    evidence->conf = raft_conf_state_copy(&d->log->snapshot.conf_state);
    if (is_old && evidence->conf.voters.count == 0)
        return err_set(
            msg, ERR_NOTFOUND,
            "cannot check the members in etcd's database, because "
            "%s/" DATA_SNAP " has no usable .snap file: put that "
            "file back, replace this member, or restore the database "
            "with `chorad snapshot restore --skip-hash-check`",
            d->data_dir);
    if (is_old)
        log_warn("no snapshot file contains the membership; using the members "
                 "in the database");
    return table_replay(evidence, d->log, d->index, msg);
}

int member_table_import(struct store *store,
                        const struct member_table_directory *directory,
                        struct errmsg *msg)
{
    struct table_evidence evidence = {0};
    struct cluster *cluster;
    bool is_old;
    int err = cluster_open(store, &cluster, msg);

    if (err < 0)
        return err;
    is_old = table_is_from_old_etcd(cluster);
    err = gather_v2_store(directory, is_old, &evidence, msg);
    if (err == 0 && evidence.v2 == NULL)
        err = gather_from_wal(directory, is_old, &evidence, msg);
    if (err == 0)
        err = table_resolve(cluster, &evidence, msg);
    if (err == 0)
        cluster_save_raft_conf(cluster);
    table_evidence_close(&evidence);
    cluster_close(cluster);
    return err != ERR_INVALID
               ? err
               : err_set(msg, err,
                         "%.200s. etcd's files are unchanged. Start etcd "
                         "again, and restart its other members one at a time. "
                         "Run `etcdctl member remove` for each member that "
                         "differs, and add those again that are running. Then "
                         "write a key, and switch to chorad",
                         msg->text);
}
