/* Marks and finds a store that was built from a leader's snapshot and is not in place yet. */
#include "chorad/data_dir.h"

#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define RECEIVED_MARKER "snapshot-"
#define RECEIVED_INDEX_DIGITS 16

int data_store_mark_received(const char *dir, uint64_t index,
                             struct errmsg *msg)
{
    char *path = mem_printf("%s/" RECEIVED_MARKER "%016" PRIx64, dir, index);
    int err = file_write_atomic(path, "", 0, 0600, msg);

    free(path);
    return err;
}

/* Returns 0 for any other name, such as that of an unfinished marker. */
static uint64_t index_of_marker(const char *name)
{
    size_t skipped = strlen(RECEIVED_MARKER);

    if (strncmp(name, RECEIVED_MARKER, skipped) != 0 ||
        strlen(name) != skipped + RECEIVED_INDEX_DIGITS)
        return 0;
    return strtoull(name + skipped, NULL, 16);
}

int data_store_find_received(const char *kv_dir, uint64_t *index,
                             struct errmsg *msg)
{
    struct dir_list list;
    bool has_file = false;
    uint64_t marked = 0;
    int err = dir_list_read_if_exists(
        &list, data_store_beside(kv_dir, ".new").text, msg);

    *index = 0;
    if (err < 0)
        return err;
    for (size_t i = 0; i < list.count; i++) {
        has_file |= strcmp(list.entries[i].name, "data.mdb") == 0;
        if (marked == 0)
            marked = index_of_marker(list.entries[i].name);
    }
    dir_list_close(&list);
    *index = has_file ? marked : 0;
    return 0;
}
