/* Replaces the store's contents with another store's: renames that file over this
 * one, then switches readers to it. */
#include "internal.h"

#include "chorad/base/file.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static char *file_of(const char *dir, const char *suffix)
{
    return mem_printf("%s/" STORE_FILE "%s", dir, suffix);
}

int store_move_file(const char *from_dir, const char *to_dir,
                    struct errmsg *msg)
{
    char *from = file_of(from_dir, "");
    char *to = file_of(to_dir, "");
    int err = 0;

    if (rename(from, to) != 0)
        err = err_errno(msg, errno, "rename %s", from);
    free(from);
    free(to);
    return err == 0 ? file_sync_dir(to_dir, msg) : err;
}

/* Renames LMDB's lock file, for other processes that open the store's file with
 * LMDB. A failure is ignored, because this process already has it open. */
static void move_lock(const struct store *store, const struct store *with)
{
    char *from = file_of(with->dir, STORE_LOCK_SUFFIX);
    char *to = file_of(store->dir, STORE_LOCK_SUFFIX);

    (void)rename(from, to);
    free(from);
    free(to);
}

int store_replace(struct store *store, struct store *with, struct errmsg *msg)
{
    struct errmsg own;
    int err;

    if (msg == NULL)
        msg = &own;
    err = store_claim_file(store, true, msg);
    if (err < 0)
        return err;
    err = store_flush_wait(store);
    if (err == 0)
        err = store_park(store);
    if (err < 0) {
        err_set(msg, err,
                "the store has failed; see the earlier error in "
                "the server log");
        store_release_file(store);
        return err;
    }
    /* The page check and the jobs work on the contents that are about to be
     * replaced. Jobs that were waiting for the check cannot start, because the
     * flush thread is parked. */
    store_stop_check(store);
    store_cancel_jobs(store);
    atomic_fetch_add(&store->generation, 1);
    err = store_move_file(with->dir, store->dir, msg);
    if (err == 0) {
        /* The flush thread stays parked until store_replaced. It would
         * otherwise write to the old file, which a restart no longer finds. */
        move_lock(store, with);
        return 0;
    }
    /* The old file must not be written again. Its page check may be incomplete,
     * and it may already have been replaced. */
    err_wrap(msg, err, "replace the store's file");
    store_fail(store, err, msg);
    store_unpark(store);
    store_release_file(store);
    return err;
}

void store_replaced(struct store *store, struct store *with)
{
    /* Increment the generation again: work that began after store_replace has
     * still seen the old contents. */
    atomic_fetch_add(&store->generation, 1);
    with->env = store_swap_env(store, with->env);
    /* All queued operations were flushed to the old file, so their estimate
     * must not be added to the new file's size. */
    pthread_mutex_lock(&store->size_lock);
    store->occupied = with->occupied;
    store->slack = with->slack;
    store->high_water = with->high_water;
    store->file = with->file;
    store->flushed_pages = store->ops.count.pages;
    pthread_mutex_unlock(&store->size_lock);
    atomic_store(&store->flushed_index, with->open_index);
    store->open_index = with->open_index;
    store->open_term = with->open_term;
    store_unpark(store);
    store_release_file(store);
}
