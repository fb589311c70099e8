/* Reads the type and the size of a file system with statfs(2). */
#include "chorad/base/file_system.h"

#include <linux/magic.h>
#include <math.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/vfs.h>

bool file_system_is_network(const char *path)
{
    static const uint32_t network[] = {
        NFS_SUPER_MAGIC,  SMB_SUPER_MAGIC,  CIFS_SUPER_MAGIC,
        SMB2_SUPER_MAGIC, CEPH_SUPER_MAGIC, AFS_SUPER_MAGIC,
        AFS_FS_MAGIC,     CODA_SUPER_MAGIC, V9FS_MAGIC,
    };
    struct statfs fs;

    if (statfs(path, &fs) != 0)
        return false;
    for (size_t i = 0; i < sizeof(network) / sizeof(network[0]); i++)
        if ((uint32_t)fs.f_type == network[i])
            return true;
    return false;
}

struct file_system_space file_system_space(const char *path)
{
    struct statfs fs;

    if (statfs(path, &fs) != 0 || fs.f_blocks == 0)
        return (struct file_system_space){NAN, NAN};
    return (struct file_system_space){
        .free = (double)fs.f_bavail * (double)fs.f_frsize,
        .size = (double)fs.f_blocks * (double)fs.f_frsize};
}
