/* Moves and removes the entries of a directory that cannot be renamed itself. */
#include "internal.h"

#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"
#include "chorad/base/mem.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define COPY_CHUNK_BYTES ((size_t)1 << 20)

/* ---- one file ---- */

static int copy_contents(int from, int to, struct errmsg *msg)
{
    uint8_t *chunk = mem_alloc(COPY_CHUNK_BYTES);
    ssize_t len = 0;
    int err = 0;

    while (err == 0 && (len = read(from, chunk, COPY_CHUNK_BYTES)) > 0)
        err = file_write_all(to, chunk, (size_t)len, msg);
    if (len < 0)
        err = err_errno(msg, errno, "read");
    if (err == 0 && fsync(to) != 0)
        err = err_errno(msg, errno, "fsync");
    free(chunk);
    return err;
}

static int copy_to_other_disk(const char *from, const char *to,
                              struct errmsg *msg)
{
    char *tmp = mem_printf("%s.tmp", to);
    int in = open(from, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    int out =
        in < 0
            ? -1
            : open(tmp, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC,
                   0600);
    int err =
        out < 0 ? err_errno(msg, errno, "open") : copy_contents(in, out, msg);

    if (in >= 0)
        (void)close(in);
    if (out >= 0)
        (void)close(out);
    if (err == 0)
        err = file_rename_durably(tmp, to, msg);
    if (err < 0)
        (void)unlink(tmp);
    free(tmp);
    return err < 0 ? err_wrap(msg, err, "copy %s to %s", from, to) : 0;
}

static int sync_dir_of(const char *path, struct errmsg *msg)
{
    char *copy = mem_strdup(path);
    int err = file_sync_dir(dirname(copy), msg);

    free(copy);
    return err;
}

int data_move_file(const char *from, const char *to, struct errmsg *msg)
{
    int err;

    if (rename(from, to) == 0)
        return sync_dir_of(to, msg);
    if (errno != EXDEV)
        return err_errno(msg, errno, "rename %s to %s", from, to);
    err = copy_to_other_disk(from, to, msg);
    return err < 0 ? err : file_remove_tree(from, msg);
}

/* ---- the entries that match a pattern ---- */

/* Appends each name with its terminating NUL. */
static int list_matches(const char *dir, const char *pattern, struct buf *names,
                        struct errmsg *msg)
{
    struct dir_list list;
    int err = dir_list_read_if_exists(&list, dir, msg);

    for (size_t i = 0; i < list.count; i++) {
        const char *name = list.entries[i].name;

        if (name[0] != '.' && fnmatch(pattern, name, FNM_EXTMATCH) == 0)
            buf_append(names, name, strlen(name) + 1);
    }
    dir_list_close(&list);
    return err;
}

/* After an error it returns true, so that the next step reports it. */
bool data_has_entries(const char *dir, const char *pattern)
{
    struct buf names = {0};
    bool has_any =
        list_matches(dir, pattern, &names, NULL) < 0 || names.len > 0;

    buf_close(&names);
    return has_any;
}

/* Removes the entries if `to` is NULL. */
static int drain_entries(const char *from, const char *to, const char *pattern,
                         struct errmsg *msg)
{
    struct buf names = {0};
    int err = list_matches(from, pattern, &names, msg);

    if (err == 0 && names.len > 0 && to != NULL)
        err = file_make_dirs(to, msg);
    for (size_t at = 0; at < names.len && err == 0;) {
        const char *name = (const char *)names.data + at;
        struct data_path path = data_path(from, name);

        err = to != NULL
                  ? data_move_file(path.text, data_path(to, name).text, msg)
                  : file_remove_tree(path.text, msg);
        at += strlen(name) + 1;
    }
    if (err == 0 && names.len > 0)
        err = file_sync_dir(from, msg);
    buf_close(&names);
    return err;
}

int data_move_entries(const char *from, const char *to, const char *pattern,
                      struct errmsg *msg)
{
    return drain_entries(from, to, pattern, msg);
}

int data_remove_entries(const char *dir, const char *pattern,
                        struct errmsg *msg)
{
    return drain_entries(dir, NULL, pattern, msg);
}
