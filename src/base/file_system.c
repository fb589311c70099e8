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

bool file_system_is_memory(const char *path)
{
    struct statfs fs;

    return statfs(path, &fs) == 0 && ((uint32_t)fs.f_type == TMPFS_MAGIC ||
                                      (uint32_t)fs.f_type == RAMFS_MAGIC);
}

struct file_system_space file_system_space(const char *path)
{
    struct statfs fs;
    double block;

    if (statfs(path, &fs) != 0)
        return (struct file_system_space){0};
    block = fs.f_blocks > 0 ? (double)fs.f_frsize : NAN;
    return (struct file_system_space){
        .free = (double)fs.f_bavail * block,
        .size = (double)fs.f_blocks * block,
        .free_inodes = fs.f_files > 0 ? (double)fs.f_ffree : NAN};
}
