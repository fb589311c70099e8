/* Builds a host's restored data, and moves it into place. The data and WAL
 * directories may be mount points, so only their entries move.
 *
 * The member's user can replace any entry of those directories with a link.
 * Root therefore creates, moves and removes the entries as that user, and
 * builds the new data through a descriptor. */
#include "internal.h"

#include "chorad/base/file.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <sys/stat.h>
#include <unistd.h>

#define BUILT "new"

/* ---- the new data ---- */

struct data_path restore_new_path(int fd)
{
    char dir[32];

    (void)snprintf(dir, sizeof(dir), "/proc/self/fd/%d", fd);
    return data_path(dir, BUILT);
}

/* Each directory changes its owner after its contents, so that the new owner
 * cannot replace them with links meanwhile. */
static int give_to_member(const struct site *site, int fd, struct errmsg *msg)
{
    struct data_path path = restore_new_path(fd);
    struct stat owner;
    FTS *tree;
    int err = 0;

    if (stat(site->dir, &owner) != 0)
        return err_errno(msg, errno, "stat %s", site->dir);
    if (geteuid() != 0)
        return 0;
    tree =
        fts_open((char *[]){path.text, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    if (tree == NULL)
        return err_errno(msg, errno, "open the restored data");
    for (FTSENT *entry; err == 0 && (entry = fts_read(tree)) != NULL;)
        if (entry->fts_info != FTS_D &&
            lchown(entry->fts_path, owner.st_uid, owner.st_gid) != 0)
            err = err_errno(msg, errno, "chown %s", entry->fts_path);
    (void)fts_close(tree);
    if (err == 0 && fchown(fd, owner.st_uid, owner.st_gid) != 0)
        err = err_errno(msg, errno, "chown the restored data");
    return err;
}

static int open_build_dir(const struct site *site, const char *path, int *fd,
                          struct errmsg *msg)
{
    int err = site_enter(site, msg);

    if (err == 0 &&
        (mkdir(path, 0700) != 0 ||
         (*fd = open(path, O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)) < 0))
        err = err_errno(msg, errno, "create %s", path);
    site_leave();
    if (err == 0 && (fchown(*fd, geteuid(), getegid()) != 0 ||
                     fchmod(*fd, 0700) != 0 || mkdirat(*fd, BUILT, 0700) != 0))
        err = err_errno(msg, errno, "create a directory in %s", path);
    return err;
}

int restore_open_new(struct host_restore *r, struct errmsg *msg)
{
    int err = open_build_dir(
        r->site, data_path(r->site->data_dir, RESTORE_NEW_DATA).text,
        &r->build_fds[0], msg);

    if (err < 0 || r->wal_dir == NULL)
        return err;
    return open_build_dir(r->site, data_path(r->wal_dir, RESTORE_NEW_WAL).text,
                          &r->build_fds[1], msg);
}

static void discard_build_dir(const struct site *site, const char *path,
                              int *build_fd)
{
    int fd = open(path, O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    struct stat status;

    if (fd >= 0 && fstat(fd, &status) == 0 && status.st_uid == 0)
        (void)file_remove_tree(restore_new_path(fd).text, NULL);
    if (site_enter(site, NULL) == 0)
        (void)file_remove_tree(path, NULL);
    site_leave();
    if (fd >= 0)
        (void)close(fd);
    if (*build_fd > 0)
        (void)close(*build_fd);
    *build_fd = 0;
}

void restore_discard_new(struct host_restore *r)
{
    discard_build_dir(r->site,
                      data_path(r->site->data_dir, RESTORE_NEW_DATA).text,
                      &r->build_fds[0]);
    if (r->wal_dir != NULL)
        discard_build_dir(r->site, data_path(r->wal_dir, RESTORE_NEW_WAL).text,
                          &r->build_fds[1]);
}

static int make_member_dir(const struct site *site, const char *dir,
                           struct errmsg *msg)
{
    struct stat owner;
    struct stat status;
    int err = file_make_dirs(dir, msg);

    if (err == 0 && geteuid() == 0 && lstat(dir, &status) == 0 &&
        status.st_uid == 0 &&
        (stat(site->dir, &owner) != 0 ||
         lchown(dir, owner.st_uid, owner.st_gid) != 0))
        err = err_errno(msg, errno, "chown %s", dir);
    return err;
}

int restore_prepare_dirs(struct host_restore *r, struct errmsg *msg)
{
    int err = make_member_dir(r->site, r->site->data_dir, msg);

    if (err == 0 && r->wal_dir != NULL)
        err = make_member_dir(r->site, r->wal_dir, msg);
    restore_discard_new(r);
    return err;
}

/* ---- installing ---- */

int restore_check_space(const struct host_restore *r, struct errmsg *msg)
{
    struct data_layout layout;
    int err = data_layout_read(r->site->data_dir, r->wal_dir, &layout, msg);

    return err < 0 ? err
                   : data_member_check_space(
                         &layout, restore_new_path(r->build_fds[0]).text, msg);
}

int restore_install(struct host_restore *r, struct errmsg *msg)
{
    int err = give_to_member(r->site, r->build_fds[0], msg);

    if (err == 0 && r->wal_dir != NULL)
        err = give_to_member(r->site, r->build_fds[1], msg);
    if (err == 0)
        err = site_enter(r->site, msg);
    if (err == 0)
        err = restore_move_aside(r, msg);
    /* The store comes last, so that it is never in place without its WAL. */
    if (err == 0 && r->wal_dir != NULL)
        err = data_move_entries(restore_new_path(r->build_fds[1]).text,
                                r->wal_dir, DATA_WAL_ENTRIES, msg);
    if (err == 0)
        err = data_member_move_in(restore_new_path(r->build_fds[0]).text,
                                  r->site->data_dir, msg);
    site_leave();
    restore_discard_new(r);
    return err;
}
