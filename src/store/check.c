/* A start that doesn't read the whole file. LMDB trusts what it finds on a page,
 * so that none may come to it that hasn't been looked at. Before it has the file,
 * all pages are but those with the key bucket's records (verify.c). As long as
 * these haven't been,
 *
 *   - records of that bucket are read without LMDB: each leaf is looked at
 *     first, whole;
 *   - LMDB only appends to the bucket, at a leaf that has been looked at: jobs
 *     and copies of the file wait, one in its place ends the check;
 *   - a thread looks at all pages, as a start would have done it, those of the
 *     moment before the first write. A read transaction keeps them. */
#include "verify.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/thread.h"
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>

#define FIRST_REST_NS 50000000u
/* The start goes on meanwhile, and needs the disk and the processor first. */
#define FIRST_RESTS 200

struct store_check {
    struct store *store;
    struct store_env *env;
    MDB_txn *pin;
    struct verify v;
    struct store_verify config;
    struct errmsg msg;
    char *path;
    pthread_t thread;
    atomic_bool stop;
    uint64_t since_ns; /* see store_rest */
};

/* ---- reading meanwhile ---- */

/* The file as the transaction sees it, and the bucket in it. */
static int begin_early(struct store_early *early, struct verify *v,
                       struct verify_tree *t, struct lmdb_db *db)
{
    const struct store_env *env = early->env;
    const char *name = store_bucket_name(STORE_KEY);
    MDB_val key = {strlen(name), (void *)name};
    MDB_val value;
    int err = mdb_get(early->txn, env->main, &key, &value);

    if (err != 0)
        return store_err(v->msg, err, v->path);
    if (value.mv_size != DB_BYTES)
        return verify_damaged(v, "bucket %s isn't one", name);
    *db = verify_read_db(value.mv_data);
    v->map = env->map;
    v->page_bytes = env->page_size;
    if (early->file_bytes == 0)
        early->file_bytes = store_env_file_size(env);
    v->size = early->file_bytes;
    v->meta.last_page = v->size / v->page_bytes - 1;
    t->v = v;
    t->name = name;
    t->bucket = STORE_KEY;
    t->depth = db->depth;
    return 0;
}

static int pass_node(struct verify_tree *t, uint64_t page, struct bytes key,
                     struct bytes data, uint16_t flags)
{
    (void)key;
    (void)data;
    return flags & NODE_DATABASE
               ? verify_damaged(t->v,
                                "page %" PRIu64 ": a database inside of "
                                "bucket %s",
                                page, t->name)
               : 0;
}

/* `tree` comes first, so that a node's callback finds the rest. */
struct early_scan {
    struct verify_tree tree;
    struct bytes from;
    store_disk_cb visit;
    void *arg;
};

static int visit_from(struct verify_tree *t, uint64_t page, struct bytes key,
                      struct bytes data, uint16_t flags)
{
    struct early_scan *scan = (struct early_scan *)t;

    (void)page;
    (void)flags;
    return bytes_cmp(key, scan->from) < 0 ? 0
                                          : scan->visit(scan->arg, key, data);
}

/* The leaf with `from`, all of it before anything of it is given on. */
static int scan_leaf(struct early_scan *scan, uint64_t root,
                     struct verify_bounds *bounds)
{
    uint64_t leaf;
    int err = verify_find_leaf(&scan->tree, root, scan->from, &leaf, bounds);

    scan->tree.node = pass_node;
    if (err == 0)
        err = verify_one_leaf(&scan->tree, leaf, bounds);
    scan->tree.node = visit_from;
    return err == 0 ? verify_one_leaf(&scan->tree, leaf, bounds) : err;
}

int store_early_scan(struct store_early *early, struct bytes from,
                     store_disk_cb visit, void *arg)
{
    struct errmsg msg = {""};
    struct verify v = {.msg = &msg, .path = STORE_FILE};
    struct early_scan scan = {.from = from, .visit = visit, .arg = arg};
    struct verify_bounds bounds;
    struct lmdb_db db = {.root = NO_ROOT};
    int err = begin_early(early, &v, &scan.tree, &db);

    if (err == 0 && db.root == NO_ROOT)
        return 0;
    while (err == 0) {
        err = scan_leaf(&scan, db.root, &bounds);
        if (bounds.max.data == NULL)
            break;
        scan.from = bounds.max;
    }
    if (err == ERR_CORRUPT && msg.text[0] != '\0')
        log_error("a damaged page was found in the store",
                  LOG_STR("error", msg.text));
    return err;
}

struct early_get {
    struct bytes key;
    struct bytes *data;
};

static int take_if_equal(void *arg, struct bytes key, struct bytes data)
{
    const struct early_get *get = arg;

    if (bytes_cmp(key, get->key) != 0)
        return ERR_NOTFOUND;
    *get->data = data;
    return STORE_ENOUGH;
}

int store_early_get(struct store_early *early, struct bytes key,
                    struct bytes *data)
{
    struct early_get get = {key, data};
    int err = store_early_scan(early, key, take_if_equal, &get);

    if (err == STORE_ENOUGH)
        return 0;
    return err == 0 ? ERR_NOTFOUND : err;
}

/* ---- the thread ---- */

void store_hurry(struct store *store)
{
    atomic_store(&store->hurry_check, true);
}

static int rest_from_check(void *arg, uint64_t done, uint64_t total)
{
    struct store_check *c = arg;

    (void)done;
    (void)total;
    if (!atomic_load(&c->store->hurry_check))
        store_rest(c->store, &c->since_ns);
    return atomic_load(&c->stop) ? ERR_CANCELED : 0;
}

/* False: the check is to end before it has begun. */
static bool await_start(const struct store_check *c)
{
    static const struct timespec ts = {.tv_nsec = FIRST_REST_NS};

    for (int i = 0; i < FIRST_RESTS && !atomic_load(&c->stop) &&
                    !atomic_load(&c->store->hurry_check);
         i++)
        (void)nanosleep(&ts, NULL);
    return !atomic_load(&c->stop);
}

static void *check_pages(void *arg)
{
    struct store_check *c = arg;
    struct store *store = c->store;
    uint64_t began;
    int err;

    (void)pthread_setname_np(pthread_self(), "check");
    thread_stand_back();
    err = await_start(c) ? 0 : ERR_CANCELED;
    began = clock_mono_ns();
    if (err == 0)
        err = verify_trees(&c->v);
    mdb_txn_abort(c->pin);
    if (err == 0) {
        log_info("all pages of the store are sound", LOG_STR("path", c->path),
                 LOG_U64("pages", c->v.done),
                 LOG_NS("took", clock_mono_ns() - began));
        atomic_store(&c->env->unchecked, false);
        /* Counted as this process's memory otherwise. Who still reads there
         * gets the pages again. */
        (void)madvise((void *)c->env->map, c->env->map_bytes, MADV_DONTNEED);
    } else if (err != ERR_CANCELED) {
        store_fail(store, err, c->v.msg);
    }
    store_end_check(store);
    return NULL;
}

static int map_file(struct store *store, struct errmsg *msg)
{
    struct store_env *env = store->env;
    MDB_envinfo info;
    int fd;
    void *map;

    CHECK(mdb_env_get_fd(env->mdb, &fd) == 0);
    CHECK(mdb_env_info(env->mdb, &info) == 0);
    /* As much as LMDB has for it: what is written from now on is read here,
     * too. */
    map = mmap(NULL, info.me_mapsize, PROT_READ, MAP_SHARED | MAP_NORESERVE, fd,
               0);
    if (map == MAP_FAILED)
        return err_errno(msg, errno, "%s: mmap", store->dir);
    env->map = map;
    env->map_bytes = info.me_mapsize;
    return 0;
}

static int pin_pages(struct store_check *c, struct errmsg *msg)
{
    int err = mdb_txn_begin(c->env->mdb, NULL, MDB_RDONLY, &c->pin);

    if (err != 0)
        return store_err(msg, err, c->path);
    c->v.map = c->env->map;
    c->v.size = store_env_file_size(c->env);
    err = verify_metas(&c->v);
    /* Nobody has written since, so that both see the same. */
    if (err == 0 && c->v.meta.txn != mdb_txn_id(c->pin))
        err = verify_damaged(&c->v, "the meta pages don't agree");
    if (err < 0) {
        *msg = *c->v.msg;
        mdb_txn_abort(c->pin);
    }
    return err;
}

int store_start_check(struct store *store, struct errmsg *msg)
{
    struct store_check *c = mem_zalloc(sizeof(*c));
    int err = map_file(store, msg);

    *c = (struct store_check){
        .store = store,
        .env = store->env,
        .config = {.progress = rest_from_check, .arg = c},
        .path = mem_printf("%s/" STORE_FILE, store->dir),
    };
    c->v.config = &c->config;
    c->v.msg = &c->msg;
    c->v.path = c->path;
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
