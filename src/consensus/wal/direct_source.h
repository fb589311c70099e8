/* Reads a segment that may be in use, past the page cache. That checks the disk itself,
 * and leaves no cached page that the writer's direct writes could make stale. */
#ifndef CHORAD_WAL_DIRECT_SOURCE_H
#define CHORAD_WAL_DIRECT_SOURCE_H

#include "reader.h"

struct wal_direct_source {
    struct wal_source source;
    /* Optional; set after opening. Called after each read, which its error fails. */
    int (*pause)(void *arg, uint64_t bytes);
    void *arg;
    uint8_t *memory;
};

/* `path` stays the caller's. Close the source also after an error. */
int wal_direct_open(struct wal_direct_source *direct, const char *path,
                    struct errmsg *msg);
/* The same for an open file, which the source takes over. */
int wal_direct_adopt(struct wal_direct_source *direct, const char *path, int fd,
                     struct errmsg *msg);
/* Accepts zeroed memory. */
void wal_direct_close(struct wal_direct_source *direct);

#endif
