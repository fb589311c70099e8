/* Removes a directory tree without following links or entering other file systems. */
#include "chorad/base/file.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Appends each name with its terminating NUL. A directory that cannot be read lists
 * nothing: rmdir then removes it if it is empty, and fails otherwise. */
static void list_names(const char *path, struct buf *names)
{
    DIR *dir = opendir(path);
    const struct dirent *entry;

    if (dir == NULL)
        return;
    while ((entry = readdir(dir)) != NULL)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            buf_append(names, entry->d_name, strlen(entry->d_name) + 1);
    (void)closedir(dir);
}

static int removal_result(int result, const char *path, struct errmsg *msg)
{
    if (result == 0 || errno == ENOENT)
        return 0;
    return err_errno(msg, errno, "remove %s", path);
}

/* Only directories are compared with their parent's device. On an overlay file system,
 * a file reports the device of the layer that holds it, which is why nftw's FTW_MOUNT
 * cannot be used. PATH_MAX bounds the recursion. */
static int remove_entry(const char *path, const struct stat *parent,
                        struct errmsg *msg)
{
    struct buf names = {0};
    struct stat st;
    int err = 0;

    if (lstat(path, &st) != 0)
        return removal_result(-1, path, msg);
    if (!S_ISDIR(st.st_mode))
        return removal_result(unlink(path), path, msg);
    if (parent == NULL || st.st_dev == parent->st_dev)
        list_names(path, &names);
    for (size_t at = 0; at < names.len && err == 0;) {
        const char *name = (const char *)names.data + at;
        char *child = mem_printf("%s/%s", path, name);

        err = remove_entry(child, &st, msg);
        free(child);
        at += strlen(name) + 1;
    }
    buf_close(&names);
    return err < 0 ? err : removal_result(rmdir(path), path, msg);
}

int file_remove_tree(const char *path, struct errmsg *msg)
{
    return remove_entry(path, NULL, msg);
}
