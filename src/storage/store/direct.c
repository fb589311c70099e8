/* The key bucket read without LMDB, inside one of its read transactions, which
 * keeps the pages as they are. Nothing on them is trusted. For two cases:
 *
 *   early    LMDB may not have the leaves yet, see check.c
 *   copied   they are not to be touched in a map, see store_read_copies */
#include "verify.h"

#include "chorad/base/check.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* A longer value has few others beside it, and is read in the map. */
#define COPIED_VALUE_MAX ((size_t)16 * 1024)

struct store_direct {
    struct verify v;
    struct verify_tree tree;
    struct errmsg msg;
    uint64_t root;
    int fd;
    uint64_t leaf;    /* the page that `copies` begins with; 0: none */
    uint8_t copies[]; /* a leaf, and a value that lies elsewhere */
};

int store_direct_open(const struct store_env *env, MDB_txn *txn,
                      struct store_direct **out)
{
    const char *name = store_bucket_name(STORE_KEY);
    MDB_val key = {strlen(name), (void *)name};
    uint64_t size = store_env_file_size(env);
    struct store_direct *direct;
    struct lmdb_db db;
    MDB_val value;

    if (mdb_get(txn, env->main, &key, &value) != 0 || value.mv_size != DB_BYTES)
        return ERR_CORRUPT;
    db = verify_read_db(value.mv_data);
    direct = mem_alloc(sizeof(*direct) + env->page_size + COPIED_VALUE_MAX);
    *direct = (struct store_direct){
        .v = {.map = env->map.data,
              .size = size,
              .page_bytes = env->page_size,
              .meta.last_page = size / env->page_size - 1,
              .msg = &direct->msg,
              .path = STORE_FILE},
        .tree = {.v = &direct->v,
                 .name = name,
                 .bucket = STORE_KEY,
                 .depth = db.depth},
        .root = db.root,
    };
    CHECK(mdb_env_get_fd(env->mdb, &direct->fd) == 0);
    *out = direct;
    return 0;
}

void store_direct_close(struct store_direct *direct)
{
    if (direct->msg.text[0] != '\0')
        log_error("a damaged page was found in the store",
                  LOG_STR("error", direct->msg.text));
    free(direct);
}

/* ---- early ---- */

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

/* ---- copied ---- */

static int copy_leaf(struct store_direct *direct, struct bytes key)
{
    struct verify *v = &direct->v;
    struct verify_bounds bounds;
    uint64_t leaf;
    int err =
        verify_find_leaf(&direct->tree, direct->root, key, &leaf, &bounds);

    if (err == 0)
        err = verify_mark(v, leaf, direct->tree.name);
    /* Keys that were written in their order are neighbours here, too. */
    if (err < 0 || leaf == direct->leaf)
        return err;
    err = file_read_at(direct->fd, leaf * v->page_bytes, direct->copies,
                       v->page_bytes, v->msg);
    direct->leaf = err == 0 ? leaf : 0;
    return err;
}

int store_copied_get(struct store_direct *direct, struct bytes key,
                     struct bytes *data)
{
    uint8_t *room = direct->copies + direct->v.page_bytes;
    struct verify_place place = {0};
    int err = direct->root == NO_ROOT ? ERR_NOTFOUND : copy_leaf(direct, key);

    if (err == 0)
        err = verify_find_value(&direct->tree, direct->leaf, direct->copies,
                                key, &place);
    if (err < 0)
        return err;
    *data = place.value;
    if (data->data != NULL)
        return 0;
    if (data->len > COPIED_VALUE_MAX) {
        data->data = direct->v.map + place.offset;
        return 0;
    }
    data->data = room;
    return file_read_at(direct->fd, place.offset, room, data->len,
                        &direct->msg);
}
