/* Builds and recognizes the names of the files in member/snap. */
#include "internal.h"

#include "chorad/base/file.h"
#include <dirent.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RECEIVED ".snap.db"
#define INDEX_DIGITS 16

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

/* Parses a name of the form "<term %016x>-<index %016x>.snap". */
static bool parse_snap_name(const char *text, struct wal_position *name)
{
    char again[64];

    if (sscanf(text, "%16" SCNx64 "-%16" SCNx64 ".snap", &name->term,
               &name->index) != 2)
        return false;
    /* sscanf also accepts shorter numbers and any suffix, so compare with the
     * canonical name. */
    (void)snprintf(again, sizeof(again), "%016" PRIx64 "-%016" PRIx64 ".snap",
                   name->term, name->index);
    return strcmp(text, again) == 0;
}

/* The term is ignored, because snapshots are of committed entries, and each index has only one
 * of those. */
bool etcd_files_find_snap(const char *snap_dir, uint64_t before,
                          struct wal_position *best)
{
    DIR *d = opendir(snap_dir);
    const struct dirent *entry;
    bool found = false;

    while (d != NULL && (entry = readdir(d)) != NULL) {
        struct wal_position name;

        if (!parse_snap_name(entry->d_name, &name) || name.index >= before ||
            (found && name.index <= best->index))
            continue;
        *best = name;
        found = true;
    }
    if (d != NULL)
        (void)closedir(d);
    return found;
}

char *etcd_files_received_path(const char *data_dir, uint64_t index)
{
    return mem_printf("%s/" DATA_SNAP "/%016" PRIx64 RECEIVED, data_dir, index);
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
