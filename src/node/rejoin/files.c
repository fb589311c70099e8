/* Keeps the state of a rejoin on disk, and moves the old data aside.
 *
 *   <data-dir>/rejoin.pending   a rejoin that no peer knows of yet
 *   <data-dir>/member/rejoin    the same file, renamed once the new WAL exists
 *   <data-dir>/lost/member      the old data; <wal-dir>/lost for a separate WAL
 *
 * Startup decides again whenever it finds the pending file, so that file never causes data
 * to be moved or deleted by itself. state.h describes the content of the file. */
#include "internal.h"
#include "state.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PENDING_NAME "rejoin.pending"
#define PENDING_FILE "%s/" PENDING_NAME
#define ACTIVE_FILE "%s/member/rejoin"
#define LOST_NAME "lost"

static int write_pending(const struct node_config *config,
                         const struct cluster_start *start, bool keep,
                         struct errmsg *msg)
{
    char *path = mem_printf(PENDING_FILE, config->data_dir);
    struct buf text = {0};
    int err;

    rejoin_state_format(start, keep, &text);
    err = file_write_atomic(path, text.data, text.len, 0600, msg);
    buf_close(&text);
    free(path);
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
    char *path = mem_printf(PENDING_FILE, config->data_dir);
    int err = read_rejoin_file(path, start, moving, msg);

    free(path);
    return err;
}

int rejoin_write_pending(const struct node_config *config,
                         const struct cluster_start *start, struct errmsg *msg)
{
    return write_pending(config, start, false, msg);
}

static int remove_durably(const char *dir, const char *name, struct errmsg *msg)
{
    char *path = mem_printf("%s/%s", dir, name);
    int err = file_remove_tree(path, msg);

    free(path);
    return err < 0 ? err : file_sync_dir(dir, msg);
}

int rejoin_remove_pending(const struct node_config *config, struct errmsg *msg)
{
    return remove_durably(config->data_dir, PENDING_NAME, msg);
}

/* ---- the old data ---- */

/* Moves dir/name to dir/lost/name, in place of an earlier copy. */
static int move_entry(const char *dir, const char *name, struct errmsg *msg)
{
    char *from = mem_printf("%s/%s", dir, name);
    char *lost = mem_printf("%s/" LOST_NAME, dir);
    char *to = mem_printf("%s/%s", lost, name);
    int err = file_make_dirs(lost, msg);

    if (err == 0)
        err = file_remove_tree(to, msg);
    if (err == 0)
        err = rename(from, to) == 0
                  ? file_sync_dir(lost, msg)
                  : err_errno(msg, errno, "moving %s to %s", from, to);
    if (err == 0)
        err = file_sync_dir(dir, msg);
    if (err == 0)
        log_warn("moved unusable data aside", LOG_STR("path", to),
                 LOG_STR("remedy", "delete it after the rejoin, or now if the "
                                   "disk has no space for a second copy"));
    free(to);
    free(lost);
    free(from);
    return err;
}

/* A separate WAL directory is often a mount point, which cannot be renamed. */
static int move_wal_files(const char *path, struct errmsg *msg)
{
    DIR *dir = opendir(path);
    const struct dirent *entry;
    int err = 0;

    if (dir == NULL)
        return err_errno(msg, errno, "reading %s", path);
    while (err == 0 && (entry = readdir(dir)) != NULL)
        if (strstr(entry->d_name, ".wal") != NULL ||
            strcmp(entry->d_name, IDENTITY_FILE) == 0)
            err = move_entry(path, entry->d_name, msg);
    (void)closedir(dir);
    return err;
}

/* The lock keeps this from clearing the directory of a running member. */
static int clear_member_dir(const struct node_config *config, bool keep,
                            struct errmsg *msg)
{
    char *member = mem_printf("%s/member", config->data_dir);
    char *kv = mem_printf("%s/kv", member);
    int lock = -1;
    int err = file_exists(kv) ? store_lock(kv, &lock, msg) : 0;

    if (err == 0)
        err = keep ? move_entry(config->data_dir, "member", msg)
                   : remove_durably(member, "kv", msg);
    if (lock >= 0)
        (void)close(lock);
    free(kv);
    free(member);
    return err;
}

/* `keep=1` in the pending file marks a WAL that may be incomplete, because its files are
 * moved one at a time. The store goes first, so that a WAL beside its store is whole. */
int rejoin_move_aside(const struct node_config *config,
                      const struct cluster_start *start,
                      struct rejoin_move move, struct errmsg *msg)
{
    char *inner = wal_dir_path(config->data_dir, NULL);
    bool inner_wal = false;
    int err = wal_exists(inner, &inner_wal, msg);

    free(inner);
    if (err == 0 && config->wal_dir != NULL && !move.resumes)
        err = remove_durably(config->wal_dir, LOST_NAME, msg);
    if (err == 0)
        err = write_pending(config, start, true, msg);
    if (err == 0)
        err = clear_member_dir(config, inner_wal || !move.empty_store, msg);
    if (err == 0 && config->wal_dir != NULL && file_exists(config->wal_dir))
        err = move_wal_files(config->wal_dir, msg);
    return err < 0 ? err : write_pending(config, start, false, msg);
}

/* The store goes first: without its WAL, it would count as data. */
int rejoin_remove_unused(const struct node_config *config,
                         const struct cluster_start *start, struct errmsg *msg)
{
    char *wal_dir = wal_dir_path(config->data_dir, config->wal_dir);
    int err = write_pending(config, start, false, msg);

    if (err == 0)
        err = clear_member_dir(config, false, msg);
    if (err == 0)
        err = wal_remove(wal_dir, msg);
    free(wal_dir);
    return err;
}

/* ---- the active rejoin ---- */

int rejoin_activate(struct rejoin *rejoin, uint64_t member_id,
                    struct errmsg *msg)
{
    const char *data_dir = rejoin->members->config->data_dir;
    char *pending = mem_printf(PENDING_FILE, data_dir);
    char *active = mem_printf(ACTIVE_FILE, data_dir);
    char *member = mem_printf("%s/member", data_dir);
    int err = rename(pending, active) == 0
                  ? file_sync_dir(member, msg)
                  : err_errno(msg, errno, "renaming %s", pending);

    if (err == 0)
        err = file_sync_dir(data_dir, msg);
    free(member);
    free(active);
    free(pending);
    return err < 0 ? err : rejoin_load(rejoin, member_id, msg);
}

int rejoin_remove_file(const struct node_config *config, struct errmsg *msg)
{
    char *path = mem_printf(ACTIVE_FILE, config->data_dir);
    int err = file_remove_tree(path, msg);

    free(path);
    return err;
}

int rejoin_load(struct rejoin *rejoin, uint64_t member_id, struct errmsg *msg)
{
    char *path = mem_printf(ACTIVE_FILE, rejoin->members->config->data_dir);
    struct cluster_start saved = {0};
    bool keep;
    int err = read_rejoin_file(path, &saved, &keep, msg);

    free(path);
    /* A file that has outlived its WAL has another member id. */
    if (err < 0 || saved.self != member_id) {
        cluster_start_close(&saved);
        return err == ERR_NOTFOUND ? 0 : err;
    }
    rejoin->active = true;
    rejoin->others = saved.list;
    return 0;
}
