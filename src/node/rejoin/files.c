/* Keeps the state of a rejoin on disk, and moves the old data aside.
 *
 *   <data-dir>/rejoin.pending   everything in the directory is from before the rejoin
 *   <data-dir>/member/rejoin    the same file, renamed once the new WAL exists
 *   <data-dir>/lost/member      the old data; <wal-dir>/lost for a separate WAL
 *
 * state.h describes the content of the file. */
#include "internal.h"
#include "state.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PENDING_FILE "%s/rejoin.pending"
#define ACTIVE_FILE "%s/member/rejoin"
#define LOST_DIR "%s/lost"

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
    /* Not ERR_CORRUPT, which would start a repair or another rejoin. */
    if (err == ERR_CORRUPT || err == ERR_TOOBIG)
        return err_set(msg, ERR_INVALID,
                       "%s is damaged: empty the data directory and start the "
                       "member again",
                       path);
    if (err == ERR_UNSUPPORTED)
        return err_set(msg, err,
                       "%s was written by a newer chorad: upgrade this member",
                       path);
    return err;
}

static int remove_lost_copy(const char *dir, struct errmsg *msg)
{
    char *lost = mem_printf(LOST_DIR, dir);
    int err = 0;

    if (file_exists(lost)) {
        err = file_remove_tree(lost, msg);
        if (err == 0)
            err = file_sync_dir(dir, msg);
    }
    free(lost);
    return err;
}

int rejoin_begin(const struct node_config *config, struct cluster_start *start,
                 bool keep, struct errmsg *msg)
{
    int err = keep ? remove_lost_copy(config->data_dir, msg) : 0;

    if (err == 0 && keep && config->wal_dir != NULL)
        err = remove_lost_copy(config->wal_dir, msg);
    start->self = random_u64() | 1;
    return err < 0 ? err : write_pending(config, start, keep, msg);
}

/* Moves dir/name to dir/lost/name, or removes it. */
static int clear_entry(const char *dir, const char *name, bool keep,
                       struct errmsg *msg)
{
    char *from = mem_printf("%s/%s", dir, name);
    char *lost = mem_printf(LOST_DIR, dir);
    char *to = mem_printf("%s/%s", lost, name);
    int err = keep ? file_make_dirs(lost, msg) : file_remove_tree(from, msg);

    if (err == 0 && keep && file_exists(from)) {
        err = rename(from, to) == 0
                  ? file_sync_dir(lost, msg)
                  : err_errno(msg, errno, "moving %s to %s", from, to);
        if (err == 0)
            log_warn("moved unusable data aside", LOG_STR("path", to));
    }
    if (err == 0)
        err = file_sync_dir(dir, msg);
    free(to);
    free(lost);
    free(from);
    return err;
}

/* A separate WAL directory is often a mount point, which cannot be renamed. */
static int clear_wal_dir(const char *path, bool keep, struct errmsg *msg)
{
    DIR *dir = opendir(path);
    const struct dirent *entry;
    int err = 0;

    if (dir == NULL)
        return errno == ENOENT ? 0 : err_errno(msg, errno, "reading %s", path);
    while (err == 0 && (entry = readdir(dir)) != NULL)
        if (strstr(entry->d_name, ".wal") != NULL ||
            strcmp(entry->d_name, IDENTITY_FILE) == 0)
            err = clear_entry(path, entry->d_name, keep, msg);
    (void)closedir(dir);
    return err;
}

/* The lock keeps this from clearing the directory of a running member. */
static int clear_dirs(const struct node_config *config, bool keep,
                      struct errmsg *msg)
{
    char *kv = mem_printf("%s/member/kv", config->data_dir);
    int lock = -1;
    int err = file_exists(kv) ? store_lock(kv, &lock, msg) : 0;

    if (err == 0)
        err = clear_entry(config->data_dir, "member", keep, msg);
    if (err == 0 && config->wal_dir != NULL)
        err = clear_wal_dir(config->wal_dir, keep, msg);
    if (lock >= 0)
        (void)close(lock);
    free(kv);
    return err;
}

int rejoin_clear_data(const struct node_config *config,
                      struct cluster_start *start, struct errmsg *msg)
{
    char *path = mem_printf(PENDING_FILE, config->data_dir);
    bool keep = false;
    int err = 0;

    if (file_exists(path)) {
        err = read_rejoin_file(path, start, &keep, msg);
        if (err == 0)
            err = clear_dirs(config, keep, msg);
        /* What an interrupted startup creates from here on is not worth keeping. */
        if (err == 0 && keep)
            err = write_pending(config, start, false, msg);
    }
    free(path);
    return err;
}

static int activate_pending(const char *data_dir, const char *active,
                            struct errmsg *msg)
{
    char *pending = mem_printf(PENDING_FILE, data_dir);
    char *member = mem_printf("%s/member", data_dir);
    int err = rename(pending, active) == 0
                  ? file_sync_dir(member, msg)
                  : err_errno(msg, errno, "renaming %s", pending);

    if (err == 0)
        err = file_sync_dir(data_dir, msg);
    free(member);
    free(pending);
    return err;
}

int rejoin_remove_file(const struct node_config *config, struct errmsg *msg)
{
    char *path = mem_printf(ACTIVE_FILE, config->data_dir);
    int err = file_remove_tree(path, msg);

    free(path);
    return err;
}

int rejoin_load(struct rejoin *rejoin, struct cluster_start *start,
                bool log_is_empty, struct errmsg *msg)
{
    const struct node_config *config = rejoin->members->config;
    char *path = mem_printf(ACTIVE_FILE, config->data_dir);
    struct cluster_start saved = {0};
    bool keep;
    int err = start->rejoin ? activate_pending(config->data_dir, path, msg) : 0;

    if (err == 0 && file_exists(path))
        err = read_rejoin_file(path, &saved, &keep, msg);
    free(path);
    /* A file that has outlived its WAL has another member id. */
    if (err < 0 || saved.self != rejoin->members->domain->member_id) {
        cluster_start_close(&saved);
        return err;
    }
    rejoin->active = true;
    rejoin->others = saved.list;
    if (log_is_empty && start->self == 0)
        *start = (struct cluster_start){
            .cluster_id = saved.cluster_id, .self = saved.self, .join = true};
    return 0;
}
