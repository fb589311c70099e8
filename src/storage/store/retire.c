/* Frees the file that a defragmentation has replaced, after its last reader is done.
 * A separate thread does this, because the last reader may be serving clients. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/pacing.h"
#include <errno.h>
#include <stdlib.h>

struct retiree {
    struct retiree *next;
    struct store *store;
    struct store_env *env;
    pthread_t thread;
    atomic_bool done;
};

/* While it is mapped still: its pages leave the map bit by bit, too. All at once
 * they would keep the process's threads from mapping any memory meanwhile. */
static void give_blocks_back(const struct retiree *r)
{
    int fd;

    CHECK(mdb_env_get_fd(r->env->mdb, &fd) == 0);
    file_truncate_gradually(fd, &r->store->stop_retiring);
    store_env_close(r->env);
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

    /* Nobody else joins those that are done before the store closes. */
    store_retired_join(store, false);
    r->store = store;
    r->env = env;
    /* Before the reference is given up: the last one wakes the thread then,
     * instead of closing the file itself. */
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
    /* With stop_retiring set a thread closes its file at once, and the rest of
     * the blocks goes in one piece: nobody is left to be held up. */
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
