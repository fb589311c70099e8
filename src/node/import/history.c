/* Reconstructs the membership at the database's last index. Up to version 3.5,
 * etcd kept it in the v2 store, which later versions still write to .snap
 * files. The database may list other members: a restore by 3.4 leaves those of
 * the cluster that was backed up. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A v2 store with only the membership has a few KB. One with users' keys can be
 * as large as etcd allowed. */
#define SNAP_FILE_MAX ((size_t)1 << 30)

struct snap_name {
    uint64_t term;
    uint64_t index;
};

/* Parses a name of the form "<term %016x>-<index %016x>.snap". */
static bool parse_name(const char *text, struct snap_name *name)
{
    char again[64];

    if (sscanf(text, "%16" SCNx64 "-%16" SCNx64 ".snap", &name->term,
               &name->index) != 2)
        return false;
    /* sscanf also accepts shorter numbers and any suffix, so compare with the
     * canonical name. */
    (void)snprintf(again, sizeof(again), "%016" PRIx64 "-%016" PRIx64 ".snap",
                   name->term, name->index);
    return strcmp(text, again) == 0;
}

/* Finds the .snap file with the highest index below `before`. Returns false if
 * there is none. The term is ignored, because snapshots are of committed
 * entries, and each index has only one of those. */
static bool find_name(const char *dir, uint64_t before, struct snap_name *best)
{
    DIR *d = opendir(dir);
    const struct dirent *entry;
    bool found = false;

    while (d != NULL && (entry = readdir(d)) != NULL) {
        struct snap_name name;

        if (!parse_name(entry->d_name, &name) || name.index >= before ||
            (found && name.index <= best->index))
            continue;
        *best = name;
        found = true;
    }
    if (d != NULL)
        (void)closedir(d);
    return found;
}

static int read_snap_file(const char *dir, const struct snap_name *name,
                          struct membership *m, struct errmsg *msg)
{
    char *path = mem_printf("%s/%016" PRIx64 "-%016" PRIx64 ".snap", dir,
                            name->term, name->index);
    struct buf file = {0};
    struct snap_name inside;
    struct bytes v2;
    int err = file_read(path, SNAP_FILE_MAX, &file, msg);

    if (err == 0) {
        err = snap_file_read(bytes_of(file.data, file.len), &inside.index,
                             &inside.term, &v2);
        /* The caller has chosen the file by its name, so the content must have
         * the same index and term. */
        if (err == 0 &&
            (inside.index != name->index || inside.term != name->term))
            err = ERR_CORRUPT;
        if (err < 0)
            (void)err_set(msg, err, "the file is damaged or is not a snapshot");
    }
    if (err == 0)
        err = v2_store_read(v2, m, msg);
    if (err < 0)
        (void)err_wrap(msg, err, "%s", path);
    buf_close(&file);
    free(path);
    return err;
}

struct history_replay {
    struct membership *membership;
    uint64_t last;
};

static int replay_change(void *arg, const struct raft_entry *entry,
                         struct errmsg *msg)
{
    const struct history_replay *replay = arg;

    if (entry->index <= replay->last &&
        membership_apply(replay->membership, entry) < 0)
        return err_set(msg, ERR_CORRUPT, "failed to decode WAL entry %" PRIu64,
                       entry->index);
    return 0;
}

static int replay_changes(const struct wal_contents *log, uint64_t index,
                          struct membership *m, struct errmsg *msg)
{
    struct history_replay replay = {m, index};
    struct wal_visit visit = {.entry = replay_change, .arg = &replay};

    return wal_contents_visit(log, &visit, msg);
}

/* Applies the WAL's entries that follow the .snap file. The file counts only if
 * the WAL has a record of it, because etcd may have crashed after writing the
 * file (source: etcd). */
static int apply_from(const struct import_config *config,
                      const struct snap_name *name,
                      const struct wal_contents *log, uint64_t index,
                      struct membership *m, struct errmsg *msg)
{
    struct wal_options options = {.snapshot_limit = name->index,
                                  .tail_only = true};
    struct wal_contents longer;
    int err;

    if (log->snapshot.index == name->index)
        return replay_changes(log, index, m, msg);
    err = wal_read(config->wal_dir, &options, &longer, msg);
    if (err < 0)
        return err;
    err = longer.snapshot.index == name->index
              ? replay_changes(&longer, index, m, msg)
              : err_set(msg, ERR_NOTFOUND,
                        "the WAL has no record of this snapshot");
    wal_contents_close(&longer);
    return err;
}

int import_history(const struct import_config *config,
                   const struct wal_contents *log, uint64_t index, bool older,
                   struct membership *m, struct errmsg *msg)
{
    struct data_path dir = data_path(config->data_dir, DATA_SNAP);
    uint64_t before = log->snapshot.index + 1;
    struct snap_name name = {0};
    int err = ERR_NOTFOUND;

    /* A WAL that starts at the first entry needs no .snap file. */
    if (log->snapshot.index == 0)
        err = replay_changes(log, index, m, msg);
    /* Try the files from the newest to the oldest. An older file needs more of
     * the WAL. */
    while (err < 0 && err != ERR_UNSUPPORTED &&
           find_name(dir.text, before, &name) &&
           (older || name.index == log->snapshot.index)) {
        membership_close(m);
        err = read_snap_file(dir.text, &name, m, msg);
        if (err == 0)
            err = apply_from(config, &name, log, index, m, msg);
        if (err < 0)
            log_warn("skipped an unusable snapshot file",
                     LOG_U64("snapshot-index", name.index),
                     LOG_STR("error", msg->text));
        before = name.index;
    }
    return err;
}
