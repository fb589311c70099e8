/* Reads the key bucket without LMDB while check.c has not yet verified its leaf
 * pages. Each leaf is validated before it is used. Reads see the tree as it was
 * when the caller's transaction began. LMDB does not overwrite those pages
 * while that transaction is open. */
#include "verify.h"

#include "chorad/base/log.h"
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

int store_direct_describe(const struct store_env *env, MDB_txn *txn,
                          struct lmdb_db *db)
{
    const char *name = store_bucket_name(STORE_KEY);
    MDB_val key = {strlen(name), (void *)name};
    MDB_val value;

    if (mdb_get(txn, env->main, &key, &value) != 0 || value.mv_size != DB_BYTES)
        return ERR_CORRUPT;
    *db = verify_read_db(value.mv_data);
    return 0;
}

int store_direct_open(const struct store_env *env, MDB_txn *txn,
                      struct store_direct **out)
{
    uint64_t size = store_env_file_size(env);
    struct store_direct *direct;
    struct lmdb_db db;
    int err = store_direct_describe(env, txn, &db);

    if (err < 0)
        return err;
    direct = mem_alloc(sizeof(*direct));
    *direct = (struct store_direct){
        .v = {.map = env->map.data,
              .size = size,
              .page_bytes = env->page_size,
              .meta.last_page = size / env->page_size - 1,
              .msg = &direct->msg,
              .path = STORE_FILE},
        .tree = {.v = &direct->v,
                 .name = store_bucket_name(STORE_KEY),
                 .bucket = STORE_KEY,
                 .depth = db.depth},
        .root = db.root,
    };
    *out = direct;
    return 0;
}

void store_direct_close(struct store_direct *direct)
{
    if (direct->msg.text[0] != '\0')
        log_error("found a damaged page in the store; replace this "
                  "member or restore it from a snapshot",
                  LOG_STR("error", direct->msg.text));
    free(direct);
}

static int pass_node(struct verify_tree *t, uint64_t page, struct bytes key,
                     struct bytes data, uint16_t flags)
{
    (void)key;
    (void)data;
    return flags & NODE_DATABASE
               ? verify_damaged(t->v,
                                "page %" PRIu64
                                ": unexpected nested database in bucket %s",
                                page, t->name)
               : 0;
}

/* `tree` must be the first member: visit_from casts it back to this struct. */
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

/* Visits the leaf that scan->from belongs to. A first pass verifies the whole
 * leaf before any of its records reaches the visitor. */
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

int store_early_scan(struct store_direct *direct, struct bytes from,
                     store_disk_cb visit, void *arg)
{
    struct early_scan scan = {direct->tree, from, visit, arg};
    struct verify_bounds bounds;
    int err;

    if (direct->root == NO_ROOT)
        return 0;
    do {
        err = scan_leaf(&scan, direct->root, &bounds);
        scan.from = bounds.max;
    } while (err == 0 && scan.from.data != NULL);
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

int store_early_get(struct store_direct *direct, struct bytes key,
                    struct bytes *data)
{
    struct early_get get = {key, data};
    int err = store_early_scan(direct, key, take_if_equal, &get);

    if (err == STORE_ENOUGH)
        return 0;
    return err == 0 ? ERR_NOTFOUND : err;
}
