/* Builds the paths in a data directory. */
#include "chorad/data_dir.h"

#include <stdio.h>

struct data_path data_path(const char *dir, const char *name)
{
    struct data_path path;

    (void)snprintf(path.text, sizeof(path.text), "%s/%s", dir, name);
    return path;
}

struct data_path data_wal_path(const char *data_dir, const char *wal_dir)
{
    struct data_path path;

    if (wal_dir == NULL || wal_dir[0] == '\0')
        return data_path(data_dir, DATA_WAL);
    (void)snprintf(path.text, sizeof(path.text), "%s", wal_dir);
    return path;
}
