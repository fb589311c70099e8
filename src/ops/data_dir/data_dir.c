/* Builds the paths in a data directory, reads the numbers that a restore leaves there,
 * and syncs its LMDB file and its directories. */
#include "chorad/data_dir.h"

#include "chorad/base/file.h"

#include <stdio.h>
#include <stdlib.h>

#define NUMBER_BYTES_MAX 32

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

uint64_t data_read_number(const char *path)
{
    struct buf text = {0};
    uint64_t number = 0;

    if (file_read(path, NUMBER_BYTES_MAX, &text, NULL) == 0) {
        buf_append(&text, "", 1);
        number = strtoull((const char *)text.data, NULL, 10);
    }
    buf_close(&text);
    return number;
}

int data_dir_sync(const char *data_dir, struct errmsg *msg)
{
    static const char *const paths[] = {
        DATA_STORE_FILE, DATA_STORE,     DATA_SNAP, DATA_REPAIR,
        DATA_MEMBER,     DATA_NAME_LOST, ""};
    int err = 0;

    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]) && err == 0; i++)
        err = file_sync_if_possible(data_path(data_dir, paths[i]).text, msg);
    return err;
}
