/* Manages the directory in which an installation builds its store, and which is the only
 * copy of a snapshot between its record in the WAL and the rename of the store's file. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/rare.h"
#include "chorad/continuity.h"
#include "chorad/data_dir.h"
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

char *snapshotter_install_dir(const char *kv_dir)
{
    return mem_strdup(data_store_beside(kv_dir, ".new").text);
}

/* A repair uses the same directory, but leaves no marker, because it starts over. */
static char *built_marker_path(const char *dir, uint64_t index)
{
    return mem_printf("%s/snapshot-%016" PRIx64, dir, index);
}

int snapshotter_mark_built(const char *dir, uint64_t index, struct errmsg *msg)
{
    char *path = built_marker_path(dir, index);
    int err = file_write_atomic(path, "", 0, 0600, msg);

    free(path);
    return err;
}

/* A killed process may have left the record unsynced. The store must not get ahead of what
 * a power failure would leave of the WAL. */
static int read_newest_record(const char *wal_dir, uint64_t *index,
                              struct errmsg *msg)
{
    struct wal_contents log;
    int err = wal_sync_stopped(wal_dir, msg);

    if (err < 0)
        return err;
    err =
        wal_read(wal_dir, &(struct wal_options){.tail_only = true}, &log, msg);
    if (err < 0)
        return err;
    *index = log.snapshot.index;
    wal_contents_close(&log);
    return 0;
}

/* Sets *index to that of the snapshot in `dir`, if the WAL continues from it and the store does
 * not reach it. The record can also be the member's own, if Raft has ignored that snapshot. */
static int find_needed_snapshot(const char *kv_dir, const char *dir,
                                const char *wal_dir, uint64_t *index,
                                struct errmsg *msg)
{
    uint64_t applied = 0;
    uint64_t record = 0;
    char *marker;
    int err;

    if (continuity_store_is_lost(dir) || continuity_store_is_lost(kv_dir))
        return 0;
    err = store_peek_index(kv_dir, &applied, msg);
    if (err == 0)
        err = read_newest_record(wal_dir, &record, msg);
    /* The later steps of startup report a damaged or missing store or WAL. */
    if (err < 0)
        return err == ERR_CORRUPT || err == ERR_NOTFOUND ? 0 : err;
    marker = built_marker_path(dir, record);
    if (applied < record && file_exists(marker))
        *index = record;
    free(marker);
    return 0;
}

static int settle_install_dir(const char *kv_dir, const char *dir,
                              const char *wal_dir, struct errmsg *msg)
{
    uint64_t index = 0;
    int lock = -1;
    int err = find_needed_snapshot(kv_dir, dir, wal_dir, &index, msg);

    /* A running member may still be building the store. */
    if (err == 0 && file_exists(kv_dir))
        err = store_lock(kv_dir, &lock, msg);
    if (err == 0 && index > 0) {
        MARK_RARE("snapshot: startup finishes an installation");
        log_info("finishing the installation of a snapshot",
                 LOG_U64("snapshot-index", index));
        err = store_move_file(dir, kv_dir, msg);
    }
    if (err == 0)
        err = file_remove_tree(dir, msg);
    if (lock >= 0)
        (void)close(lock);
    return err;
}

int snapshotter_settle_install(const char *kv_dir, const char *wal_dir,
                               struct errmsg *msg)
{
    char *dir = snapshotter_install_dir(kv_dir);
    int err =
        file_exists(dir) ? settle_install_dir(kv_dir, dir, wal_dir, msg) : 0;

    free(dir);
    return err;
}
