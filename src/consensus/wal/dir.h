/* Manages the WAL directory: segment names, locks, space allocation and
 * syncs. */
#ifndef CHORAD_WAL_DIR_H
#define CHORAD_WAL_DIR_H

#include "chorad/base/err.h"
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Size of "0123456789abcdef-0123456789abcdef.wal", including the NUL. */
#define WAL_NAME_SIZE 38

struct wal_name {
    uint64_t seq;
    uint64_t index;
};

void wal_name_print(char out[WAL_NAME_SIZE], struct wal_name name);

/* Lists the segment names in sequence order, in a malloc'ed array; *count may be 0.
 * ERR_NOTFOUND if the directory does not exist. */
int wal_dir_list(const char *dir, struct wal_name **names, size_t *count,
                 struct errmsg *msg);

/* Calls fsync on the directory. `dir` is only for the error message. */
int wal_fd_sync_dir(int dir_fd, const char *dir, struct errmsg *msg);

/* Takes a write lock on the whole file, as etcd does (an open file description lock).
 * ERR_BUSY if it is already locked. */
int wal_fd_lock(int fd, const char *path, struct errmsg *msg);

/* Extends the file to at least `size` bytes, and allocates its blocks if the file
 * system supports fallocate. */
int wal_fd_allocate(int fd, const char *path, uint64_t size,
                    struct errmsg *msg);

/* Sets or clears O_DIRECT, which bypasses the page cache and requires whole blocks.
 * Returns false if the file system does not support it. */
bool wal_fd_set_direct(int fd, bool direct);

/* The file range that wal_fd_zero fills. */
struct wal_zeros {
    int fd;
    const char *path;
    uint64_t offset;
    uint64_t end;
    /* Optional. Called between writes with the duration of the last one. Returning
     * false stops the filling. */
    bool (*next)(void *arg, uint64_t took_ns);
    void *arg;
};

/* Zeroes the whole blocks from `offset` to `end` with O_DIRECT, so that on most file
 * systems a later write to them changes no metadata. The blocks must be allocated and
 * unwritten. Does nothing if the file does not support O_DIRECT. */
int wal_fd_zero(const struct wal_zeros *zeros, struct errmsg *msg);

/* Sets *zero to whether the file has only zeros from `offset` to its end. Skips holes
 * and unwritten blocks without reading them. */
int wal_fd_is_zero(int fd, const char *path, uint64_t offset, uint64_t size,
                   bool *zero, struct errmsg *msg);

/* Copies the file to `copy_path` and syncs the copy. */
int wal_fd_copy(int fd, const char *path, const char *copy_path,
                struct errmsg *msg);

#endif
