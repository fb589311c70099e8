/* Frees the file that a defragmentation has replaced, after its last reader is done.
 * A separate thread does this, because the last reader may be serving clients. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/pacing.h"
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define UNMAP_STEP_BYTES ((uint64_t)1 << 20)

struct retiree {
    struct retiree *next;
    struct store *store;
    struct store_env *env;
    pthread_t thread;
    atomic_bool done;
};

/* Unmapping all pages at once would block other threads that map memory. */
static void unmap_gradually(struct store_env *env)
{
    uint64_t size = store_env_file_size(env);

    if (store_map_open(env, STORE_FILE, NULL) < 0)
        return;
    for (uint64_t at = 0; at < size && at + UNMAP_STEP_BYTES <= env->map.len;
         at += UNMAP_STEP_BYTES)
        (void)madvise((void *)(env->map.data + at), UNMAP_STEP_BYTES,
                      MADV_DONTNEED);
}

/* Closes LMDB before truncating the file through a duplicated descriptor. LMDB
 * has opened the file twice, and file_truncate_gradually does nothing to a file
 * that is open elsewhere. */
static void give_blocks_back(const struct retiree *r)
{
    int fd;

    CHECK(mdb_env_get_fd(r->env->mdb, &fd) == 0);
    fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    unmap_gradually(r->env);
    store_env_close(r->env);
    if (fd < 0)
        return;
    file_truncate_gradually(fd, &r->store->stop_retiring);
    (void)close(fd);
}

static void *run_retiree(void *arg)
{
    struct retiree *r = arg;

    (void)pthread_setname_np(pthread_self(), "retire");
    pacing_mark_background();
    while (sem_wait(&r->env->unused) != 0)
        CHECK(errno == EINTR);
    give_blocks_back(r);
    atomic_store(&r->done, true);
    return NULL;
}

void store_retire(struct store *store, struct store_env *env)
{
    struct retiree *r = mem_zalloc(sizeof(*r));

    /* Join the finished threads, which would otherwise remain until
     * store_close. */
    store_retired_join(store, false);
    r->store = store;
    r->env = env;
    /* Set this before the reference is dropped, so that the last
     * store_env_unref wakes the thread instead of closing the file. */
    env->retired = true;
    if (pthread_create(&r->thread, NULL, run_retiree, r) != 0) {
        log_warn("failed to start a thread; freeing the old store "
                 "file at once, which may delay writes",
                 LOG_STR("path", store->dir));
        env->retired = false;
        free(r);
    } else {
        r->next = store->retirees;
        store->retirees = r;
    }
    store_env_unref(env);
}

void store_retired_join(struct store *store, bool all)
{
    struct retiree **at = &store->retirees;

    if (all)
        atomic_store(&store->stop_retiring, true);
    /* With stop_retiring set, a thread closes its file at once, which frees all
     * remaining blocks together. That delays no writes, because the store is
     * closing. */
    while (*at != NULL) {
        struct retiree *r = *at;

        if (!all && !atomic_load(&r->done)) {
            at = &r->next;
            continue;
        }
        *at = r->next;
        CHECK(pthread_join(r->thread, NULL) == 0);
        free(r);
    }
}
