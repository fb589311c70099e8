/* Implements "chorad export": writes the store as an etcd database, and the
 * member's Raft log as a new WAL. */
#include "internal.h"

#include "cmd/export.h"
#include "cmd/offline.h"

#include "chorad/base/file.h"
#include "chorad/cluster.h"
#include "chorad/data_dir.h"
#include "chorad/identity.h"
#include "chorad/mvcc.h"
#include "chorad/raft.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BUFFER_BYTES ((size_t)1 << 20)

struct export_options {
    struct data_dirs dirs;
    const char *to;
    bool progress;
};

struct export
{
    const struct export_options *options;
    struct place place;
    struct wal_contents log;
    struct progress_meter meter;
    /* The bbolt file that is being written, and its write buffer. */
    struct data_path path;
    int fd;
    uint8_t *buffer;
    size_t filled;
    struct errmsg *msg;
};

/* ---- the database ---- */

/* The error names the file, because it may be on a different disk from the
 * store. */
static int flush_image(struct export *e)
{
    int err = file_write_all(e->fd, e->buffer, e->filled, e->msg);

    e->filled = 0;
    return err < 0 ? err_wrap(e->msg, err, "%s", e->path.text) : 0;
}

static int append_image(void *arg, struct bytes bytes)
{
    struct export *e = arg;

    /* Small pieces of the image are buffered, to save system calls. */
    if (bytes.len > BUFFER_BYTES - e->filled) {
        int err = flush_image(e);

        if (err < 0)
            return err;
    }
    if (bytes.len > BUFFER_BYTES) {
        int err = file_write_all(e->fd, bytes.data, bytes.len, e->msg);

        return err < 0 ? err_wrap(e->msg, err, "%s", e->path.text) : 0;
    }
    memcpy(e->buffer + e->filled, bytes.data, bytes.len);
    e->filled += bytes.len;
    return 0;
}

static int report_export(void *arg, const struct snapshot_progress *at)
{
    struct export *e = arg;

    return tool_report(&e->meter, at);
}

/* Reads in one transaction, so that keys, leases and users are consistent. */
static int read_exported_store(struct export *e)
{
    struct snapshot_sink sink = {NULL, append_image, report_export, e};
    struct store_reader *reader;
    int err = store_reader_open(e->place.store, &reader);

    if (err < 0)
        return err_set(e->msg, err, "failed to read the store: %s",
                       err_text(err));
    err = store_read_begin(reader);
    if (err == 0) {
        err = snapshot_write(reader, &sink, e->msg);
        store_read_end(reader);
    } else {
        (void)err_set(e->msg, err, "failed to read the store: %s",
                      err_text(err));
    }
    store_reader_close(reader);
    return err;
}

static int write_database(struct export *e)
{
    int err;

    /* The directory is new, and O_EXCL ensures that no other process's file is
     * overwritten. */
    e->fd = open(e->path.text, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (e->fd < 0)
        return err_errno(e->msg, errno, "%s", e->path.text);
    e->buffer = mem_alloc(BUFFER_BYTES);
    tool_progress_meter(&e->meter, e->options->progress, "exporting");
    err = read_exported_store(e);
    if (err == 0)
        err = flush_image(e);
    progress_meter_end(&e->meter);
    if (err == 0 && fsync(e->fd) != 0)
        err = err_errno(e->msg, errno, "%s", e->path.text);
    if (close(e->fd) != 0 && err == 0)
        err = err_errno(e->msg, errno, "%s", e->path.text);
    free(e->buffer);
    return err;
}

/* ---- the WAL ---- */

/* etcd 3.7 decodes all entries after the last snapshot record, even applied ones,
 * and panics on the v2 requests that etcd 3.4 and 3.5 have logged. The WAL
 * therefore ends with a record at the store's last entry. */
static int make_final_snapshot(struct export *e, uint64_t applied,
                               struct raft_snapshot **snapshot)
{
    struct cluster *cluster;
    int err;

    if (applied == e->log.snapshot.index)
        return 0;
    err = cluster_open(e->place.store, &cluster, e->msg);
    if (err < 0)
        return err;
    *snapshot =
        cluster_snapshot(cluster, applied, wal_contents_term(&e->log, applied));
    cluster_close(cluster);
    return 0;
}

/* Raises the commit index to `applied` if necessary: an applied entry is
 * committed, even if the WAL has not recorded that yet. */
static int write_exported_log(struct export *e, uint64_t applied)
{
    const struct wal_snapshot *start = &e->log.snapshot;
    struct raft_snapshot *snapshot =
        start->index == 0 ? NULL
                          : raft_snapshot_new(start->index, start->term,
                                              &start->conf_state, NULL);
    struct data_path dir = data_path(e->options->to, DATA_NEW_WAL);
    struct new_log log = {
        .dir = dir.text,
        .metadata = e->log.metadata,
        .before = snapshot,
        .source = &e->log,
        .hard_state = e->log.hard_state,
    };
    int err = make_final_snapshot(e, applied, &log.after);

    if (log.hard_state.commit < applied)
        log.hard_state.commit = applied;
    if (err == 0)
        err = new_log_write(&log, e->msg);
    raft_snapshot_unref(log.after);
    raft_snapshot_unref(snapshot);
    return err;
}

/* Copies the identity file, which etcd ignores. Peers need it to recognize this
 * member if chorad takes the directory over again. */
static int export_identity(struct export *e)
{
    struct data_path from;
    struct data_path to =
        data_path(e->options->to, DATA_NEW_WAL "/" DATA_NAME_IDENTITY);
    struct buf text = {0};
    int err = identity_locate(e->place.data_dir, e->place.wal_dir,
                              e->log.metadata.node_id, &from, e->msg);

    if (err == 0)
        err = file_read(data_path(from.text, DATA_NAME_IDENTITY).text,
                        IDENTITY_TEXT_MAX, &text, e->msg);
    if (err == 0)
        err = file_write_atomic(to.text, text.data, text.len, 0600, e->msg);
    else if (err == ERR_NOTFOUND)
        err = 0;
    buf_close(&text);
    return err;
}

/* ---- the command ---- */

/* Building the index reads all records, so it is done only if the decision needs the
 * revision. The store is read-only afterwards. */
static int check_exported_log(struct export *e, uint64_t term)
{
    struct mvcc_config config = {.only_reads = true};
    struct continuity found;
    struct mvcc *mvcc;
    uint64_t revision = 0;

    if (term == WAL_RESTORE_TERM) {
        int err = mvcc_open(e->place.store, &config, NULL, NULL, &mvcc, e->msg);

        if (err < 0)
            return err;
        revision = (uint64_t)mvcc_revision(mvcc);
        store_stop(e->place.store);
        mvcc_close(mvcc);
    }
    found = place_continuity(&e->place, revision, &e->log);
    if (found.verdict == CONTINUITY_HOLDS)
        return 0;
    return err_set(e->msg, ERR_CORRUPT,
                   "the WAL in %s does not match the store in %s: %s",
                   e->place.wal_dir, e->place.kv_dir, found.reason.text);
}

static int export_all(struct export *e)
{
    struct data_path snap = data_path(e->options->to, DATA_NEW_SNAP);
    uint64_t applied;
    uint64_t term;
    int err;

    e->path = data_path(e->options->to, DATA_NEW_ETCD_DB);
    store_consistent_index(e->place.store, &applied, &term);
    err = check_exported_log(e, term);
    if (err < 0)
        return err;
    err = place_prepare(e->options->to, e->msg);
    if (err < 0)
        return err;
    err = file_make_dirs(snap.text, e->msg);
    if (err == 0)
        err = write_database(e);
    if (err == 0)
        /* Each directory is synced before its parent. The rename that makes the
         * export valid comes last. */
        err = file_sync_dir(snap.text, e->msg);
    if (err == 0)
        err = write_exported_log(e, applied);
    if (err == 0)
        err = export_identity(e);
    if (err == 0)
        err = place_finish(e->options->to, e->msg);
    if (err < 0)
        (void)file_remove_tree(data_path(e->options->to, DATA_NEW).text, NULL);
    return err;
}

static int export_run(const struct invocation *call)
{
    const struct export_options *options = call->options;
    struct errmsg msg = {""};
    struct export e = {.options = options, .msg = &msg};
    int err = place_open_existing(&e.place, &options->dirs, &msg);

    if (err == 0 && (options->to == NULL || options->to[0] == '\0'))
        err = err_set(&msg, ERR_INVALID, "--to is required");
    if (err == 0)
        err = snap_dir_check_imported(
            data_path(e.place.data_dir, DATA_SNAP).text, e.place.wal_dir, &msg);
    if (err == 0)
        err = wal_read(e.place.wal_dir,
                       &(struct wal_options){.tail_only = true}, &e.log, &msg);
    if (err == 0)
        err = export_all(&e);
    if (err == 0)
        export_warn_of_rules(e.place.store);
    if (err == 0)
        (void)printf("exported member %" PRIx64 " of cluster %" PRIx64
                     ": start etcd 3.7 with --data-dir %s\n",
                     e.log.metadata.node_id, e.log.metadata.cluster_id,
                     options->to);
    wal_contents_close(&e.log);
    place_close(&e.place);
    return err == 0 ? EXIT_OK : tool_fail(&msg);
}

static const struct flag export_flags[] = {
    DATA_DIR_FLAGS(export_options, dirs),
    {"to", FLAG_IN(export_options, to), "DIR", NULL,
     "The destination directory. It must be new or empty."},
    PROGRESS_FLAG(export_options, progress),
    FLAGS_END,
};

static const char export_help[] =
    "Exports the keys with all revisions, leases, users, roles, alarms,\n"
    "members, IDs and the Raft term. The source directory is not changed.\n"
    "Never run both copies of the member.";

const struct command export_command = {
    .name = "export",
    .args = "",
    .brief =
        "write a data directory from which etcd 3.7 can run as this member",
    .help = export_help,
    .flags = export_flags,
    .options_size = sizeof(struct export_options),
    .run = export_run,
};
