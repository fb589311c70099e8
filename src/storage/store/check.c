/* Verifies the key bucket's leaf pages in the background, so that startup does not
 * read the whole file. LMDB does not validate pages, so it must never read an
 * unverified one. Before LMDB opens the file, verify.c checks all pages but these
 * leaves and their overflow pages. Until the leaves are verified,
 *
 *   - records of that bucket are read without LMDB (direct.c), and each leaf is
 *     verified completely before it is used;
 *   - LMDB only adds records to the bucket, in leaves that have been verified;
 *   - jobs and defragmentations wait, and a replacement of the file stops the check;
 *   - a thread verifies all pages as they were before the first write. A read
 *     transaction keeps LMDB from reusing them. */
#include "verify.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/pacing.h"
#include "chorad/base/units.h"
#include "window.h"
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>

#define FIRST_THROTTLE_NS (50 * NS_PER_MS)
/* The check first sleeps up to this many times, so that the rest of startup has
 * the disk and the CPU. */
#define FIRST_THROTTLES 200

struct store_check {
    struct store *store;
    struct store_env *env;
    MDB_txn *pin;
    struct store_window *window;
    struct verify v;
    struct store_verify config;
    struct errmsg msg;
    char *path;
    pthread_t thread;
    atomic_bool stop;
    uint64_t since_ns; /* see pacing_pause */
};

void store_unthrottle_check(struct store *store)
{
    atomic_store(&store->check_unthrottled, true);
}

static int pause_check(void *arg, uint64_t done, uint64_t total)
{
    struct store_check *c = arg;

    (void)done;
    (void)total;
    if (!atomic_load(&c->store->check_unthrottled))
        pacing_pause(&c->since_ns);
    return atomic_load(&c->stop) ? ERR_CANCELED : 0;
}

/* Delays the check at startup. Returns false if it was stopped meanwhile. */
static bool await_start(const struct store_check *c)
{
    static const struct timespec ts = {.tv_nsec = FIRST_THROTTLE_NS};

    for (int i = 0; i < FIRST_THROTTLES && !atomic_load(&c->stop) &&
                    !atomic_load(&c->store->check_unthrottled);
         i++)
        (void)nanosleep(&ts, NULL);
    return !atomic_load(&c->stop);
}

static void advance_window(void *arg, struct bytes key)
{
    const struct store_check *c = arg;

    store_window_visit(c->window, key);
}

static int verify_pinned(struct store_check *c)
{
    int err;

    c->window = store_window_open(c->env, c->pin, STORE_KEY, bytes_of("", 0));
    c->v.before_record = advance_window;
    err = verify_trees(&c->v);
    store_window_close(c->window);
    return err;
}

static void *check_pages(void *arg)
{
    struct store_check *c = arg;
    struct store *store = c->store;
    uint64_t began;
    int err;

    (void)pthread_setname_np(pthread_self(), "check");
    pacing_mark_background();
    err = await_start(c) ? 0 : ERR_CANCELED;
    began = clock_mono_ns();
    if (err == 0)
        err = verify_pinned(c);
    mdb_txn_abort(c->pin);
    if (err == 0) {
        log_info("verified all pages of the store", LOG_STR("path", c->path),
                 LOG_U64("pages", c->v.done),
                 LOG_NS("took", clock_mono_ns() - began));
        atomic_store(&c->env->unchecked, false);
        /* Unmap the pages that the check has read, which would count as
         * resident memory. Skip this if the store is too large for the page
         * cache: most mapped pages are then those that clients use. */
        if (!atomic_load(&c->env->prefetches))
            (void)madvise((void *)c->env->map.data, c->env->map.len,
                          MADV_DONTNEED);
    } else if (err != ERR_CANCELED) {
        store_fail(store, err, c->v.msg);
    }
    store_end_check(store);
    return NULL;
}

static int pin_pages(struct store_check *c, struct errmsg *msg)
{
    int err = mdb_txn_begin(c->env->mdb, NULL, MDB_RDONLY, &c->pin);

    if (err != 0)
        return store_err(msg, err, c->path);
    c->v.map = c->env->map.data;
    c->v.size = store_env_file_size(c->env);
    err = verify_metas(&c->v);
    /* Nothing has been written since the transaction c->pin began, so the
     * newest meta page must have its ID. */
    if (err == 0 && c->v.meta.txn != mdb_txn_id(c->pin))
        err = verify_damaged(&c->v, "the meta pages are inconsistent");
    if (err < 0) {
        *msg = *c->v.msg;
        mdb_txn_abort(c->pin);
    }
    return err;
}

int store_start_check(struct store *store, struct errmsg *msg)
{
    struct store_check *c = mem_zalloc(sizeof(*c));
    int err;

    *c = (struct store_check){
        .store = store,
        .env = store->env,
        .config = {.progress = pause_check, .arg = c},
        .path = mem_printf("%s/" STORE_FILE, store->dir),
    };
    c->v.config = &c->config;
    c->v.msg = &c->msg;
    c->v.path = c->path;
    err = store_map_open(c->env, c->path, msg);
    if (err == 0)
        err = pin_pages(c, msg);
    if (err == 0) {
        atomic_store(&store->env->unchecked, true);
        store->check = c;
        store->checking = true;
        err = pthread_create(&c->thread, NULL, check_pages, c);
        if (err == 0)
            return 0;
        err = err_errno(msg, err, "start a thread");
        mdb_txn_abort(c->pin);
        store->check = NULL;
    }
    free(c->path);
    free(c);
    return err;
}

void store_stop_check(struct store *store)
{
    struct store_check *c = store->check;

    if (c == NULL)
        return;
    atomic_store(&c->stop, true);
    CHECK(pthread_join(c->thread, NULL) == 0);
    store->check = NULL;
    free(c->path);
    free(c);
}
