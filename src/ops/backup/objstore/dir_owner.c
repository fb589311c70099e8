/* Lets a command that root runs use another user's directory: gives new files to that user, and
 * acts as that user on a share that treats root as an anonymous one. */
#include "dir.h"

#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

void objstore_dir_enter(const struct objstore *store)
{
    if (store->owner_uid == 0)
        return;
    (void)setfsgid(store->owner_gid);
    (void)setfsuid(store->owner_uid);
}

void objstore_dir_leave(const struct objstore *store)
{
    if (store->owner_uid == 0)
        return;
    (void)setfsuid(geteuid());
    (void)setfsgid(getegid());
}

/* Failures are ignored, because some file systems have no owners. */
static void give_to_owner(int fd, const struct stat *owner)
{
    struct stat status;

    if (fstat(fd, &status) == 0 && status.st_uid == 0)
        (void)!fchown(fd, owner->st_uid, owner->st_gid);
}

void objstore_dir_give(const struct objstore *store, const char *existing,
                       const char *dir, int file)
{
    struct stat owner;
    char *made;
    char *rest;
    int at;

    if (!store->gives_files || stat(existing, &owner) != 0 || owner.st_uid == 0)
        return;
    give_to_owner(file, &owner);
    if (strncmp(dir, existing, strlen(existing)) != 0)
        return;
    made = mem_strdup(dir + strlen(existing));
    at = open(existing, O_DIRECTORY | O_CLOEXEC);
    for (const char *name = strtok_r(made, "/", &rest); name != NULL && at >= 0;
         name = strtok_r(NULL, "/", &rest)) {
        int below = openat(at, name, O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

        (void)close(at);
        at = below;
        if (at >= 0)
            give_to_owner(at, &owner);
    }
    if (at >= 0)
        (void)close(at);
    free(made);
}

/* Returns whether the path is a directory that this user may not use. */
static bool is_closed_directory(const char *path, struct stat *status)
{
    return stat(path, status) == 0 && S_ISDIR(status->st_mode) &&
           access(path, R_OK | X_OK) != 0 && errno == EACCES;
}

/* The location itself may be open to everyone, unlike the folders that a member creates. If
 * it cannot be listed, the store's first listing reports that. */
static bool has_closed_folder(const char *path, struct stat *status)
{
    struct dir_list list;
    bool found = false;

    if (dir_list_read(&list, path, NULL) < 0)
        return false;
    for (size_t i = 0; i < list.count && !found; i++) {
        const char *name = list.entries[i].name;
        char *folder = mem_printf("%s/%s", path, name);

        found = name[0] != '.' && strcmp(name, "lost+found") != 0 &&
                is_closed_directory(folder, status);
        free(folder);
    }
    dir_list_close(&list);
    return found;
}

static void take_owner(struct objstore *store, const struct stat *closed)
{
    /* A parent that belongs to root may admit the service's user through its group. */
    const struct passwd *user = closed->st_uid == 0 ? getpwnam("chorad") : NULL;

    store->owner_uid = user != NULL ? user->pw_uid : closed->st_uid;
    store->owner_gid = user != NULL ? user->pw_gid : closed->st_gid;
}

void objstore_act_as_owner(struct objstore *store)
{
    struct stat status;
    char *visible;

    if (store->backend != &objstore_dir_backend || geteuid() != 0)
        return;
    store->gives_files = true;
    visible = file_nearest_existing(store->location);
    if (is_closed_directory(visible, &status) ||
        has_closed_folder(store->location, &status))
        take_owner(store, &status);
    free(visible);
}
