/* Builds and recognizes the names of the files in member/snap. */
#include "internal.h"

#include "chorad/base/file.h"
#include <dirent.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define RECEIVED ".snap.db"
#define INDEX_DIGITS 16
#define STALE_NAMES_MAX 100

enum etcd_file_kind etcd_file_kind(const char *name)
{
    if (strlen(name) > INDEX_DIGITS &&
        strcmp(name + INDEX_DIGITS, RECEIVED) == 0)
        return ETCD_FILE_RECEIVED;
    if (strcmp(name, "db") == 0)
        return ETCD_FILE_OWN;
    if (fnmatch("db.*", name, 0) == 0)
        return ETCD_FILE_OWN_RENAMED;
    return fnmatch("*" RECEIVED, name, 0) == 0 ? ETCD_FILE_RECEIVED_RENAMED
                                               : ETCD_FILE_OTHER;
}

char *etcd_files_snap_path(const char *snap_dir, struct wal_position snapshot)
{
    return mem_printf("%s/%016" PRIx64 "-%016" PRIx64 ".snap", snap_dir,
                      snapshot.term, snapshot.index);
}

char *etcd_files_received_path(const char *data_dir, uint64_t index)
{
    return mem_printf("%s/" DATA_SNAP "/%016" PRIx64 RECEIVED, data_dir, index);
}

bool etcd_files_has_received_at(const char *data_dir, uint64_t index)
{
    char *path = etcd_files_received_path(data_dir, index);
    bool found = access(path, F_OK) == 0;

    free(path);
    return found;
}

/* Checking the name is enough, because etcd gives a received database this name
 * only when all of it is on disk. */
bool etcd_files_has_received(const char *data_dir)
{
    DIR *d = opendir(data_path(data_dir, DATA_SNAP).text);
    const struct dirent *entry;
    bool found = false;

    while (d != NULL && !found && (entry = readdir(d)) != NULL)
        found = etcd_file_kind(entry->d_name) == ETCD_FILE_RECEIVED;
    if (d != NULL)
        (void)closedir(d);
    return found;
}

struct data_path etcd_files_unused_path(const char *data_dir, const char *name)
{
    struct data_path path = data_path(data_dir, name);

    for (int i = 1; i < STALE_NAMES_MAX && file_exists(path.text); i++) {
        char *numbered = mem_printf("%s.%d", name, i);

        path = data_path(data_dir, numbered);
        free(numbered);
    }
    return path;
}
