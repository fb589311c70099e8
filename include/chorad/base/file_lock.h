/* Takes exclusive flock(2) locks, also on NFS. */
#ifndef CHORAD_BASE_FILE_LOCK_H
#define CHORAD_BASE_FILE_LOCK_H

#include "chorad/base/err.h"

/* Opens a file or a directory and locks it, without waiting. `flags` is 0, O_CREAT (mode
 * 0600) or O_DIRECTORY. *fd is readable, and holds the lock until it is closed. It is -1
 * after an error. ERR_BUSY: another process holds the lock. */
int file_lock(const char *path, int flags, int *fd, struct errmsg *msg);

#endif
