/* The file's map, for those who read there without LMDB; and work that passes over
 * all of it (a compaction, a snapshot, a hash, a defragmentation), which takes the
 * pages out again. They stay in the page cache. In the map they would count as the
 * process's memory, and make work for a kernel that ages them: see
 * store_read_copies.
 *
 * Readers' pages in the same pieces of the file go, too, and cost them a minor fault
 * each. Where readers are many, all stay. */
#include "internal.h"

#include "chorad/base/backoff.h"
#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/thread.h"
#include "chorad/base/units.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#define SHED_EVERY_BYTES ((uint64_t)8 << 20)
/* By readers meanwhile: half as many as the work has had pages. */
#define SHED_GETS_MAX 1024
#define SHED_PIECE_BYTES ((size_t)8 << 20)
/* Of a large file the rest goes the next time. */
#define SHED_NS (10 * NS_PER_MS)

/* The map of a file that this lies in, if it is shared and read-only: no other
 * can be emptied without a loss. */
static struct bytes map_around(const uint8_t *inside)
{
    FILE *maps = fopen("/proc/self/maps", "re");
    uintptr_t at = (uintptr_t)inside;
    struct bytes map = {0};
    char *line = NULL;
    size_t cap = 0;

    if (maps == NULL)
        return map;
    while (map.len == 0 && getline(&line, &cap, maps) > 0) {
        char *rest;
        uintptr_t from = strtoull(line, &rest, 16);
        uintptr_t to = *rest == '-' ? strtoull(rest + 1, &rest, 16) : 0;

        if (from <= at && at < to && strncmp(rest, " r--s ", 6) == 0)
            map = bytes_of(inside - (at - from), to - from);
    }
    free(line);
    (void)fclose(maps);
    return map;
}

/* LMDB doesn't tell that either. Empty if it can't be found. */
static struct bytes find_lmdb_map(const struct store_env *env)
{
    const char *name = store_bucket_name(STORE_KEY);
    MDB_val key = {strlen(name), (void *)name};
    struct bytes map = {0};
    MDB_val value;
    MDB_txn *txn;

    if (mdb_txn_begin(env->mdb, NULL, MDB_RDONLY, &txn) != 0)
        return map;
    if (mdb_get(txn, env->main, &key, &value) == 0)
        map = map_around(value.mv_data);
    mdb_txn_abort(txn);
    return map;
}

int store_map_open(struct store_env *env, const char *path, struct errmsg *msg)
{
    MDB_envinfo info;
    void *map;
    int fd;

    CHECK(mdb_env_get_fd(env->mdb, &fd) == 0);
    CHECK(mdb_env_info(env->mdb, &info) == 0);
    env->map = find_lmdb_map(env);
    if (env->map.len == info.me_mapsize)
        return 0;
    /* Without /proc. Pages that are touched in both count twice then. */
    map = mmap(NULL, info.me_mapsize, PROT_READ, MAP_SHARED | MAP_NORESERVE, fd,
               0);
    if (map == MAP_FAILED)
        return err_errno(msg, errno, "%s: mmap", path);
    env->map = bytes_of(map, info.me_mapsize);
    env->own_map = true;
    return 0;
}

void store_map_close(struct store_env *env)
{
    if (env->own_map)
        (void)munmap((void *)env->map.data, env->map.len);
}

static bool *mark_of(struct store_shed *shed, uint64_t offset)
{
    return &shed->marks[offset / SHED_PIECE_BYTES % SHED_MARKS];
}

static void shed_pages(struct store_shed *shed, const struct store_env *env)
{
    uint64_t until_ns = clock_mono_ns() + SHED_NS;
    uint64_t end = store_env_file_size(env);

    if (end > env->map.len)
        end = env->map.len;
    for (; shed->at < end; shed->at += SHED_PIECE_BYTES) {
        uint64_t left = end - shed->at;

        if (!*mark_of(shed, shed->at))
            continue;
        if (clock_mono_ns() >= until_ns)
            return;
        /* Locked memory stays. */
        (void)madvise((void *)(env->map.data + shed->at),
                      left < SHED_PIECE_BYTES ? left : SHED_PIECE_BYTES,
                      MADV_DONTNEED);
        thread_yield();
    }
    shed->at = 0;
    memset(shed->marks, false, sizeof(shed->marks));
}

void store_shed(struct store_shed *shed, const struct store_env *env,
                struct bytes read)
{
    uintptr_t offset = (uintptr_t)read.data - (uintptr_t)env->map.data;

    /* A page that a transaction has changed lies elsewhere. */
    if (offset < env->map.len)
        *mark_of(shed, offset) = true;
    if (shed->bytes == 0)
        shed->gets = atomic_load(&env->gets);
    shed->bytes += read.len;
    if (shed->bytes < SHED_EVERY_BYTES)
        return;
    shed->bytes = 0;
    if (atomic_load(&env->gets) - shed->gets <= SHED_GETS_MAX &&
        backoff_others_write(clock_mono_ns()))
        shed_pages(shed, env);
}
