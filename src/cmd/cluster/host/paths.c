/* Creates the directories that a new member's settings name, and lets the
 * sandbox of the systemd service write to them. */
#include "cmd/cluster/host.h"

#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"
#include "chorad/config.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

const char *paths_backup_dir(const struct config *config)
{
    const char *url = config->backup.url + strspn(config->backup.url, " ");

    return strncmp(url, "file:///", 8) == 0 ? url + strlen("file://") : NULL;
}

void paths_list(const struct config *config, struct env_list *dirs)
{
    if (config->data_dir[0] != '\0')
        env_list_set(dirs, config->data_dir, "--data-dir");
    if (config->wal_dir[0] != '\0')
        env_list_set(dirs, config->wal_dir, "--wal-dir");
    if (config->audit_log[0] != '\0')
        env_list_set(dirs, config->audit_log, "--audit-log");
    for (size_t i = 0; i < config->log_outputs.n; i++) {
        char *file = mem_strdup(config->log_outputs.items[i]);

        if (fnmatch("@(default|stderr|stdout|systemd/journal|/dev/*)", file,
                    FNM_EXTMATCH) != 0)
            env_list_set(dirs, dirname(file), "--log-outputs");
        free(file);
    }
}

int paths_check_text(const struct site *site, const char *name,
                     const char *path, struct errmsg *msg)
{
    if (path[0] != '/')
        return err_set(msg, ERR_INVALID, "%s needs an absolute path", name);
    if (!site->has_service)
        return 0;
    if (fnmatch("@(*[\"\\\\]*|*/..?(/*))", path, FNM_EXTMATCH) == 0)
        return err_set(msg, ERR_INVALID,
                       "%s needs a path without \"..\", double quotes and "
                       "backslashes, because the systemd unit names it",
                       name);
    /* The unit's ProtectHome= and PrivateTmp= hide these directories. */
    if (fnmatch("/@(home|root|run/user|tmp|var/tmp)?(/*)", path,
                FNM_EXTMATCH) == 0)
        return err_set(msg, ERR_INVALID,
                       "%s: the service cannot see %s, because its sandbox "
                       "hides home and temporary directories; choose a path "
                       "elsewhere, such as in /etc/chorad, /srv or /mnt",
                       name, path);
    return 0;
}

int paths_check(const struct site *site, const char *name, const char *path,
                struct errmsg *msg)
{
    char *resolved = realpath(path, NULL);
    int err = paths_check_text(site, name, path, msg);

    if (err == 0 && resolved != NULL)
        err = paths_check_text(site, name, resolved, msg);
    free(resolved);
    return err;
}

/* Returns whether the directory belongs to root, is not world-writable, and is
 * empty except for lost+found. */
static bool is_unused_by_root(int fd)
{
    struct dir_list list = {0};
    struct stat status;
    bool is_unused = fstat(fd, &status) == 0 && status.st_uid == 0 &&
                     (status.st_mode & S_IWOTH) == 0 &&
                     dir_list_read_fd(&list, fd, "", NULL) == 0;

    for (size_t i = 0; i < list.count; i++)
        is_unused &= strcmp(list.entries[i].name, "lost+found") == 0;
    dir_list_close(&list);
    return is_unused;
}

/* A share that squashes root gives root's new directory to the anonymous user, and refuses
 * to change that. Such a directory is removed, so that the service's user can create it. */
static bool make_as_root(int parent, const char *name)
{
    struct stat status;

    if (mkdirat(parent, name, 0755) != 0)
        return false;
    if (fstatat(parent, name, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
        status.st_uid == geteuid())
        return true;
    (void)unlinkat(parent, name, AT_REMOVEDIR);
    return false;
}

static void make_as_service(const struct passwd *user, const char *path)
{
    (void)setfsgid(user->pw_gid);
    (void)setfsuid(user->pw_uid);
    (void)file_make_dirs(path, NULL);
    (void)setfsuid(geteuid());
    (void)setfsgid(getegid());
}

/* Opens or creates `name` in `parent`, which it closes. Follows a link only if no user
 * but root can have placed it. Returns -1 after an error. */
static int enter_directory(int parent, const char *name, bool takes_mount,
                           bool *may_take)
{
    struct stat above = {0};
    struct statx status;
    bool is_trusted = fstat(parent, &above) == 0 && above.st_uid == 0 &&
                      (above.st_mode & (S_IWGRP | S_IWOTH)) == 0;
    bool is_new = make_as_root(parent, name);
    int fd = openat(parent, name,
                    O_DIRECTORY | O_CLOEXEC | (is_trusted ? 0 : O_NOFOLLOW));

    /* STATX_ATTR_MOUNT_ROOT also finds bind mounts, but needs Linux 5.8. The
     * comparison of the devices is the fallback. */
    *may_take =
        is_new ||
        (takes_mount &&
         statx(parent, name, AT_SYMLINK_NOFOLLOW, 0, &status) == 0 &&
         ((status.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0 ||
          makedev(status.stx_dev_major, status.stx_dev_minor) != above.st_dev));
    (void)close(parent);
    return fd;
}

void paths_create(const struct site *site, const char *path, bool takes_mount)
{
    const struct passwd *user = site_service_user(site);
    char *copy = mem_strdup(path);
    char *rest = copy;
    int fd = user != NULL ? open("/", O_DIRECTORY | O_CLOEXEC) : -1;
    mode_t mask = umask(022);
    bool may_take = false;

    if (user == NULL && site_make_dirs(dirname(copy), NULL) == 0)
        (void)file_make_dirs(path, NULL);
    for (const char *name; fd >= 0 && (name = strsep(&rest, "/")) != NULL;)
        if (name[0] != '\0')
            fd = enter_directory(fd, name, takes_mount, &may_take);
    if (fd >= 0 && may_take && is_unused_by_root(fd) &&
        fchown(fd, user->pw_uid, user->pw_gid) == 0)
        (void)fchmod(fd, 0700);
    if (fd >= 0)
        (void)close(fd);
    else if (user != NULL)
        make_as_service(user, path);
    (void)umask(mask);
    free(copy);
}

static void put_unit_path(struct buf *out, const char *start, const char *path)
{
    buf_printf(out, "%s", start);
    for (; *path != '\0'; path++)
        buf_append(out, *path == '%' ? "%%" : path, *path == '%' ? 2 : 1);
    buf_printf(out, "\"\n");
}

static bool has_privileged_port(const struct url_list *urls)
{
    for (size_t i = 0; i < urls->n; i++)
        if (urls->items[i].port > 0 && urls->items[i].port < 1024)
            return true;
    return false;
}

void paths_format_drop_in(const struct config *config, struct buf *out)
{
    const char *backup = paths_backup_dir(config);
    struct env_list dirs = {0};

    /* The drop-in avoids naming the backup directory: systemd would wait for a
     * share that hangs, and fail with one that is stale. ProtectSystem=strict
     * has the same problem, because it remounts every mount read-only. With
     * "full", the share is writable, even if it is mounted later. */
    if (backup != NULL)
        buf_printf(out, "[Service]\nProtectSystem=full\n");
    /* ProtectSystem=full still makes /etc and /usr read-only. */
    if (backup != NULL && fnmatch("/@(etc|usr)/*", backup, FNM_EXTMATCH) == 0)
        put_unit_path(out, "ReadWritePaths=\"-", backup);
    paths_list(config, &dirs);
    for (size_t i = 0; i < dirs.count; i++) {
        put_unit_path(out, "[Unit]\nRequiresMountsFor=\"", dirs.items[i].name);
        put_unit_path(out, "[Service]\nReadWritePaths=\"-", dirs.items[i].name);
    }
    if (has_privileged_port(&config->listen_console_urls) ||
        has_privileged_port(&config->listen_metrics_urls))
        buf_printf(out, "[Service]\n"
                        "CapabilityBoundingSet=CAP_NET_BIND_SERVICE\n"
                        "AmbientCapabilities=CAP_NET_BIND_SERVICE\n");
    env_list_close(&dirs);
}

int paths_save_drop_in(const struct new_host *new, struct errmsg *msg)
{
    struct buf text = {0};
    int err;

    /* A drop-in from an earlier setup of this host is overwritten, even if this
     * setup needs none. */
    if (new->drop_in.len == 0 && !file_exists(PATHS_DROP_IN))
        return 0;
    buf_printf(&text,
               "# Written by \"chorad cluster init\", \"join\" or \"set\".\n");
    buf_append(&text, new->drop_in.data, new->drop_in.len);
    (void)puts("The service's settings for systemd are in " PATHS_DROP_IN ".");
    err = site_make_dirs(PATHS_DROP_IN_DIR, msg);
    if (err == 0)
        err = file_write_atomic(PATHS_DROP_IN, text.data, text.len, 0644, msg);
    buf_close(&text);
    return err < 0 ? err : service_reload_units(new->deadline_ns, msg);
}
