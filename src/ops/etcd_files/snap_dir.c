/* Handles etcd's operating procedures that expect the database in member/snap.
 *
 * A README there names the commands to use instead. One procedure discards a
 * member's data by moving the directory away. That discards nothing in chorad,
 * so the operator must be told. A missing directory does not prove such an
 * attempt: a restore creates none, and some tools do not copy empty
 * directories. A marker in the store's directory therefore records that
 * member/snap has held the README. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#define SNAP_MARKER DATA_STORE "/has-snap"

static const char snap_readme[] =
    "chorad keeps its database in ../kv/data.mdb. No file here is a backup.\n"
    "Do not remove this directory. DIR is the data directory.\n"
    "\n"
    "Back up:                   etcdctl snapshot save FILE\n"
    "Restore a stopped member:  chorad snapshot restore --skip-hash-check DIR "
    "--data-dir NEW_DIR\n"
    "Defragment offline:        chorad defrag --data-dir DIR\n"
    "Hash offline:              chorad hashkv DIR\n"
    "Verify offline:            chorad check --data-dir DIR\n";

int snap_dir_find(const char *data_dir, bool *is_removed, struct errmsg *msg)
{
    struct data_path dir = data_path(data_dir, DATA_SNAP);
    bool exists = true;
    int err = 0;

    if (file_exists(data_path(data_dir, SNAP_MARKER).text))
        err = file_check_exists(dir.text, &exists, msg);
    *is_removed = !exists;
    /* A removed directory is not created here, so that the next startup
     * is refused too. */
    if (err < 0 || !exists)
        return err;
    err = file_make_dirs(dir.text, msg);
    return err < 0
               ? err_wrap(msg, err, "--data-dir must be a writable directory")
               : 0;
}

int snap_dir_report_removed(const char *dir, bool has_other_voter,
                            struct errmsg *msg)
{
    if (has_other_voter)
        return err_set(
            msg, ERR_NOTFOUND,
            "%s has been removed, which discards no data, because chorad's "
            "database is in " DATA_STORE
            ". To discard it, remove this member with `etcdctl member remove`, "
            "empty its data and WAL directories and add it again. To start "
            "with the data as it is, create the directory again",
            dir);
    log_warn("member/snap has been removed, which discards no data, because "
             "chorad's database is in " DATA_STORE,
             LOG_STR("path", dir));
    return 0;
}

static int write_if_missing(const char *path, const char *text,
                            struct errmsg *msg)
{
    return file_exists(path)
               ? 0
               : file_write_atomic(path, text, strlen(text), 0600, msg);
}

void snap_dir_mark(const char *data_dir)
{
    struct errmsg msg = {""};
    int err = file_make_dirs(data_path(data_dir, DATA_SNAP).text, &msg);

    if (err == 0)
        err = write_if_missing(data_path(data_dir, DATA_SNAP_README).text,
                               snap_readme, &msg);
    if (err == 0)
        err = write_if_missing(data_path(data_dir, SNAP_MARKER).text, "", &msg);
    if (err < 0)
        log_warn("failed to write " DATA_SNAP_README,
                 LOG_STR("error", msg.text));
}

int snap_dir_explain_missing(const char *path, int err, struct errmsg *msg)
{
    char *member;

    if (err != ERR_NOTFOUND || fnmatch("*snap/db", path, 0) != 0)
        return err;
    member = mem_printf("%.*s", (int)(strlen(path) - strlen("snap/db")), path);
    if (file_exists(
            data_path(member[0] != '\0' ? member : ".", DATA_NAME_STORE).text))
        (void)err_set(msg, err,
                      "%s does not exist, because chorad's database is "
                      "%skv/data.mdb. Use a snapshot from `etcdctl snapshot "
                      "save`, or pass the data directory to `chorad hashkv` or "
                      "`chorad snapshot restore --skip-hash-check`",
                      path, member);
    free(member);
    return err;
}
