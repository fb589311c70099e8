/* Releases and removes old segments. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

void wal_release(struct wal *wal, uint64_t index)
{
    CHECK(pthread_mutex_lock(&wal->lock) == 0);
    /* A segment can be released if the next one begins at or before `index`. */
    size_t done = 0;
    while (done + 1 < wal->count && wal->segments[done + 1].name.index <= index)
        (void)close(wal->segments[done++].fd);
    wal->count -= done;
    if (done > 0)
        atomic_store(&wal->purge_is_late, true);
    /* Closing the files has dropped their locks. As in etcd, a released segment
     * is unlocked. */
    memmove(wal->segments, wal->segments + done,
            wal->count * sizeof(wal->segments[0]));
    CHECK(pthread_mutex_unlock(&wal->lock) == 0);
}

uint64_t wal_next_release(struct wal *wal, size_t max_segments)
{
    uint64_t index = UINT64_MAX;

    CHECK(pthread_mutex_lock(&wal->lock) == 0);
    if (max_segments > 0 && wal->count > 1 &&
        wal->segments[wal->count - 1].name.seq >= max_segments)
        index = wal->segments[1].name.index;
    CHECK(pthread_mutex_unlock(&wal->lock) == 0);
    return index;
}

size_t wal_unreleased_segments(struct wal *wal)
{
    size_t count;

    CHECK(pthread_mutex_lock(&wal->lock) == 0);
    count = wal->count;
    CHECK(pthread_mutex_unlock(&wal->lock) == 0);
    return count;
}

void wal_hold(struct wal *wal, uint64_t index, uint64_t max_bytes,
              bool uses_free_space)
{
    atomic_store(&wal->hold_index, index);
    atomic_store(&wal->hold_bytes, max_bytes);
    atomic_store(&wal->hold_uses_free_space, uses_free_space);
}

uint64_t wal_purged_before(const struct wal *wal)
{
    return atomic_load(&wal->purged_before);
}

static uint64_t bytes_to_hold(const struct wal *wal)
{
    uint64_t bytes = atomic_load(&wal->hold_bytes);
    uint64_t free_bytes = atomic_load(&wal->hold_uses_free_space)
                              ? file_free_bytes(wal->dir_fd)
                              : 0;

    return free_bytes > bytes && free_bytes != UINT64_MAX ? free_bytes : bytes;
}

/* Returns the position in `names` of the oldest segment that wal_hold keeps, or
 * of the last segment if it keeps no older one. The last segment, which is
 * being written, does not count toward `hold_bytes`. */
static size_t first_held(const struct wal *wal, const struct wal_name *names,
                         size_t count)
{
    uint64_t index = atomic_load(&wal->hold_index);
    uint64_t left = bytes_to_hold(wal);
    size_t first = count > 0 ? count - 1 : 0;

    while (left > 0 && first > 0 && names[first].index > index) {
        char *path = wal_segment_path(wal->dir, names[first - 1]);
        struct stat st;
        bool fits = stat(path, &st) == 0 && (uint64_t)st.st_size <= left;

        free(path);
        if (!fits)
            break;
        left -= (uint64_t)st.st_size;
        first--;
    }
    return first;
}

/* Unlinks the segment. Sets *fd to the still open file, which the caller
 * closes, or to -1. */
static int unlink_segment(const struct wal *wal, struct wal_name name, int *fd,
                          struct errmsg *msg)
{
    char text[WAL_NAME_SIZE];
    char broken[WAL_NAME_SIZE + sizeof(WAL_BROKEN)];

    wal_name_print(text, name);
    *fd = openat(wal->dir_fd, text, O_WRONLY | O_CLOEXEC);
    if (unlinkat(wal->dir_fd, text, 0) != 0) {
        int err = err_errno(msg, errno, "%s/%s: unlink", wal->dir, text);
        if (*fd >= 0)
            (void)close(*fd);
        *fd = -1;
        return err;
    }
    log_info("purged", LOG_STR("path", text));
    /* A segment that had a torn write may have a copy, which is removed with
     * it. */
    (void)snprintf(broken, sizeof(broken), "%s" WAL_BROKEN, text);
    (void)unlinkat(wal->dir_fd, broken, 0);
    return 0;
}

/* Truncates and closes the unlinked segments. The directory is synced first, so
 * that a crash cannot bring back a segment without its content. */
static void truncate_segment(const struct wal *wal, const int *fds,
                             size_t count)
{
    bool gone = wal_fd_sync_dir(wal->dir_fd, wal->dir, NULL) == 0;

    for (size_t i = 0; i < count; i++) {
        if (fds[i] < 0)
            continue;
        if (gone)
            file_truncate_gradually(fds[i], &wal->purge_is_late);
        (void)close(fds[i]);
    }
}

int wal_purge(struct wal *wal, size_t max_segments, struct errmsg *msg)
{
    struct wal_name *names;
    size_t count;
    size_t n = 0;

    if (max_segments == 0)
        return 0;
    CHECK(pthread_mutex_lock(&wal->lock) == 0);
    uint64_t first = wal->segments[0].name.seq;
    atomic_store(&wal->purge_is_late, false);
    CHECK(pthread_mutex_unlock(&wal->lock) == 0);
    int err = wal_dir_list(wal->dir, &names, &count, msg);
    if (err < 0)
        return err;
    int *fds = mem_alloc((count + 1) * sizeof(*fds));
    size_t held = first_held(wal, names, count);
    /* Only released segments are removed, oldest first, so the remaining ones
     * have no gap. */
    while (err == 0 && n < held && count - n > max_segments &&
           names[n].seq < first) {
        if (wal->observer.before_purge != NULL)
            wal->observer.before_purge(wal->observer.arg, names[n + 1].index);
        err = unlink_segment(wal, names[n], &fds[n], msg);
        n += err == 0;
    }
    if (n > 0) {
        atomic_store(&wal->purged_before, names[n].index);
        truncate_segment(wal, fds, n);
    }
    free(fds);
    free(names);
    return err;
}
