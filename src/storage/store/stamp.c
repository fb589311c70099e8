/* Writes stamps: numbers in the store that identify the index checkpoints that match
 * it. */
#include "internal.h"

#include "chorad/base/check.h"
#include <string.h>

void store_stamps(const struct store *store, uint64_t stamps[STORE_STAMPS])
{
    memcpy(stamps, store->stamps, sizeof(store->stamps));
}

uint64_t store_generation(const struct store *store)
{
    return atomic_load(&store->generation);
}

/* Runs on the flush thread, or after that thread has left its loop, so no batch
 * is written meanwhile. */
static int write_stamps(struct store *store, const struct stamping *s)
{
    MDB_txn *txn;
    int err;

    if (atomic_load(&store->generation) != s->generation)
        return err_set(s->msg, ERR_CANCELED,
                       "a snapshot has replaced the store");
    err = mdb_txn_begin(store->env->mdb, NULL, 0, &txn);
    if (err != 0)
        return store_err(s->msg, err, "begin a transaction");
    err = store_env_put_stamps(store->env, txn, s->stamps);
    if (err == 0)
        return store_commit(store, txn, store->flushed.pages, s->msg);
    mdb_txn_abort(txn);
    return store_err(s->msg, err, "write to the store");
}

void store_end_stamping(struct store *store, int err)
{
    struct stamping *s = store->stamping;

    if (s == NULL)
        return;
    store->stamping = NULL;
    s->err = err;
    s->done = true;
    pthread_cond_broadcast(&store->unblocked);
}

bool store_serve_stamping(struct store *store)
{
    const struct stamping *s = store->stamping;
    int err;

    if (s == NULL || store->failed != 0 || s->entries > store->flushed.entries)
        return false;
    pthread_mutex_unlock(&store->lock);
    err = write_stamps(store, s);
    pthread_mutex_lock(&store->lock);
    store_end_stamping(store, err);
    return true;
}

int store_stamp(struct store *store, const uint64_t stamps[STORE_STAMPS],
                uint64_t generation, struct errmsg *msg)
{
    struct stamping s = {
        .stamps = stamps, .generation = generation, .msg = msg};

    err_set(msg, ERR_STOPPED, "the store accepts no more writes");
    pthread_mutex_lock(&store->lock);
    CHECK(store->stamping == NULL);
    if (store->failed != 0) {
        s.err = store->failed;
    } else if (store->ended) {
        /* The flush thread has written all marked operations and left its loop,
         * so this thread writes the stamps itself. */
        s.err = write_stamps(store, &s);
    } else {
        s.entries = store_want_all(store);
        store->stamping = &s;
        while (!s.done)
            pthread_cond_wait(&store->unblocked, &store->lock);
    }
    pthread_mutex_unlock(&store->lock);
    return s.err;
}
