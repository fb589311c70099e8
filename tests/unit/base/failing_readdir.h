/* Replaces readdir in the test program that includes this file, so that one directory can be
 * opened but not read to its end. */
#ifndef CHORAD_FAILING_READDIR_H
#define CHORAD_FAILING_READDIR_H

#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/stat.h>

static struct {
    bool is_armed;
    struct stat dir;
    int entries_left;
} readdir_fault;

/* From now on, reading `path` fails with EIO once `entries` more entries have been
 * returned. "." and ".." count as entries. */
static inline void readdir_fail_after(const char *path, int entries)
{
    readdir_fault.is_armed = stat(path, &readdir_fault.dir) == 0;
    readdir_fault.entries_left = entries;
}

static inline void readdir_heal(void)
{
    readdir_fault.is_armed = false;
}

struct dirent *readdir(DIR *dir)
{
    struct dirent *(*real)(DIR *);
    struct stat st;

    if (readdir_fault.is_armed && fstat(dirfd(dir), &st) == 0 &&
        st.st_dev == readdir_fault.dir.st_dev &&
        st.st_ino == readdir_fault.dir.st_ino &&
        readdir_fault.entries_left-- <= 0) {
        errno = EIO;
        return NULL;
    }
    *(void **)&real = dlsym(RTLD_NEXT, "readdir");
    return real(dir);
}

#endif
