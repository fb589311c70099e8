/* Keeps the state of a rejoin on disk, and moves the old data aside
 * (chorad/data_dir.h).
 *
 * Startup decides again whenever it finds rejoin.pending, so that file never
 * causes data to be moved or deleted by itself. state.h describes its
 * content. */
#include "internal.h"
#include "state.h"

#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/rare.h"
#include "chorad/data_dir.h"
#include "chorad/etcd_files.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static int write_pending(const struct node_config *config,
                         const struct cluster_start *start, bool keep,
                         struct errmsg *msg)
{
    struct data_path path = data_path(config->data_dir, DATA_REJOIN_PENDING);
    struct buf text = {0};
    int err;

    rejoin_state_format(start, keep, &text);
    err = file_write_atomic(path.text, text.data, text.len, 0600, msg);
    buf_close(&text);
    return err;
}

static int read_rejoin_file(const char *path, struct cluster_start *start,
                            bool *keep, struct errmsg *msg)
{
    struct buf text = {0};
    int err = file_read(path, 2 * REJOIN_BODY_MAX, &text, msg);

    if (err == 0)
        err = rejoin_state_parse(bytes_of(text.data, text.len), start, keep);
    buf_close(&text);
    if (err == ERR_CORRUPT || err == ERR_TOOBIG)
        return err_set(msg, ERR_CORRUPT,
                       "%s is damaged: empty the data directory and start the "
                       "member again",
                       path);
    if (err == ERR_UNSUPPORTED)
        return err_set(msg, err,
                       "%s was written by a newer chorad: upgrade this member",
                       path);
    return err;
}

int rejoin_read_pending(const struct node_config *config,
                        struct cluster_start *start, bool *moving,
                        struct errmsg *msg)
{
    return read_rejoin_file(
        data_path(config->data_dir, DATA_REJOIN_PENDING).text, start, moving,
        msg);
}

int rejoin_write_pending(const struct node_config *config,
                         const struct cluster_start *start, struct errmsg *msg)
{
    return write_pending(config, start, false, msg);
}

int rejoin_remove_pending(const struct node_config *config, struct errmsg *msg)
{
    return file_remove_durably(
        data_path(config->data_dir, DATA_REJOIN_PENDING).text, msg);
}

/* ---- the old data ---- */

static void log_moved_aside(const char *path)
{
    MARK_RARE("rejoin: unusable data is moved aside");
    log_warn("moved unusable data aside", LOG_STR("path", path),
             LOG_STR("remedy", "delete it after the rejoin, or now if the "
                               "disk has no space for a second copy"));
}

/* Moves dir/name to dir/lost/name, in place of an earlier copy. */
static int move_entry(const char *dir, const char *name, struct errmsg *msg)
{
    struct data_path from = data_path(dir, name);
    struct data_path lost = data_path(dir, DATA_NAME_LOST);
    struct data_path to = data_path(lost.text, name);
    int err = file_make_dirs(lost.text, msg);

    if (err == 0)
        err = file_remove_tree(to.text, msg);
    if (err == 0)
        err =
            rename(from.text, to.text) == 0
                ? file_sync_dir(lost.text, msg)
                : err_errno(msg, errno, "moving %s to %s", from.text, to.text);
    if (err == 0)
        err = file_sync_dir(dir, msg);
    if (err == 0)
        log_moved_aside(to.text);
    return err;
}

/* Moves the files one by one, because a separate WAL directory is often a mount
 * point, which cannot be renamed. */
static int move_wal_files(const char *path, struct errmsg *msg)
{
    struct dir_list list;
    int err = dir_list_read(&list, path, msg);

    for (size_t i = 0; i < list.count && err == 0; i++) {
        const char *name = list.entries[i].name;

        if (strstr(name, ".wal") != NULL ||
            strcmp(name, DATA_NAME_IDENTITY) == 0)
            err = move_entry(path, name, msg);
    }
    dir_list_close(&list);
    return err;
}

static int move_member_dir(const struct data_layout *layout, struct errmsg *msg)
{
    int err;

    if (!layout->is_split)
        return move_entry(layout->data_dir, DATA_MEMBER, msg);
    err = data_member_move_aside(layout, DATA_NAME_LOST, msg);
    if (err == 0)
        log_moved_aside(
            data_path(layout->data_dir, DATA_NAME_LOST "/" DATA_MEMBER).text);
    for (enum data_part part = 0; part < DATA_PARTS && err == 0; part++) {
        struct data_path lost =
            data_member_aside_path(layout, part, DATA_NAME_LOST);

        if (layout->is_pinned[part] && file_exists(lost.text))
            log_moved_aside(lost.text);
    }
    return err;
}

/* Takes the store's lock first, because a running member's directory must not
 * be cleared. */
static int clear_member_dir(const struct data_layout *layout, bool keep,
                            struct errmsg *msg)
{
    struct data_path kv = data_path(layout->data_dir, DATA_STORE);
    struct data_path moved = data_path(layout->data_dir, DATA_STORE ".lock");
    int lock = -1;
    int err = file_exists(kv.text) ? store_lock(kv.text, &lock, msg) : 0;

    /* member/snap may hold a received snapshot that was never installed. The
     * next startup would try to import it, and report its WAL as missing. */
    if (err == 0 && !keep)
        err = data_member_clear(layout, DATA_PART_SNAP, msg);
    /* When an open file is removed, NFS keeps it under a hidden name, and its
     * directory then cannot be removed. The lock file is therefore moved out
     * first. */
    if (err == 0 && !keep && lock >= 0 && !layout->is_split &&
        rename(data_path(kv.text, "lock").text, moved.text) != 0)
        err = err_errno(msg, errno, "rename to %s", moved.text);
    if (err == 0)
        err = keep ? move_member_dir(layout, msg)
                   : data_member_clear(layout, DATA_PART_STORE, msg);
    if (lock >= 0)
        (void)close(lock);
    return err < 0 ? err : file_remove_tree(moved.text, msg);
}

/* A crash can leave a separate WAL or a split layout incomplete, because their files
 * are moved one at a time. rejoin.pending therefore has `keep=1` during the move. The
 * store is moved first, so the next startup can still trust a WAL whose store is in
 * place. */
int rejoin_move_aside(const struct node_config *config,
                      const struct cluster_start *start,
                      struct rejoin_move move, struct errmsg *msg)
{
    struct data_layout layout;
    bool inner_wal = false;
    bool keep;
    int err = data_layout_read(config->data_dir, config->wal_dir, &layout, msg);

    if (err == 0)
        err = wal_exists(data_path(config->data_dir, DATA_WAL).text, &inner_wal,
                         msg);
    keep = inner_wal || !move.empty_store;
    (void)etcd_return_end(config->data_dir, "the member rejoins its cluster");
    if (err == 0 && config->wal_dir != NULL && !move.resumes)
        err = file_remove_durably(
            data_path(config->wal_dir, DATA_NAME_LOST).text, msg);
    if (err == 0 && layout.is_split && keep && !move.resumes)
        err = data_member_remove_aside(&layout, DATA_NAME_LOST, msg);
    if (err == 0)
        err = write_pending(config, start, true, msg);
    /* The empty store of this startup must not replace the one in lost/. */
    if (err == 0 && layout.is_split && keep && move.resumes && move.empty_store)
        err = clear_member_dir(&layout, false, msg);
    if (err == 0)
        err = clear_member_dir(&layout, keep, msg);
    if (err == 0 && config->wal_dir != NULL && file_exists(config->wal_dir))
        err = move_wal_files(config->wal_dir, msg);
    return err < 0 ? err : write_pending(config, start, false, msg);
}

/* The store is removed first. In the other order, a crash could leave a store
 * without its WAL, which the next startup would take for damaged data. */
int rejoin_remove_unused(const struct node_config *config,
                         const struct cluster_start *start, struct errmsg *msg)
{
    struct data_path wal_dir = data_wal_path(config->data_dir, config->wal_dir);
    struct data_layout layout;
    int err = data_layout_read(config->data_dir, config->wal_dir, &layout, msg);

    if (err == 0)
        err = write_pending(config, start, false, msg);
    if (err == 0)
        err = clear_member_dir(&layout, false, msg);
    if (err == 0)
        err = wal_remove(wal_dir.text, msg);
    return err;
}

/* ---- the active rejoin ---- */

int rejoin_activate(struct rejoin *rejoin, uint64_t member_id,
                    struct errmsg *msg)
{
    const char *data_dir = rejoin->members->config->data_dir;
    struct data_path pending = data_path(data_dir, DATA_REJOIN_PENDING);
    int err = data_move_file(pending.text,
                             data_path(data_dir, DATA_REJOIN).text, msg);

    if (err == 0)
        err = file_sync_dir(data_dir, msg);
    return err < 0 ? err : rejoin_load(rejoin, member_id, msg);
}

int rejoin_remove_file(const struct node_config *config, struct errmsg *msg)
{
    return file_remove_tree(data_path(config->data_dir, DATA_REJOIN).text, msg);
}

int rejoin_load(struct rejoin *rejoin, uint64_t member_id, struct errmsg *msg)
{
    struct data_path path =
        data_path(rejoin->members->config->data_dir, DATA_REJOIN);
    struct cluster_start saved = {0};
    bool keep;
    int err = read_rejoin_file(path.text, &saved, &keep, msg);

    /* A file with another member id belongs to an earlier WAL, and is
     * ignored. */
    if (err < 0 || saved.self != member_id) {
        cluster_start_close(&saved);
        return err == ERR_NOTFOUND ? 0 : err;
    }
    rejoin->active = true;
    rejoin->others = saved.list;
    return 0;
}
