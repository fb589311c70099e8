/* Reads a segment that may be in use, bypassing the page cache. This checks the disk
 * itself, and leaves no cached page that the writer's direct writes could make
 * stale. */
#ifndef CHORAD_WAL_DIRECT_SOURCE_H
#define CHORAD_WAL_DIRECT_SOURCE_H

#include "reader.h"

struct wal_direct_source {
    struct wal_source source;
    /* Optional; set after opening. Called after each read; an error fails that
     * read. */
    int (*pause)(void *arg, uint64_t bytes);
    void *arg;
    uint8_t *memory;
};

/* Opens the file. `path` is borrowed. The source must be closed even after an
 * error. */
int wal_direct_open(struct wal_direct_source *direct, const char *path,
                    struct errmsg *msg);
/* Like wal_direct_open, but takes over the open file `fd`. */
int wal_direct_adopt(struct wal_direct_source *direct, const char *path, int fd,
                     struct errmsg *msg);
/* Accepts zeroed memory. */
void wal_direct_close(struct wal_direct_source *direct);

#endif
