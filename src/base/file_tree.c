/* Removes a directory tree without following links or entering other file systems. */
#include "chorad/base/file.h"

#include "chorad/base/dir_list.h"
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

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
    struct dir_list list = {0};
    struct stat st;
    int err = 0;

    if (lstat(path, &st) != 0)
        return removal_result(-1, path, msg);
    if (!S_ISDIR(st.st_mode))
        return removal_result(unlink(path), path, msg);
    if (parent == NULL || st.st_dev == parent->st_dev)
        err = dir_list_read_if_exists(&list, path, msg);
    /* An empty directory can be removed even if it cannot be listed. */
    if (err < 0)
        return rmdir(path) == 0 ? 0 : err;
    for (size_t i = 0; i < list.count && err == 0; i++) {
        char *child = mem_printf("%s/%s", path, list.entries[i].name);

        err = remove_entry(child, &st, msg);
        free(child);
    }
    dir_list_close(&list);
    return err < 0 ? err : removal_result(rmdir(path), path, msg);
}

int file_remove_tree(const char *path, struct errmsg *msg)
{
    return remove_entry(path, NULL, msg);
}
