/* Reads, durably replaces, creates and removes whole files and directories. */
#ifndef CHORAD_BASE_FILE_H
#define CHORAD_BASE_FILE_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

/* Appends the file's content to `out`. Fails with ERR_TOOBIG beyond `max`
 * bytes, ERR_NOTFOUND, ERR_IO, ...; `out` is then unchanged. */
int file_read(const char *path, size_t max, struct buf *out,
              struct errmsg *msg);

/* Reads exactly `len` bytes at offset `at`. An early end of file is ERR_IO. */
int file_read_at(int fd, uint64_t at, void *out, size_t len,
                 struct errmsg *msg);

/* Creates or replaces the file: writes "<path>.tmp", syncs it, renames it, and
 * syncs the directory. On success the new content survives a power failure.
 * After an error the file has the old or the new content, never a part.
 * It never writes through a link of either name. */
int file_write_atomic(const char *path, const void *data, size_t len,
                      mode_t mode, struct errmsg *msg);

/* Writes all of `data` at the file position, continuing after short writes and
 * signals. */
int file_write_all(int fd, const void *data, size_t len, struct errmsg *msg);

/* Creates the directory and its missing ancestors with mode 0700, and syncs the
 * parent of each new one. Succeeds if the directory exists; ERR_EXISTS if a
 * non-directory has the name. */
int file_make_dirs(const char *path, struct errmsg *msg);

/* Syncs the directory, which makes creations, renames and removals in it
 * durable. */
int file_sync_dir(const char *path, struct errmsg *msg);
/* Syncs a file or a directory that another process may have left unsynced. It is no error
 * if the path is missing or unreadable, or if its file system cannot sync it. */
int file_sync_if_possible(const char *path, struct errmsg *msg);

/* Renames `from`, then syncs the directory that contains `to`. Both names must be in
 * that directory. */
int file_rename_durably(const char *from, const char *to, struct errmsg *msg);

/* Removes a file, or a directory recursively, without following symbolic links.
 * Succeeds if `path` does not exist. A file system that is mounted below `path`
 * is an error, and keeps its contents. */
int file_remove_tree(const char *path, struct errmsg *msg);

/* Calls file_remove_tree, then syncs the parent directory, which must exist. */
int file_remove_durably(const char *path, struct errmsg *msg);

/* Frees the blocks of a durably unlinked file in small steps with pauses,
 * because freeing a large file at once stalls other writes to the file system.
 * Blocks. Returns early once *stop is true (`stop` may be NULL); closing `fd`
 * then frees the rest. Does nothing if the file is open elsewhere. */
void file_truncate_gradually(int fd, const atomic_bool *stop);

/* Removes a file and frees it with file_truncate_gradually. Succeeds if it does
 * not exist. */
int file_remove_slowly(const char *path, const atomic_bool *stop,
                       struct errmsg *msg);

/* Free space on the file system that holds `fd`. UINT64_MAX if it reports no
 * sizes, as ramfs, tmpfs without a limit and many FUSE file systems do. */
uint64_t file_free_bytes(int fd);

#define FILE_MODE_TEXT 16

/* Formats a mode as Go does: "drwxr-xr-x", "-rw-------", "dgrwxr-x---". */
void file_mode_text(char out[FILE_MODE_TEXT], mode_t mode);

/* Log etcd's warning about a data directory whose mode is not 0700, or a key
 * file with group or other permissions. A missing path is ignored. */
void file_check_dir_mode(const char *path);
void file_check_key_mode(const char *path);

/* True if lstat succeeds on `path`. */
bool file_exists(const char *path);
/* The same, for decisions that must not take an I/O error for a missing file. */
int file_check_exists(const char *path, bool *exists, struct errmsg *msg);
/* Returns the path if it exists, or else its nearest parent that does. The caller frees it. */
char *file_nearest_existing(const char *path);
/* Whether both paths lead to the same file or directory. */
bool file_is_same(const char *a, const char *b);

#endif
