/* Builds and recognizes the names of the files in member/snap. */
#include "internal.h"

#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"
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
int etcd_files_find_snap(const char *snap_dir, uint64_t before,
                         struct wal_position *best, struct errmsg *msg)
{
    struct dir_list list;
    int err = dir_list_read_if_exists(&list, snap_dir, msg);

    *best = (struct wal_position){0};
    for (size_t i = 0; i < list.count; i++) {
        struct wal_position name;

        if (parse_snap_name(list.entries[i].name, &name) &&
            name.index < before && name.index > best->index)
            *best = name;
    }
    dir_list_close(&list);
    return err;
}

char *etcd_files_received_path(const char *data_dir, uint64_t index)
{
    return mem_printf("%s/" DATA_SNAP "/%016" PRIx64 RECEIVED, data_dir, index);
}

/* Checking the name is enough, because etcd gives a received database this name
 * only when all of it is on disk. */
int etcd_files_find_received(const char *data_dir, bool *found,
                             struct errmsg *msg)
{
    struct dir_list list;
    int err = dir_list_read_if_exists(&list,
                                      data_path(data_dir, DATA_SNAP).text, msg);

    *found = false;
    for (size_t i = 0; i < list.count; i++)
        *found |= etcd_file_kind(list.entries[i].name) == ETCD_FILE_RECEIVED;
    dir_list_close(&list);
    return err < 0 ? err_wrap(msg, err,
                              "cannot check for a database from the leader; "
                              "this user must be able to read the directory")
                   : 0;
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
