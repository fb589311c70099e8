/* Switches the server in the container image from root to an unprivileged user. The image
 * starts as root, as etcd's does, because existing volumes and keys often belong to root. */
#include "server/image.h"

#include "chorad/base/check.h"
#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"
#include "chorad/base/mem.h"
#include "chorad/data_dir.h"
#include "user_access.h"

#include <errno.h>
#include <fnmatch.h>
#include <fts.h>
#include <grp.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

/* The user and the group "chorad" of docker/Dockerfile. */
#define IMAGE_ID 2379

/* Patterns for the entries that a member writes in its data directory (see
 * chorad/data_dir.h) and in its WAL directory. */
#define DATA_ENTRIES                                                           \
    "@(" DATA_MEMBER "|" DATA_NAME_LOST "|" DATA_FIXTURES "|" DATA_README      \
    "|" DATA_AUDIT "|" DATA_REJOIN_PENDING ")?(.tmp)"
#define WAL_ENTRIES "!(lost+found)"

struct owner {
    uid_t uid;
    gid_t gid;
};

/* Chooses the user to switch to: the owner of member/, or else of the data
 * directory, skipping root. That user may still need the data, for a backup job
 * or for the previous image. Without such an owner, chooses IMAGE_ID and
 * returns false. */
static bool find_owner(const char *data_dir, struct owner *owner)
{
    struct stat st;
    bool found = (stat(data_path(data_dir, DATA_MEMBER).text, &st) == 0 &&
                  st.st_uid != 0) ||
                 (stat(data_dir, &st) == 0 && st.st_uid != 0);

    *owner = found && st.st_uid != IMAGE_ID
                 ? (struct owner){st.st_uid, st.st_gid}
                 : (struct owner){IMAGE_ID, IMAGE_ID};
    return found;
}

/* Removes group 0 from the supplementary groups. Keeps those that Docker's
 * --group-add or Kubernetes' fsGroup has added. */
static void leave_root_group(void)
{
    int count = getgroups(0, NULL);
    gid_t *groups = mem_zalloc((size_t)(count + 1) * sizeof(*groups));
    size_t kept = 0;

    count = getgroups(count, groups);
    for (int i = 0; i < count; i++)
        if (groups[i] != 0)
            groups[kept++] = groups[i];
    (void)setgroups(kept, groups);
    free(groups);
}

static int try_as_owner(const struct config *config, struct owner owner,
                        struct errmsg *msg)
{
    gid_t gid = getgid();
    int err;

    leave_root_group();
    if (setresgid(owner.gid, gid, gid) != 0 || setresuid(owner.uid, 0, 0) != 0)
        err = err_errno(msg, errno, "changing the user ID");
    else
        err = user_access_check(config, msg);
    CHECK(setresuid(0, 0, 0) == 0);
    CHECK(setresgid(gid, gid, gid) == 0);
    return err;
}

static int give_entry(const FTSENT *entry, uid_t uid, struct errmsg *msg)
{
    struct stat st;

    /* A directory is skipped here, and handled when fts visits it again after
     * its contents. */
    if (entry->fts_info == FTS_D || stat(entry->fts_accpath, &st) != 0 ||
        st.st_uid == uid)
        return 0;
    if (entry->fts_info == FTS_SL)
        return err_set(msg, ERR_INVALID, "%s links to another user's file",
                       entry->fts_path);
    return lchown(entry->fts_accpath, uid, (gid_t)-1) == 0
               ? 0
               : err_errno(msg, errno, "chown %s", entry->fts_path);
}

/* Makes `uid` the owner of `path` and everything below it. The target of a
 * symbolic link is never changed, so a link to another user's file is an error.
 * A missing path is not. */
static int give_tree(char *path, uid_t uid, struct errmsg *msg)
{
    FTS *tree = fts_open((char *[]){path, NULL}, FTS_PHYSICAL, NULL);
    int err = 0;

    if (tree == NULL)
        return err_errno(msg, errno, "open %s", path);
    for (FTSENT *entry; err == 0 && (entry = fts_read(tree)) != NULL;)
        err = give_entry(entry, uid, msg);
    (void)fts_close(tree);
    return err;
}

/* Creates the directory, and parents that every user can enter. */
static void make_reachable_dir(const char *dir)
{
    char *path = mem_strdup(dir);

    for (char *end = path; (end = strchr(end + 1, '/')) != NULL;) {
        *end = '\0';
        if (end[1] != '\0' && mkdir(path, 0755) == 0)
            (void)file_sync_dir(data_path(path, "..").text, NULL);
        *end = '/';
    }
    free(path);
    (void)file_make_dirs(dir, NULL);
}

/* Makes `uid` the owner of the entries that match `pattern`, and of the
 * directory unless everyone has full access to it. Other entries keep their
 * owner, because the volume may also hold other programs' files. */
static int give_directory(const char *dir, const char *pattern, uid_t uid,
                          struct errmsg *msg)
{
    struct stat st;
    struct dir_list list;
    int err;

    make_reachable_dir(dir);
    if (stat(dir, &st) != 0)
        return err_errno(msg, errno, "stat %s", dir);
    if (file_is_same(dir, "/"))
        return err_set(msg, ERR_INVALID, "it cannot write to /");
    err = dir_list_read(&list, dir, msg);
    /* Without CAP_DAC_OVERRIDE, root may be unable to list a directory that `uid` already
     * owns. */
    if (list.errnum == EACCES)
        err = 0;
    for (size_t i = 0; i < list.count && err == 0; i++) {
        const char *name = list.entries[i].name;

        if (fnmatch(pattern, name, FNM_EXTMATCH) == 0)
            err = give_tree(data_path(dir, name).text, uid, msg);
    }
    dir_list_close(&list);
    if (err == 0 && st.st_uid != uid && (st.st_mode & S_IRWXO) != S_IRWXO &&
        chown(dir, uid, (gid_t)-1) != 0)
        err = err_errno(msg, errno, "chown %s", dir);
    return err;
}

static int give_data(const char *data_dir, const char *wal_dir, uid_t uid,
                     struct errmsg *msg)
{
    int err = wal_dir != NULL && wal_dir[0] != '\0'
                  ? give_directory(wal_dir, WAL_ENTRIES, uid, msg)
                  : 0;

    return err < 0 ? err : give_directory(data_dir, DATA_ENTRIES, uid, msg);
}

int image_return_data(const char *data_dir, const char *wal_dir,
                      const char *existing, struct errmsg *msg)
{
    struct owner owner;
    char *copy;

    if (getuid() != 0 || !find_owner(existing, &owner))
        return 0;
    copy = mem_strdup(data_dir);
    for (char *made = copy; !file_is_same(made, existing) && strlen(made) > 1;
         made = dirname(made))
        (void)!chown(made, owner.uid, (gid_t)-1);
    free(copy);
    return give_data(data_dir, wal_dir, owner.uid, msg);
}

/* Makes `uid` the owner of the stdout and stderr pipes, as a container runtime
 * does, so that the server can still open /dev/stdout after the switch. */
static void give_output_pipes(uid_t uid)
{
    struct stat st;

    for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++)
        if (fstat(fd, &st) == 0 && S_ISFIFO(st.st_mode))
            (void)!fchown(fd, uid, (gid_t)-1);
}

static void become_owner(struct owner owner)
{
    const char *home = getenv("HOME");

    CHECK(setresgid(owner.gid, owner.gid, owner.gid) == 0);
    CHECK(setresuid(owner.uid, owner.uid, owner.uid) == 0);
    (void)prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    /* A change of user makes the process undumpable, which gives its files in
     * /proc/self to root. Undo that, so that the process keeps access to
     * them. */
    (void)prctl(PR_SET_DUMPABLE, 1, 0, 0, 0);
    if (home == NULL || strcmp(home, "/root") == 0)
        (void)setenv("HOME", CONFIG_IMAGE_DATA_DIR, 1);
}

/* Staying root on another user's data gets a warning, because root without
 * capabilities cannot access that user's files. */
static void note_staying_root(struct config *config, uid_t uid, bool owns_data,
                              struct errmsg *why)
{
    (void)err_wrap(why, ERR_INVALID, "cannot switch to user %u", uid);
    if (owns_data)
        config_warn(
            config, "running as root on another user's data", "reason",
            why->text,
            "New files will belong to root. Without capabilities, start "
            "the container with --user %u, or with that runAsUser.",
            uid);
    else
        config_note(config, LOG_INFO, "running as root", "reason", why->text);
}

static void switch_user(struct config *config)
{
    struct owner owner;
    bool owns_data = find_owner(config->data_dir, &owner);
    struct errmsg why = {""};

    give_output_pipes(owner.uid);
    if (try_as_owner(config, owner, &why) < 0 ||
        give_data(config->data_dir, config->wal_dir, owner.uid, &why) < 0) {
        note_staying_root(config, owner.uid, owns_data, &why);
        return;
    }
    become_owner(owner);
    config_note(config, LOG_INFO, "switched to the owner of the data", "advice",
                "This user must be able to read renewed keys too. "
                "CHORAD_KEEP_ROOT=true keeps the server root.");
}

void image_drop_root(struct config *config)
{
    struct stat st;

    if (getuid() == 0 && !config->keeps_root)
        switch_user(config);
    /* The image's data volume is open to group 0, for containers that cannot
     * run as its owner. A server that runs as the owner does not need that
     * access, and removes it. */
    if (getuid() == IMAGE_ID && stat(CONFIG_IMAGE_DATA_DIR, &st) == 0 &&
        st.st_gid == 0 && (st.st_mode & ALLPERMS) == 0770)
        (void)chmod(CONFIG_IMAGE_DATA_DIR, 0700);
}
