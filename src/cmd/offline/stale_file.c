/* Refuses etcd's database in a directory that chorad has taken over, because it lacks the
 * writes since the import. */
#include "cmd/offline.h"

#include "chorad/base/file.h"
#include "chorad/data_dir.h"
#include "chorad/import.h"
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* Cuts the path of etcd's database, or of a received snapshot, down to its data
 * directory. Returns false for any other path. */
static bool cut_to_data_dir(char *path)
{
    static const char snap[] = "/" DATA_SNAP "/";
    const char *name = strrchr(path, '/') + 1;
    size_t dir_len = (size_t)(name - path);

    if (dir_len < strlen(snap) ||
        memcmp(name - strlen(snap), snap, strlen(snap)) != 0)
        return false;
    if (strcmp(name, "db") != 0 && strncmp(name, "db.", 3) != 0 &&
        !(strlen(name) > 16 && strcmp(name + 16, ".snap.db") == 0))
        return false;
    path[dir_len - strlen(snap)] = '\0';
    return true;
}

/* Compares the applied indexes, because the store is the older database if etcd
 * has run on the directory again. A store that cannot be opened, because it is
 * in use or damaged, counts as newer. */
static bool is_store_newer(const char *data_dir, const struct bbolt_file *image)
{
    struct data_path kv = data_path(data_dir, DATA_STORE);
    struct store_config config = {.dir = kv.text, .check_later = 1};
    struct snapshot_info info;
    struct store *store;
    struct stat st;
    uint64_t index;
    uint64_t term;

    if (stat(data_path(data_dir, DATA_STORE_FILE).text, &st) != 0 ||
        st.st_size == 0 || snapshot_info_read(&image->file, &info, NULL) < 0)
        return false;
    if (store_open(&config, &store, NULL) < 0)
        return true;
    store_consistent_index(store, &index, &term);
    store_close(store);
    return index > info.index;
}

/* After a rollback, the abandoned store can have the higher index. */
static bool is_current_etcd_database(const char *data_dir,
                                     const struct bbolt_file *image)
{
    return file_is_same(image->file.name,
                        data_path(data_dir, DATA_ETCD_DB).text) &&
           import_is_superseded(data_dir, NULL);
}

int bbolt_file_check_current(const struct bbolt_file *image, struct errmsg *msg)
{
    char *data_dir = realpath(image->file.name, NULL);
    int err = 0;

    if (data_dir != NULL && cut_to_data_dir(data_dir) &&
        is_store_newer(data_dir, image) &&
        !is_current_etcd_database(data_dir, image))
        err = err_set(
            msg, ERR_INVALID,
            "%s is out of date: chorad keeps the current data in " DATA_STORE
            ". Use a snapshot from `etcdctl "
            "snapshot save`, or pass the data directory to `chorad "
            "hashkv` or `chorad snapshot restore --skip-hash-check`. "
            "To use the old file anyway, copy it elsewhere",
            image->file.name);
    free(data_dir);
    return err;
}
