/* Decides where a received image waits, and builds a store from it.
 *
 * Only the new store must be durable, and the image is removed after the installation. An image
 * that stays in the page cache therefore halves the bytes that the disk must write. */
#include "internal.h"

#include "chorad/base/writeback.h"
#include "chorad/snapshot.h"
#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>
#include <unistd.h>

/* Linux can write the cached pages back at any time, and does so in one burst, which delays the
 * WAL syncs of other members on the same disk. These limits keep such a burst short and rare. */
#define CACHED_MAX_BYTES ((uint64_t)64 << 20)
#define CACHED_MEMORY_SHARE 16

uint64_t snapshotter_cached_bytes(const struct node_config *config)
{
    return MIN(config->memory_bytes / CACHED_MEMORY_SHARE, CACHED_MAX_BYTES);
}

int snapshotter_build_received(struct snapshot_build build,
                               struct snapshot_info *info, struct errmsg *msg)
{
    int err;

    build.file.fd = open(build.file.name, O_RDONLY | O_CLOEXEC);
    if (build.file.fd < 0)
        return err_errno(msg, errno, "%s", build.file.name);
    err = snapshot_build(&build, info, msg);
    /* An image has no checksums, so lost pages within a value would go unnoticed. */
    if (err == 0 || err == ERR_CORRUPT) {
        int write_err = writeback_check(build.file.fd, msg);

        if (write_err < 0)
            err = err_wrap(msg, write_err, "%s", build.file.name);
    }
    (void)close(build.file.fd);
    return err;
}
