/* Finds the data that a restore has moved aside, and names it in messages. */
#include "internal.h"

#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"
#include "chorad/base/mem.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct old_search {
    const char *data_dir;
    struct buf paths;
    struct errmsg *msg;
};

int data_old_for_each(const char *data_dir,
                      int (*visit)(void *arg, const char *name), void *arg,
                      struct errmsg *msg)
{
    struct dir_list list;
    struct errmsg cause;
    int err = dir_list_read_if_exists(&list, data_dir, &cause);

    /* The code that opens the data reports a wrong path or owner, with better advice. */
    if (list.errnum == ENOTDIR || list.errnum == EACCES)
        return 0;
    if (err < 0)
        return err_set(msg, err, "cannot check for an interrupted restore: %s",
                       cause.text);
    for (size_t i = 0; i < list.count && err == 0; i++) {
        const char *name = list.entries[i].name;

        if (strncmp(name, DATA_OLD_PREFIX, strlen(DATA_OLD_PREFIX)) == 0)
            err = visit(arg, name);
    }
    dir_list_close(&list);
    return err;
}

static int add_old_path(void *arg, const char *name)
{
    struct old_search *search = arg;
    struct data_path dir = data_path(search->data_dir, name);

    if (file_exists(data_path(dir.text, DATA_MEMBER).text))
        buf_printf(&search->paths, "%s%s", search->paths.len > 0 ? ", " : "",
                   dir.text);
    return 0;
}

char *data_old_list(const char *data_dir)
{
    struct old_search search = {.data_dir = data_dir};
    char *list = NULL;

    (void)data_old_for_each(data_dir, add_old_path, &search, NULL);
    if (search.paths.len > 0)
        list = mem_printf("%.*s", (int)search.paths.len,
                          (const char *)search.paths.data);
    buf_close(&search.paths);
    return list;
}

int data_old_mention(const char *data_dir, int err, struct errmsg *msg)
{
    char *list = msg != NULL ? data_old_list(data_dir) : NULL;

    if (list != NULL)
        (void)err_set(msg, err, "%s. The data from before a restore is in %s",
                      msg->text, list);
    free(list);
    return err;
}

/* The store leaves before the WAL, so a data directory with a store has either lost nothing yet,
 * or has new data from a release that ignores the mark. The identity file tells a store from the
 * empty one that such a release leaves when its startup fails. */
static bool is_mark_obsolete(const char *dir)
{
    struct data_path data_dir = data_path(dir, "..");

    return file_exists(data_path(data_dir.text, DATA_STORE_FILE).text) &&
           file_exists(
               data_path(data_dir.text, DATA_STORE "/" DATA_NAME_IDENTITY)
                   .text);
}

static int drop_obsolete_mark(void *arg, const char *name)
{
    const struct old_search *search = arg;
    struct data_path dir = data_path(search->data_dir, name);
    struct data_path mark = data_path(dir.text, DATA_NAME_INCOMPLETE);
    int err;

    if (!file_exists(mark.text) || !is_mark_obsolete(dir.text))
        return 0;
    err = file_remove_durably(mark.text, search->msg);
    (void)rmdir(dir.text);
    return err;
}

int data_old_drop_obsolete_marks(const char *data_dir, struct errmsg *msg)
{
    struct old_search search = {.data_dir = data_dir, .msg = msg};

    return data_old_for_each(data_dir, drop_obsolete_mark, &search, msg);
}

static int check_old_complete(const char *dir, struct errmsg *msg)
{
    static const struct {
        const char *mover;
        const char *remedy;
    } texts[] = {
        [DATA_MOVER_CLUSTER_RESTORE] =
            {"\"chorad cluster restore\"",
             "stop the member and run it again without --dry-run"},
        [DATA_MOVER_RESTORE] = {"a restore",
                                "stop all members and run it again"},
        [DATA_MOVER_SERVER] = {"the member", "start the member"},
    };
    enum data_mover mover = data_old_read_mover(dir);

    if (!file_exists(data_path(dir, DATA_NAME_INCOMPLETE).text) ||
        is_mark_obsolete(dir))
        return 0;
    return err_set(msg, ERR_BUSY,
                   "%s was interrupted while it moved the old data to %s: %s, "
                   "which finishes that move first. If you have moved the "
                   "files back yourself, delete the file " DATA_NAME_INCOMPLETE
                   " there",
                   texts[mover].mover, dir, texts[mover].remedy);
}

static int check_old_name(void *arg, const char *name)
{
    const struct old_search *search = arg;

    return check_old_complete(data_path(search->data_dir, name).text,
                              search->msg);
}

int data_old_check_complete(const char *data_dir, struct errmsg *msg)
{
    struct old_search search = {.data_dir = data_dir, .msg = msg};
    int err = check_old_complete(data_dir, msg);

    return err < 0 ? err
                   : data_old_for_each(data_dir, check_old_name, &search, msg);
}
