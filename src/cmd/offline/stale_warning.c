/* Warns the user of a command that the store is stale. */
#include "cmd/offline.h"

#include <stdio.h>

bool snap_dir_warn_if_newer(const char *snap_dir, const char *wal_dir,
                            uint64_t index)
{
    struct errmsg msg = {""};

    if (snap_dir_check_older(snap_dir, wal_dir, index, &msg) == 0)
        return false;
    (void)fprintf(stderr, "Warning: %s\n", msg.text);
    return true;
}
