/* Moves a host's old data aside and its restored data into place. The data and
 * WAL directories may be mount points, so only their entries move.
 *
 * The member's user can replace any entry of those directories with a link.
 * Root therefore creates, moves and removes the entries as that user, and
 * builds the new data through a descriptor. */
#include "restore.h"

#include "chorad/base/file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <fts.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define MEMBER_ENTRIES "@(" DATA_MEMBER "|" DATA_REJOIN_PENDING ")"
#define LOG_ENTRIES "@(*.wal*|*.tmp|" DATA_NAME_IDENTITY ")"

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

/* ---- moving ---- */

/* Moves the entries that match `pattern`. Creates `to` only if there are any. */
static int move_entries(const char *from, const char *to, const char *pattern,
                        struct errmsg *msg)
{
    struct dirent **entries;
    int count = scandir(from, &entries, NULL, alphasort);
    int err = 0;

    if (count < 0)
        return err_errno(msg, errno, "list %s", from);
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;

        if (err == 0 && fnmatch(pattern, name, FNM_EXTMATCH) == 0) {
            err = file_make_dirs(to, msg);
            if (err == 0)
                err = file_rename_durably(data_path(from, name).text,
                                          data_path(to, name).text, msg);
        }
        free(entries[i]);
    }
    free(entries);
    return err < 0 ? err : file_sync_dir(from, msg);
}

static int move_dir_aside(const char *dir, const char *name,
                          const char *pattern, struct errmsg *msg)
{
    struct data_path old = data_path(dir, name);
    int err = move_entries(dir, old.text, pattern, msg);

    if (file_exists(old.text))
        (void)printf(
            "The old data is in %s. Delete it when you no longer need it.\n",
            old.text);
    return err;
}

/* A restore from the old data looks for its WAL in that data's directory. A failure must
 * not end this restore, because the old member has already been moved aside. */
static void link_old_wal(const struct host_restore *r, const char *name)
{
    struct data_path old_data = data_path(r->site->data_dir, name);
    struct data_path old_wal = data_path(r->wal_dir, name);
    struct data_path member = data_path(old_data.text, DATA_MEMBER);
    struct data_path link = data_path(old_data.text, DATA_WAL);

    if (!file_exists(member.text) || !file_exists(old_wal.text))
        return;
    /* An operator's link would now lead to the new cluster's WAL or, if relative, nowhere. */
    if (file_is_same(link.text, r->wal_dir) || access(link.text, F_OK) != 0)
        (void)unlink(link.text);
    /* A WAL that was moved elsewhere can leave an empty directory. */
    (void)rmdir(link.text);
    if (symlink(old_wal.text, link.text) != 0 ||
        file_sync_dir(member.text, NULL) < 0)
        (void)fprintf(stderr,
                      "Warning: cannot create the link %s: %s. Before you "
                      "return to the old data, make that path a link to %s.\n",
                      link.text, strerror(errno), old_wal.text);
}

/* An empty peers file keeps a member without data from founding a cluster, or from
 * rejoining the old one, if the command is interrupted. */
static int record_restore(const struct host_restore *r, struct errmsg *msg)
{
    const char *dir = r->site->dir;
    char *revision = mem_printf("%" PRIu64 "\n", r->revision);
    int err = managed_file_write(dir, RESTORE_REVISION, revision, msg);

    if (err == 0)
        err = former_peers_save(dir, msg);
    if (err == 0 && r->replaces_cluster)
        err = managed_file_write(dir, FORMER_PEERS_CHECK, "", msg);
    if (err == 0)
        err = managed_file_write(dir, MANAGED_PEERS, "", msg);
    free(revision);
    return err;
}

int restore_move_aside(const struct host_restore *r, struct errmsg *msg)
{
    const char *data_dir = r->site->data_dir;
    time_t now = time(NULL);
    char name[64];
    struct tm tm;
    int err = record_restore(r, msg);

    if (err < 0)
        return err;
    do {
        (void)strftime(name, sizeof(name), RESTORE_OLD_PREFIX "%Y%m%dT%H%M%SZ",
                       gmtime_r(&now, &tm));
        now++;
    } while (
        file_exists(data_path(data_dir, name).text) ||
        (r->wal_dir != NULL && file_exists(data_path(r->wal_dir, name).text)));
    err = move_dir_aside(data_dir, name, MEMBER_ENTRIES, msg);
    if (err == 0 && r->options.cluster.join == NULL &&
        file_exists(data_path(data_dir, name).text))
        (void)puts("To return to it, restore with that directory as --from, "
                   "and with --skip-hash-check.");
    if (err < 0 || r->wal_dir == NULL)
        return err;
    err = move_dir_aside(r->wal_dir, name, LOG_ENTRIES, msg);
    if (err == 0)
        link_old_wal(r, name);
    return err;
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
        err = move_entries(restore_new_path(r->build_fds[1]).text, r->wal_dir,
                           LOG_ENTRIES, msg);
    if (err == 0)
        err = move_entries(restore_new_path(r->build_fds[0]).text,
                           r->site->data_dir, MEMBER_ENTRIES, msg);
    site_leave();
    restore_discard_new(r);
    return err;
}
