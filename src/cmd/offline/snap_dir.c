/* Compares the databases in member/snap with the member's store, and explains a
 * missing member/snap/db. */
#include "cmd/offline.h"

#include "chorad/base/file.h"
#include "chorad/data_dir.h"
#include "chorad/import.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Returns the last entry that the bbolt file has applied, or 0 if it cannot be read. */
static uint64_t image_index(const char *path)
{
    struct snapshot_file file = {open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC),
                                 path};
    struct snapshot_info info;
    int err;

    if (file.fd < 0)
        return 0;
    err = snapshot_info_read(&file, &info, NULL);
    (void)close(file.fd);
    return err == 0 ? info.index : 0;
}

static int check_image_indexes(const char *snap_dir, uint64_t index,
                               struct errmsg *msg)
{
    DIR *dir = opendir(snap_dir);
    const struct dirent *entry;
    uint64_t newest = index;

    if (dir == NULL)
        return 0;
    while ((entry = readdir(dir)) != NULL) {
        struct data_path path = data_path(snap_dir, entry->d_name);
        bool is_etcd = strcmp(entry->d_name, "db") == 0;
        uint64_t at = is_etcd || fnmatch("*.snap.db", entry->d_name, 0) == 0
                          ? image_index(path.text)
                          : 0;

        if (at <= newest)
            continue;
        newest = at;
        (void)err_set(msg, ERR_INVALID,
                      "chorad's database ends at entry %" PRIu64
                      ", but %s reaches entry %" PRIu64
                      ". Start the member to %s, or run `chorad snapshot "
                      "restore --skip-hash-check %s`",
                      index, is_etcd ? "etcd's" : "a snapshot from the leader",
                      at, is_etcd ? "catch up" : "finish the installation",
                      path.text);
    }
    (void)closedir(dir);
    return newest > index ? ERR_INVALID : 0;
}

int snap_dir_check_imported(const char *snap_dir, const char *wal_dir,
                            struct errmsg *msg)
{
    if (!import_is_superseded(data_path(snap_dir, "../..").text, wal_dir))
        return 0;
    return err_set(msg, ERR_INVALID,
                   "etcd has run in this directory since the import, so "
                   "chorad's database is out of date and %s/db has the current "
                   "data. Start chorad to import it again",
                   snap_dir);
}

int snap_dir_check_older(const char *snap_dir, const char *wal_dir,
                         uint64_t index, struct errmsg *msg)
{
    int err;

    if (snap_dir == NULL)
        return 0;
    err = check_image_indexes(snap_dir, index, msg);
    return err < 0 ? err : snap_dir_check_imported(snap_dir, wal_dir, msg);
}

bool snap_dir_warn_if_newer(const char *snap_dir, const char *wal_dir,
                            uint64_t index)
{
    struct errmsg msg = {""};

    if (snap_dir_check_older(snap_dir, wal_dir, index, &msg) == 0)
        return false;
    (void)fprintf(stderr, "Warning: %s\n", msg.text);
    return true;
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
