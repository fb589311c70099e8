/* Hands an application's folder from a container to its host. Two variables describe the host:
 *
 *   CHORAD_APP_DIR        a directory of the host that is mounted in the container
 *   CHORAD_APP_ENDPOINTS  the addresses at which the host reaches the members */
#include "internal.h"

#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define APP_DIR_VARIABLE "CHORAD_APP_DIR"

static const char *nonempty_variable(const char *name)
{
    const char *value = getenv(name);

    return value != NULL && value[0] != '\0' ? value : NULL;
}

/* Returns the resolved path without the resolved `dir` and a slash, or NULL if it is not below
 * that directory. */
static const char *path_below(struct app_session *s, const char *dir,
                              const char *path)
{
    char *top = dir != NULL ? realpath(dir, NULL) : NULL;
    char *full = realpath(path, NULL);
    size_t len = top != NULL ? strlen(top) : 0;
    const char *rest = NULL;

    if (top != NULL && full != NULL && strncmp(full, top, len) == 0 &&
        full[len] == '/')
        rest = arena_strdup(&s->arena, full + len + 1);
    free(top);
    free(full);
    return rest;
}

/* The working directory is the host's too, so a relative path is right on both sides. */
int app_host_default_folder(struct app_session *s, const char **out)
{
    const char *dir = nonempty_variable(APP_DIR_VARIABLE);
    const char *relative;

    *out = s->name;
    if (dir == NULL)
        return 0;
    if (!file_exists(dir))
        return err_set(&s->msg, ERR_NOTFOUND,
                       APP_DIR_VARIABLE " is %s, which does not exist; mount a "
                                        "directory of the host there, or pass "
                                        "--out",
                       dir);
    relative = path_below(s, ".", dir);
    *out = arena_take_string(
        &s->arena,
        mem_printf("%s/%s", relative != NULL ? relative : dir, s->name));
    return 0;
}

static bool is_link_of_host(struct app_session *s, const char *dir,
                            const char *path)
{
    const char *parent = dirname(arena_strdup(&s->arena, path));
    struct stat st;

    return lstat(path, &st) == 0 && S_ISLNK(st.st_mode) &&
           (file_is_same(parent, dir) || path_below(s, dir, parent) != NULL);
}

/* The host's users make such a link, but it leads to the container's files, as root. */
int app_host_refuse_links(struct app_session *s, const char *path)
{
    const char *dir = nonempty_variable(APP_DIR_VARIABLE);

    for (size_t len = 1; dir != NULL && len <= strlen(path); len++) {
        const char *part;

        if (path[len] != '/' && path[len] != '\0')
            continue;
        part = arena_take_string(&s->arena, mem_printf("%.*s", (int)len, path));
        if (is_link_of_host(s, dir, part))
            return err_set(
                &s->msg, ERR_INVALID,
                "%s is a symbolic link, which could lead out "
                "of " APP_DIR_VARIABLE
                ", so nothing was changed; remove the link, or pass another "
                "folder as --out",
                part);
    }
    return 0;
}

const char *app_host_endpoints(const struct app_session *s)
{
    return flag_is_given(tool_target(s->connection_options))
               ? NULL
               : nonempty_variable("CHORAD_APP_ENDPOINTS");
}

/* Links are not followed, and a file with a second name is left alone. */
static bool give_entry(int dir_fd, const char *name, const struct stat *owner)
{
    struct stat st;

    return fstatat(dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) != 0 ||
           st.st_uid != 0 ||
           (strcmp(name, ".") != 0 &&
            (!S_ISREG(st.st_mode) || st.st_nlink != 1)) ||
           fchownat(dir_fd, name, owner->st_uid, owner->st_gid,
                    AT_SYMLINK_NOFOLLOW) == 0;
}

static int give_folder(const char *path, const struct stat *owner,
                       struct errmsg *msg)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct dir_list list;
    int err;

    if (fd < 0)
        return err_errno(msg, errno, "%s", path);
    err = dir_list_read_fd(&list, fd, path, msg);
    for (size_t i = 0; i < list.count && err == 0; i++)
        if (!give_entry(fd, list.entries[i].name, owner))
            err = err_errno(msg, errno, "%s/%s", path, list.entries[i].name);
    if (err == 0 && !give_entry(fd, ".", owner))
        err = err_errno(msg, errno, "%s", path);
    dir_list_close(&list);
    (void)close(fd);
    return err;
}

/* Docker creates a missing directory of the host for root. Its parent then has the user. */
static bool find_host_user(struct app_session *s, const char *dir,
                           struct stat *owner)
{
    return (stat(dir, owner) == 0 && owner->st_uid != 0) ||
           (stat(arena_take_string(&s->arena, mem_printf("%s/..", dir)),
                 owner) == 0 &&
            owner->st_uid != 0);
}

void app_host_give_folder(struct app_session *s,
                          const struct app_folder *folder)
{
    const char *dir = nonempty_variable(APP_DIR_VARIABLE);
    const char *below = path_below(s, dir, folder->dir);
    struct errmsg msg = {""};
    struct stat owner;
    char *rest;
    int err;

    if (below == NULL || geteuid() != 0 || !find_host_user(s, dir, &owner))
        return;
    rest = arena_strdup(&s->arena, below);
    err = give_folder(folder->dir, &owner, &msg);
    /* These are the parents that --out may have created. */
    while (err == 0 && strchr(rest, '/') != NULL) {
        const char *path;
        struct stat st;

        rest = dirname(rest);
        path = arena_take_string(&s->arena, mem_printf("%s/%s", dir, rest));
        if (lstat(path, &st) == 0 && st.st_uid == 0 &&
            lchown(path, owner.st_uid, owner.st_gid) != 0)
            err = err_errno(&msg, errno, "%s", path);
    }
    if (err < 0)
        app_warn(s,
                 "cannot give the folder to the host's user: %s. Change its "
                 "owner on the host.",
                 msg.text);
}
