/* Decides when etcd can no longer start correctly on an imported directory, and has its
 * database renamed to db.stale before that.
 *
 * etcd gets the writes since the import by replaying the WAL. These changes prevent that:
 *
 *   Any etcd    A snapshot record that is not the member's own. It stands for data that is in
 *               no entry: from a leader, a repair or a recovery.
 *   etcd 3.7    Any snapshot record after its database, because it starts at the newest one.
 *   Older etcd  The removal of the segment where it starts: that of its newest .snap file, which
 *               can be long before the end of its database. It ignores the later records.
 *               An entry that raises the cluster version above its own.
 *   etcd 3.4    A request of later releases. Members propose one as soon as none runs 3.4, and
 *               the cluster version follows only when all are reachable.
 *
 * etcd does not record its release, so the cluster version in its database stands for it.
 * A running member observes its WAL. Startup reads the WAL as etcd would, because an earlier
 * release may have made such a change, or a rename may have failed. */
#include "internal.h"

#include "chorad/request.h"
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#define OLDEST_RELEASE ((struct cluster_semver){3, 4, 0})
#define LAST_RELEASE_WITH_SNAP_FILES ((struct cluster_semver){3, 6, 0})
#define FIELD_VERSION 1 /* of ClusterVersionSetRequest */

#define REASON_SNAPSHOT "the WAL continues after a snapshot that etcd lacks"
#define REASON_PURGE "the WAL no longer has all entries that etcd needs"
#define REASON_VERSION "the WAL has entries for a later version of etcd"

/* ---- the rules (pure) ---- */

/* Returns the cluster version that the entry's request sets, or no bytes. */
static struct bytes version_in_entry(const struct raft_entry *entry,
                                     const struct pb_field *request)
{
    struct bytes version = {0};
    struct cluster_v2 v2;
    struct pb_reader reader;
    struct pb_field field;

    if (request->number == REQUEST_V2) {
        v2 = cluster_v2_read(bytes_of(entry->data, entry->len));
        return v2.kind == CLUSTER_V2_VERSION ? v2.value : version;
    }
    if (request->number != REQUEST_CLUSTER_VERSION)
        return version;
    reader = pb_over(request->bytes);
    while (pb_next(&reader, &field) == PB_FIELD)
        if (field.number == FIELD_VERSION && field.wire == PB_LEN)
            version = field.bytes;
    return version;
}

/* etcd 3.4 crashes on an unknown request. It ignores a hashed password, and would store an
 * empty one. For etcd 3.4, chorad up to 0.4.0 wrote a UserList before each AuthStatus. */
static bool is_unknown_to_etcd34(const struct raft_entry *entry,
                                 const struct pb_field *request)
{
    struct pb_reader reader = pb_over(bytes_of(entry->data, entry->len));
    struct request_auth user;
    struct pb_field first;

    if (request->number == REQUEST_USER_ADD ||
        request->number == REQUEST_USER_CHANGE_PASSWORD)
        return request_read_auth(request->number, request->bytes, &user) == 0 &&
               user.hashed.len > 0 && user.password.len == 0;
    if (request->number == REQUEST_AUTH_STATUS)
        return pb_next(&reader, &first) != PB_FIELD ||
               first.number != REQUEST_USER_LIST;
    return request->number >= REQUEST_CLUSTER_VERSION;
}

static bool is_above_release(const struct etcd_return *watch, const char *text)
{
    struct cluster_semver version;

    return cluster_semver_read(text, &version) == 0 &&
           cluster_semver_compare(version, watch->release) > 0;
}

static bool needs_later_release(const struct etcd_return *watch,
                                const struct raft_entry *entry)
{
    char text[SNAPSHOT_VERSION_MAX + 1];
    struct pb_field request;
    struct bytes version;

    if (entry->type != RAFT_ENTRY_NORMAL || entry->len == 0 ||
        request_find(entry, &request) < 0)
        return false;
    if (cluster_semver_compare(watch->release, OLDEST_RELEASE) == 0 &&
        is_unknown_to_etcd34(entry, &request))
        return true;
    version = version_in_entry(entry, &request);
    if (version.len == 0 || version.len > SNAPSHOT_VERSION_MAX)
        return false;
    (void)snprintf(text, sizeof(text), "%.*s", (int)version.len,
                   (const char *)version.data);
    return is_above_release(watch, text);
}

/* Returns why etcd could not start after the batch, or NULL. */
static const char *obstacle_in_batch(const struct etcd_return *watch,
                                     const struct wal_batch *batch)
{
    if (batch->snapshot != NULL &&
        (!batch->is_own_snapshot || (watch->uses_newest_record &&
                                     batch->snapshot->index > watch->applied)))
        return REASON_SNAPSHOT;
    for (size_t i = 0; i < batch->entry_count; i++)
        if (needs_later_release(watch, &batch->entries[i]))
            return REASON_VERSION;
    return NULL;
}

/* A new cluster has no version, or 3.0, until all its members have run. It is then taken for
 * an older one, and the rise to 3.7 ends the return. During a downgrade to 3.6, the member may
 * still have run 3.7. */
static void take_release(struct etcd_return *watch,
                         const struct snapshot_info *info)
{
    int order;

    if (cluster_semver_read(info->cluster_version, &watch->release) < 0 ||
        cluster_semver_compare(watch->release, OLDEST_RELEASE) < 0)
        watch->release = LAST_RELEASE_WITH_SNAP_FILES;
    order =
        cluster_semver_compare(watch->release, LAST_RELEASE_WITH_SNAP_FILES);
    watch->uses_newest_record =
        order > 0 || (order == 0 && info->is_downgrading);
}

/* ---- in a running member ---- */

static void end_return(struct etcd_return *watch, const char *reason)
{
    if (reason != NULL && etcd_return_end(watch->data_dir, reason))
        atomic_store(&watch->is_possible, false);
}

static void check_append(void *arg, const struct wal_batch *batch)
{
    struct etcd_return *watch = arg;

    if (atomic_load(&watch->is_possible))
        end_return(watch, obstacle_in_batch(watch, batch));
}

static void check_purge(void *arg, uint64_t index)
{
    struct etcd_return *watch = arg;

    if (atomic_load(&watch->is_possible) && !watch->uses_newest_record &&
        index > watch->wal_start)
        end_return(watch, REASON_PURGE);
}

/* ---- at startup ---- */

/* etcd may have exited before it installed a snapshot from its leader, and then continues from
 * that file. The member removes the file after its next snapshot record. */
static const char *take_received(struct etcd_return *watch, uint64_t index)
{
    char *path = etcd_files_received_path(watch->data_dir, index);
    struct snapshot_info info;

    if (index > watch->applied && etcd_file_read(path, &info, NULL)) {
        watch->applied = index;
        watch->uses_newest_record = true;
    } else {
        info.cluster_version[0] = '\0';
    }
    free(path);
    return is_above_release(watch, info.cluster_version) ? REASON_VERSION
                                                         : NULL;
}

/* Reads the WAL from the newest .snap file that it has a record of, or from its beginning.
 * ERR_CORRUPT: entries are missing. */
static int read_from_snap_file(const struct etcd_return *watch,
                               const char *wal_dir, struct wal_contents *log)
{
    struct data_path dir = data_path(watch->data_dir, DATA_SNAP);
    struct wal_position start = {.index = watch->applied + 1};
    struct errmsg msg;

    while (start.index > 0) {
        struct wal_options options = {.tail_only = true};
        int err = etcd_files_find_snap(dir.text, start.index, &start, &msg);

        if (err < 0)
            return err;
        /* A limit of 0 would be none. */
        options.snapshot_limit = start.index > 0 ? start.index : 1;
        err = wal_read(wal_dir, &options, log, &msg);
        if (err < 0 || log->snapshot.index == start.index)
            return err;
        wal_contents_close(log);
    }
    return ERR_CORRUPT;
}

/* Entries from a deposed leader can reach the index of a snapshot that has replaced them. */
static bool entries_lead_to_records(const struct wal_contents *log)
{
    for (size_t i = 0; i < log->snapshot_count; i++) {
        const struct wal_snapshot *record = &log->snapshots[i];

        if (record->index > log->snapshot.index &&
            record->index <= log->hard_state.commit &&
            wal_contents_term(log, record->index) != record->term)
            return false;
    }
    return true;
}

static int refuse_later_release(void *arg, const struct raft_entry *entry,
                                struct errmsg *msg)
{
    (void)msg;
    return needs_later_release(arg, entry) ? ERR_UNSUPPORTED : 0;
}

/* Sets watch->wal_start, and returns why etcd could not replay the WAL, or NULL. */
static const char *obstacle_in_wal(struct etcd_return *watch,
                                   const char *wal_dir)
{
    struct wal_visit visit = {
        .after = watch->applied, .entry = refuse_later_release, .arg = watch};
    struct wal_contents log;
    struct errmsg msg;
    int err = watch->uses_newest_record
                  ? wal_read(wal_dir, &(struct wal_options){.tail_only = true},
                             &log, &msg)
                  : read_from_snap_file(watch, wal_dir, &log);

    if (err < 0)
        return REASON_PURGE;
    watch->wal_start = log.snapshot.index;
    err = entries_lead_to_records(&log) ? wal_contents_visit(&log, &visit, &msg)
                                        : ERR_CORRUPT;
    wal_contents_close(&log);
    if (err == 0)
        return NULL;
    return err == ERR_UNSUPPORTED ? REASON_VERSION : REASON_SNAPSHOT;
}

static const char *obstacle_at_startup(struct etcd_return *watch,
                                       const struct etcd_return_wal *wal)
{
    const char *reason = take_received(watch, wal->newest_record);

    if (reason != NULL)
        return reason;
    if (watch->uses_newest_record && wal->newest_record > watch->applied)
        return REASON_SNAPSHOT;
    return obstacle_in_wal(watch, wal->dir);
}

void etcd_return_watch(struct etcd_return *watch, const char *data_dir,
                       const struct etcd_return_wal *wal)
{
    struct leftover db;

    /* An empty database would hide db.frozen. */
    import_retire(data_dir, wal->newest_record);
    if (leftover_read(data_dir, &db, NULL) < 0 || !db.exists || db.is_stale ||
        !db.note.exists)
        return;
    watch->data_dir = data_dir;
    watch->applied = db.note.index;
    atomic_store(&watch->is_possible, true);
    take_release(watch, &db.info);
    end_return(watch, obstacle_at_startup(watch, wal));
    import_retire(data_dir, wal->newest_record);
    wal_observe(wal->wal,
                (struct wal_observer){check_append, check_purge, watch});
}
