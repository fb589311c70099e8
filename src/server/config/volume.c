/* Finds out which directories of a container outlive it. */
#include "volume.h"

#include "chorad/base/file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define GENERATED_NAME_LEN 64

/* The device numbers are compared too, because Linux reports the mount ID only
 * since version 5.8. */
bool volume_holds(const char *dir)
{
    struct statx found = {0};
    struct statx root = {0};

    return statx(AT_FDCWD, dir, 0, STATX_MNT_ID, &found) == 0 &&
           statx(AT_FDCWD, "/", 0, STATX_MNT_ID, &root) == 0 &&
           (found.stx_mnt_id != root.stx_mnt_id ||
            found.stx_dev_major != root.stx_dev_major ||
            found.stx_dev_minor != root.stx_dev_minor) &&
           (access(dir, W_OK) == 0 || errno != EROFS);
}

bool volume_would_hold(const char *dir)
{
    char *existing = file_nearest_existing(dir);
    bool holds = volume_holds(existing);

    free(existing);
    return holds;
}

/* Returns whether the path ends with NAME or NAME/_data, where NAME has 64
 * hexadecimal digits. */
static bool has_generated_name(const char *path)
{
    for (; (path = strchr(path, '/')) != NULL; path++) {
        size_t len = strspn(path + 1, "0123456789abcdef");
        const char *rest = path + 1 + len;

        if (len == GENERATED_NAME_LEN &&
            (rest[0] == '\0' || strcmp(rest, "/_data") == 0))
            return true;
    }
    return false;
}

/* Docker, Podman and containerd give the directory of an anonymous volume a generated name.
 * The fourth field of mountinfo is that directory, and the fifth is the mount point. */
bool volume_is_named(const char *mount_point)
{
    FILE *mounts = fopen("/proc/self/mountinfo", "re");
    bool is_named = false;
    char *line = NULL;
    size_t cap = 0;

    if (mounts == NULL)
        return false;
    while (getline(&line, &cap, mounts) > 0) {
        char *fields[5];
        char *rest = line;

        for (size_t i = 0; i < 5; i++)
            fields[i] = strsep(&rest, " ");
        if (fields[4] != NULL && strcmp(fields[4], mount_point) == 0)
            is_named = !has_generated_name(fields[3]);
    }
    free(line);
    (void)fclose(mounts);
    return is_named && volume_holds(mount_point);
}
