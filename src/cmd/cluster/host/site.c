/* Locates, creates and locks the directories of the member on this host. */
#include "cmd/cluster/host.h"

#include "chorad/base/check.h"
#include "chorad/base/defaults.h"
#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"
#include "chorad/base/file_lock.h"
#include "chorad/base/quote.h"
#include "chorad/config.h"
#include "chorad/data_dir.h"
#include "cmd/connection.h"
#include "server/next_start.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define SERVICE_USER "chorad"

const struct flag site_flag[] = {
    {"dir", FLAG_IN(site_options, dir), "DIR", NULL,
     "Keep the member's settings, certificates and data in this directory, "
     "and\n"
     "do not use systemd. By default, they are in " DEFAULT_SETTINGS_FILE ",\n"
     "/etc/chorad and /var/lib/chorad."},
    FLAGS_END,
};

static void use_system_paths(struct site *site)
{
    site->root = mem_strdup("/etc/chorad");
    site->settings = mem_strdup(DEFAULT_SETTINGS_FILE);
    site->data_dir = mem_strdup("/var/lib/chorad");
    /* /run/systemd/system exists if systemd is running; see sd_booted(3). The
     * service user exists if chorad's package is installed. */
    site->has_service =
        file_exists("/run/systemd/system") && getpwnam(SERVICE_USER) != NULL;
}

static int use_own_paths(struct site *site, const char *dir, struct errmsg *msg)
{
    char *cwd = dir[0] == '/' ? NULL : getcwd(NULL, 0);

    site->root = cwd != NULL ? mem_printf("%s/%s", cwd, dir) : mem_strdup(dir);
    site->settings = mem_printf("%s/chorad.env", site->root);
    site->data_dir = mem_printf("%s/data", site->root);
    free(cwd);
    /* The shell, systemd and Docker have no common way to quote these
     * characters. */
    if (dir[0] == '\0' || site->root[0] != '/' ||
        strpbrk(site->root, "'\\") != NULL ||
        !quote_is_printable(bytes_of_string(site->root)))
        return err_set(msg, ERR_INVALID,
                       "--dir must be a path without apostrophes, backslashes "
                       "and control characters");
    return 0;
}

int site_read_settings(const struct site *site, struct env_list *variables,
                       struct errmsg *msg)
{
    struct buf text = {0};
    int err = file_read(site->settings, ENV_FILE_BYTES_MAX, &text, msg);

    if (err == 0 && next_start_read(bytes_of(text.data, text.len),
                                    site->has_service, variables, msg) < 0)
        err = err_wrap(msg, ERR_INVALID, "%s", site->settings);
    buf_close(&text);
    return err;
}

/* Replaces *path with the flag's value, or else with the member's saved
 * setting, if that is an absolute path. */
static void find_site_path(const struct site *site,
                           const struct server_flags *flags, const char *flag,
                           char **path)
{
    char *variable = config_flag_variable(flag);
    struct env_list saved = {0};
    const char *dir = NULL;

    (void)site_read_settings(site, &saved, NULL);
    if (env_list_get(&saved, "ETCD_CLUSTER_DIR") != NULL)
        dir = env_list_get(&saved, variable);
    for (size_t i = 0; i < flags->count; i++)
        if (strcmp(flags->items[i].name, flag) == 0)
            dir = flags->items[i].value;
    if (dir != NULL && dir[0] == '/') {
        free(*path);
        *path = mem_strdup(dir);
    }
    env_list_close(&saved);
    free(variable);
}

int site_open(struct site *site, const struct site_options *options,
              struct errmsg *msg)
{
    int err = 0;

    *site = (struct site){.lock_fd = -1};
    if (options->dir == NULL)
        use_system_paths(site);
    else
        err = use_own_paths(site, options->dir, msg);
    site->dir = mem_printf("%s/cluster", site->root);
    site->etcdctl_env = mem_printf("%s/etcdctl.env", site->root);
    find_site_path(site, &options->server_flags, "data-dir", &site->data_dir);
    find_site_path(site, &options->server_flags, "wal-dir", &site->wal_dir);
    return err;
}

void site_close(struct site *site)
{
    site_leave();
    if (site->lock_fd >= 0)
        (void)close(site->lock_fd);
    free(site->root);
    free(site->dir);
    free(site->etcdctl_env);
    free(site->settings);
    free(site->data_dir);
    free(site->wal_dir);
}

int site_advise_reset(const struct site *site, struct errmsg *msg)
{
    struct errmsg cause = *msg;

    return err_set(
        msg, ERR_EXISTS,
        "%s. To set this host up again, first stop its member and "
        "remove it from its cluster, if there is one. Then move away "
        "%s, %s, %s and the data in %s%s%s",
        cause.text, site->dir, site->etcdctl_env, site->settings,
        site->data_dir, site->wal_dir != NULL ? " and " : "",
        site->wal_dir != NULL ? site->wal_dir : "");
}

static int check_path_unused(const struct site *site, const char *path,
                             struct errmsg *msg)
{
    bool exists;
    int err = file_check_exists(path, &exists, msg);

    if (err < 0 || !exists)
        return err;
    (void)err_set(msg, ERR_EXISTS, "%s already exists", path);
    return site_advise_reset(site, msg);
}

int site_check_unused(const struct site *site, struct errmsg *msg)
{
    int err = check_path_unused(
        site, data_path(site->data_dir, DATA_MEMBER).text, msg);

    if (err == 0 && site->wal_dir != NULL)
        err = check_path_unused(
            site, data_path(site->wal_dir, DATA_NAME_IDENTITY).text, msg);
    if (err == 0)
        err = check_path_unused(site, site->etcdctl_env, msg);
    return err < 0 ? err : settings_check_unused(site, msg);
}

/* Each new directory gets mode 0755, whatever the umask. */
int site_make_dirs(const char *path, struct errmsg *msg)
{
    char *parent;
    int err;

    if (file_exists(path) || strcmp(path, "/") == 0 || strcmp(path, ".") == 0)
        return file_make_dirs(path, msg);
    parent = mem_strdup(path);
    err = site_make_dirs(dirname(parent), msg);
    free(parent);
    if (err == 0)
        err = file_make_dirs(path, msg);
    if (err == 0 && chmod(path, 0755) != 0)
        err = err_errno(msg, errno, "chmod %s", path);
    return err;
}

bool site_dir_is_empty(const char *path)
{
    struct dir_list list;
    bool is_empty = dir_list_read(&list, path, NULL) == 0;

    for (size_t i = 0; i < list.count; i++)
        is_empty &= fnmatch("@(lost+found|*.tmp)", list.entries[i].name,
                            FNM_EXTMATCH) == 0;
    dir_list_close(&list);
    return is_empty;
}

const struct passwd *site_service_user(const struct site *site)
{
    return site->has_service ? getpwnam(SERVICE_USER) : NULL;
}

/* A failed join leaves its claim, the secret with which this host can repeat
 * the join. The claim changes owner with the directory, because the operator
 * may since have changed the service's user ID to match a shared backup
 * directory. */
static int give_to_service(const struct site *site, const struct passwd *user,
                           struct errmsg *msg)
{
    char *claim = mem_printf("%s/" MANAGED_PENDING, site->dir);
    struct stat status;
    int err = 0;

    if ((lstat(site->dir, &status) == 0 && status.st_uid != user->pw_uid &&
         lchown(claim, user->pw_uid, user->pw_gid) != 0 && errno != ENOENT) ||
        lchown(site->dir, user->pw_uid, user->pw_gid) != 0)
        err = err_errno(msg, errno, "chown %s", site->dir);
    free(claim);
    return err;
}

int site_create(const struct site *site, struct errmsg *msg)
{
    const struct passwd *user = site_service_user(site);
    char *settings = mem_strdup(site->settings);
    int err = site_make_dirs(site->root, msg);

    /* Not every distribution has /etc/default. */
    if (err == 0)
        err = site_make_dirs(dirname(settings), msg);
    free(settings);
    if (err == 0 && mkdir(site->dir, 0700) != 0 && errno != EEXIST)
        err = err_errno(msg, errno, "mkdir %s", site->dir);
    if (err == 0 && user != NULL)
        err = give_to_service(site, user, msg);
    if (err == 0)
        err = file_sync_dir(site->root, msg);
    if (err < 0 && err != ERR_EXISTS && geteuid() != 0)
        return err_wrap(msg, err, "run this as root, or choose a --dir");
    return err;
}

int site_lock(struct site *site, struct errmsg *msg)
{
    int err = file_lock(site->dir, O_DIRECTORY, &site->lock_fd, msg);

    if (err != ERR_BUSY)
        return err;
    return err_set(msg, err, "another command is setting up %s; wait for it",
                   site->dir);
}

int site_enter(const struct site *site, struct errmsg *msg)
{
    struct stat status;

    if (stat(site->dir, &status) != 0)
        return err_errno(msg, errno, "stat %s", site->dir);
    if (geteuid() == 0 &&
        (setegid(status.st_gid) != 0 || seteuid(status.st_uid) != 0))
        return err_errno(msg, errno, "cannot act as the owner of %s",
                         site->dir);
    return 0;
}

void site_leave(void)
{
    CHECK(seteuid(getuid()) == 0);
    CHECK(setegid(getgid()) == 0);
}

int site_open_member(struct site *site, const struct site_options *options,
                     struct errmsg *msg)
{
    struct managed_host host;
    int err = site_open(site, options, msg);

    if (err == 0)
        err = site_enter(site, msg);
    if (err == 0)
        err = managed_host_read(site->dir, &host, msg);
    if (err < 0)
        return err_wrap(msg, err,
                        "run this as root on a host that \"chorad cluster "
                        "init\" or \"join\" has set up, with the same --dir");
    return 0;
}

int site_connect(const struct site *site, enum site_target target,
                 struct admin **admin, struct errmsg *msg)
{
    struct managed_admin_config config = {
        .dir = site->dir, .timeout_ns = CLUSTER_CALL_TIMEOUT_NS};
    struct managed_host host;
    char *own_url;
    char *url;
    int err = managed_host_read(site->dir, &host, msg);

    if (err < 0)
        return err;
    own_url = managed_url(host.address, host.port);
    url = target == SITE_ANY_MEMBER ? tool_serving_host(site->dir, own_url)
                                    : mem_strdup(own_url);
    config.endpoints = url;
    err = managed_admin_open(&config, admin, msg);
    free(url);
    free(own_url);
    return err;
}
