/* Describes the file system that holds a path. */
#ifndef CHORAD_BASE_FILE_SYSTEM_H
#define CHORAD_BASE_FILE_SYSTEM_H

#include <stdbool.h>

/* Whether it is NFS, SMB, CephFS or a similar one. False if the path does not exist,
 * and for FUSE, which can be either local or remote. May block. */
bool file_system_is_network(const char *path);

/* Whether it is tmpfs or ramfs. May block. */
bool file_system_is_memory(const char *path);

/* NAN where the file system has no limit. All are 0 if the path cannot be examined. */
struct file_system_space {
    double free; /* bytes, for a user without privileges */
    double size;
    double free_inodes;
};

/* May block. */
struct file_system_space file_system_space(const char *path);

#endif
