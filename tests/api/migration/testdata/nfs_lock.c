/* Makes flock behave as on NFS, where a lock on a file needs the matching access mode. */
#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

int flock(int fd, int operation)
{
    int unfit = operation & LOCK_EX ? O_RDONLY : O_WRONLY;
    struct stat st;

    if (fstat(fd, &st) == 0 && !S_ISDIR(st.st_mode) &&
        (fcntl(fd, F_GETFL) & O_ACCMODE) == unfit) {
        errno = EBADF;
        return -1;
    }
    return (int)syscall(SYS_flock, fd, operation);
}
