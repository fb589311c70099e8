/* Takes exclusive flock(2) locks. NFS turns them into byte-range locks, so an exclusive
 * lock on a file needs a descriptor that is open for writing. A lock on a directory is
 * local to the NFS client, and needs none. */
#include "chorad/base/file_lock.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

static int open_for_lock(const char *path, int flags)
{
    int fd;

    if (flags & O_DIRECTORY)
        return open(path, flags | O_RDONLY | O_CLOEXEC);
    fd = open(path, flags | O_RDWR | O_CLOEXEC, 0600);
    if (fd < 0 && !(flags & O_CREAT) &&
        (errno == EACCES || errno == EPERM || errno == EROFS))
        fd = open(path, O_RDONLY | O_CLOEXEC);
    return fd;
}

int file_lock(const char *path, int flags, int *fd, struct errmsg *msg)
{
    int err;

    *fd = open_for_lock(path, flags);
    if (*fd < 0)
        return err_errno(msg, errno, "%s", path);
    if (flock(*fd, LOCK_EX | LOCK_NB) == 0)
        return 0;
    /* On NFS, a read-only descriptor can take only a shared lock. That still
     * excludes every process that needs the exclusive lock. */
    if (errno == EBADF && !(flags & O_DIRECTORY) &&
        flock(*fd, LOCK_SH | LOCK_NB) == 0)
        return 0;
    err = errno == EWOULDBLOCK
              ? err_set(msg, ERR_BUSY, "%s: locked by another process", path)
              : err_errno(msg, errno, "lock %s", path);
    (void)close(*fd);
    *fd = -1;
    return err;
}
