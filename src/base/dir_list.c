/* Reads all entries of a directory into a sorted list, and reports a read error. */
#include "chorad/base/dir_list.h"

#include "chorad/base/mem.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static enum dir_entry_type type_of_dirent(const struct dirent *entry)
{
    switch (entry->d_type) {
    case DT_REG:
        return DIR_ENTRY_FILE;
    case DT_DIR:
        return DIR_ENTRY_DIRECTORY;
    case DT_UNKNOWN:
    case DT_LNK:
        return DIR_ENTRY_UNKNOWN;
    default:
        return DIR_ENTRY_SPECIAL;
    }
}

static int compare_entry_names(const void *a, const void *b)
{
    return strcmp(((const struct dir_entry *)a)->name,
                  ((const struct dir_entry *)b)->name);
}

/* Returns 0 at the end of the directory, or else the errno of readdir. */
static int append_dir_entries(struct dir_list *list, DIR *dir)
{
    size_t cap = 0;

    for (;;) {
        const struct dirent *entry;

        errno = 0;
        entry = readdir(dir);
        if (entry == NULL)
            return errno;
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        list->entries = mem_grow(list->entries, &cap, list->count + 1,
                                 sizeof(*list->entries));
        list->entries[list->count++] = (struct dir_entry){
            mem_strdup(entry->d_name), type_of_dirent(entry)};
    }
}

static int fail_dir_list(struct dir_list *list, int errnum, const char *path,
                         struct errmsg *msg)
{
    *list = (struct dir_list){.errnum = errnum};
    return err_errno(msg, errnum, "list %s", path);
}

/* Closes `dir`. */
static int read_dir_stream(struct dir_list *list, DIR *dir, const char *path,
                           struct errmsg *msg)
{
    struct errmsg cause;
    int errnum;
    int err;

    *list = (struct dir_list){0};
    errnum = append_dir_entries(list, dir);
    (void)closedir(dir);
    if (errnum == 0) {
        if (list->count > 1)
            qsort(list->entries, list->count, sizeof(*list->entries),
                  compare_entry_names);
        return 0;
    }
    dir_list_close(list);
    err = fail_dir_list(list, errnum, path, &cause);
    return err_set(
        msg, err,
        "%s; check the file system and the kernel log, then try again",
        cause.text);
}

int dir_list_read(struct dir_list *list, const char *path, struct errmsg *msg)
{
    DIR *dir = opendir(path);

    return dir != NULL ? read_dir_stream(list, dir, path, msg)
                       : fail_dir_list(list, errno, path, msg);
}

int dir_list_read_if_exists(struct dir_list *list, const char *path,
                            struct errmsg *msg)
{
    DIR *dir = opendir(path);

    if (dir != NULL)
        return read_dir_stream(list, dir, path, msg);
    *list = (struct dir_list){0};
    return errno == ENOENT ? 0 : fail_dir_list(list, errno, path, msg);
}

int dir_list_read_fd(struct dir_list *list, int fd, const char *path,
                     struct errmsg *msg)
{
    int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    DIR *dir = copy >= 0 ? fdopendir(copy) : NULL;

    if (dir == NULL) {
        int errnum = errno;

        if (copy >= 0)
            (void)close(copy);
        return fail_dir_list(list, errnum, path, msg);
    }
    /* The copy shares its position with `fd`, which an earlier listing has moved. */
    rewinddir(dir);
    return read_dir_stream(list, dir, path, msg);
}

void dir_list_close(struct dir_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        free(list->entries[i].name);
    free(list->entries);
    *list = (struct dir_list){0};
}
