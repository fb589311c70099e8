/* Reads a snapshot file with pread. With a memory map, a concurrent truncation
 * would cause SIGBUS instead of an error. */
#include "internal.h"

#include "chorad/base/file.h"
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

static int read_file_at(void *arg, uint64_t offset, void *data, size_t len)
{
    struct source *source = arg;

    source->read += len;
    return file_read_at(source->file->fd, offset, data, len, source->msg);
}

int snapshot_source_open(struct source *source,
                         const struct snapshot_file *file, struct errmsg *msg)
{
    struct stat st;

    if (fstat(file->fd, &st) != 0)
        return err_errno(msg, errno, "%s", file->name);
    /* Pages are read in tree order, which needs random access that a pipe
     * lacks. */
    if (!S_ISREG(st.st_mode))
        return err_set(msg, ERR_INVALID,
                       "%s: not a regular file; save the snapshot to a "
                       "file first",
                       file->name);
    *source = (struct source){
        .file = file,
        .image = {.size = (uint64_t)st.st_size,
                  .read_at = read_file_at,
                  .arg = source},
        .msg = msg,
    };
    return 0;
}
