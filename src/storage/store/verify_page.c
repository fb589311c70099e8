/* Validates the meta pages, B+tree pages and overflow pages of an LMDB file. */
#include "verify.h"

#include "chorad/base/be.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define INTEGER_KEYS 0x08u /* MDB_INTEGERKEY */
#define PROGRESS_PAGES 1024

void verify_blame(struct verify *v, const char *fmt, ...)
{
    char what[256];
    va_list args;

    va_start(args, fmt);
    (void)vsnprintf(what, sizeof(what), fmt, args);
    va_end(args);
    (void)err_set(v->msg, ERR_CORRUPT, "%s: %s", v->path, what);
}

static uint16_t read_u16(const uint8_t *in)
{
    return (uint16_t)(in[0] | in[1] << 8);
}

/* ---- meta pages ---- */

struct lmdb_db verify_read_db(const uint8_t *in)
{
    return (struct lmdb_db){
        .pad = le_get_u32(in),
        .flags = read_u16(in + 4),
        .depth = read_u16(in + 6),
        .branches = le_get_u64(in + 8),
        .leaves = le_get_u64(in + 16),
        .overflows = le_get_u64(in + 24),
        .entries = le_get_u64(in + 32),
        .root = le_get_u64(in + 40),
    };
}

static int read_meta_page(struct verify *v, uint64_t at, struct lmdb_meta *meta)
{
    const uint8_t *page = v->map + at;
    const uint8_t *in = page + PAGE_HEAD;

    if (v->size < at + PAGE_HEAD + META_BYTES)
        return verify_damaged(
            v, "the file is truncated: it has %" PRIu64 " bytes", v->size);
    /* Detect another version of LMDB's file format. The one after format 1 has
     * a page header that is 8 bytes longer, so its magic number is at in +
     * 8. */
    if (le_get_u32(in) == META_MAGIC ? le_get_u32(in + 4) != META_VERSION
                                     : le_get_u32(in + 8) == META_MAGIC)
        return verify_damaged(v, "not LMDB data format 1: another version of "
                                 "LMDB wrote the file, or it is damaged");
    if ((read_u16(page + 10) & PAGE_META) == 0 || le_get_u32(in) != META_MAGIC)
        return verify_damaged(v, "byte %" PRIu64 ": not an LMDB meta page", at);
    meta->map_bytes = le_get_u64(in + 16);
    meta->free = verify_read_db(in + 24);
    meta->main = verify_read_db(in + 24 + DB_BYTES);
    meta->last_page = le_get_u64(in + 24 + 2 * DB_BYTES);
    meta->txn = le_get_u64(in + 24 + 2 * DB_BYTES + 8);
    return 0;
}

/* Checks the transaction IDs of the two meta pages. Transactions write the
 * pages alternately, and page 0 has the even IDs. With a damaged ID, an old
 * state could pass for the newest one. */
static bool are_in_turn(uint64_t first, uint64_t second)
{
    if (first == 0 && second == 0)
        return true; /* a new file */
    return first > second ? first == second + 1 && first % 2 == 0
                          : second == first + 1 && second % 2 == 1;
}

/* The first meta page specifies the page size, which is the offset of the
 * second. */
int verify_metas(struct verify *v)
{
    struct lmdb_meta second;
    uint32_t bytes;
    int err = read_meta_page(v, 0, &v->meta);

    if (err < 0)
        return err;
    bytes = v->meta.free.pad;
    if (bytes < 512 || bytes > 65536 || (bytes & (bytes - 1)) != 0)
        return verify_damaged(v, "invalid page size of %u bytes", bytes);
    v->page_bytes = bytes;
    err = read_meta_page(v, bytes, &second);
    if (err < 0)
        return err;
    if (second.free.pad != bytes || !are_in_turn(v->meta.txn, second.txn))
        return verify_damaged(v, "the meta pages are inconsistent");
    v->older = second.txn > v->meta.txn ? v->meta : second;
    if (second.txn > v->meta.txn)
        v->meta = second;
    /* The flags select the key order. With the wrong order, lookups would
     * fail. */
    if (v->meta.main.flags != 0)
        return verify_damaged(v,
                              "meta: the main database has invalid flags %#x",
                              v->meta.main.flags);
    /* Flags other than INTEGER_KEYS can make LMDB abort when it writes. The
     * high byte holds the file's options, and is not checked. */
    if ((v->meta.free.flags & 0xffu) != INTEGER_KEYS)
        return verify_damaged(v, "meta: the free list has invalid flags %#x",
                              v->meta.free.flags);
    if (v->meta.last_page < 1 || v->meta.last_page >= v->meta.map_bytes / bytes)
        return verify_damaged(v, "meta: invalid last page number %" PRIu64,
                              v->meta.last_page);
    return 0;
}

/* ---- pages ---- */

int verify_mark(struct verify *v, uint64_t page, const char *what)
{
    uint8_t bit = (uint8_t)(1u << page % 8);

    if (page < 2 || page > v->meta.last_page)
        return verify_damaged(v, "%s: page %" PRIu64 " is out of range", what,
                              page);
    if (v->seen == NULL)
        return 0;
    if (v->seen[page / 8] & bit)
        return verify_damaged(
            v, "page %" PRIu64 ": referenced twice, or both in use and free",
            page);
    v->seen[page / 8] |= bit;
    return ++v->done % PROGRESS_PAGES == 0 ? verify_report(v) : 0;
}

/* Marks the page as used, and sets *out to its bytes. Checks that it is within
 * the file and has the right page number. */
static int open_page(struct verify_tree *t, uint64_t id, const uint8_t **out)
{
    struct verify *v = t->v;
    int err = verify_mark(v, id, t->name);

    if (err < 0)
        return err;
    if ((id + 1) * v->page_bytes > v->size)
        return verify_damaged(
            v, "the file is truncated: page %" PRIu64 " is missing", id);
    *out = v->map + id * v->page_bytes;
    if (le_get_u64(*out) != id)
        return verify_damaged(
            v, "page %" PRIu64 ": its header has page number %" PRIu64, id,
            le_get_u64(*out));
    return 0;
}

/* Verifies the overflow pages of a value, and sets *data to the value. There
 * can be more pages than the value needs, if it has replaced a longer one. */
static int open_overflow(struct verify_tree *t, uint64_t id, uint32_t len,
                         struct bytes *data)
{
    struct verify *v = t->v;
    uint64_t needed = (PAGE_HEAD - 1 + (uint64_t)len) / v->page_bytes + 1;
    const uint8_t *page;
    uint32_t pages;
    int err;

    if (t->no_overflows) {
        if (id > v->meta.last_page || needed > v->meta.last_page - id + 1)
            return ERR_CORRUPT;
        *data = bytes_of(v->map + id * v->page_bytes + PAGE_HEAD, len);
        return 0;
    }
    err = open_page(t, id, &page);
    if (err < 0)
        return err;
    pages = le_get_u32(page + 12);
    if (read_u16(page + 10) != PAGE_OVERFLOW || pages < needed ||
        pages > v->meta.last_page - id + 1)
        return verify_damaged(
            v, "page %" PRIu64 ": not the start of %" PRIu64 " overflow pages",
            id, needed);
    for (uint32_t i = 1; i < pages; i++) {
        err = verify_mark(v, id + i, t->name);
        if (err < 0)
            return err;
    }
    if ((id + needed) * v->page_bytes > v->size)
        return verify_damaged(
            v, "the file is truncated: page %" PRIu64 " is missing",
            id + needed - 1);
    t->is.overflows += pages;
    *data = bytes_of(page + PAGE_HEAD, len);
    return 0;
}

/* ---- trees ---- */

int verify_get_node(const struct verify_tree *t, uint64_t id,
                    const uint8_t *page, unsigned i, struct lmdb_node *node)
{
    uint32_t bytes = t->v->page_bytes;
    uint32_t at = read_u16(page + PAGE_HEAD + (size_t)i * 2);
    uint32_t klen;

    if (at < read_u16(page + 14) || at + NODE_HEAD > bytes)
        return verify_damaged(
            t->v, "page %" PRIu64 ": node %u extends outside the page", id, i);
    klen = read_u16(page + at + 6);
    if (at + NODE_HEAD + klen > bytes)
        return verify_damaged(
            t->v, "page %" PRIu64 ": node %u extends outside the page", id, i);
    node->size = le_get_u32(page + at);
    node->flags = read_u16(page + at + 4);
    node->key = bytes_of(page + at + NODE_HEAD, klen);
    node->data = node->key.data + klen;
    node->room = bytes - at - NODE_HEAD - klen;
    return 0;
}

static int compare_keys(const struct verify_tree *t, struct bytes a,
                        struct bytes b)
{
    if (t->numbers && a.len == 8 && b.len == 8) {
        uint64_t x = le_get_u64(a.data);
        uint64_t y = le_get_u64(b.data);

        return x < y ? -1 : x > y;
    }
    return bytes_cmp(a, b);
}

static int check_key(const struct verify_tree *t, uint64_t id, unsigned i,
                     struct bytes key, struct bytes last,
                     const struct verify_bounds *bounds)
{
    bool out_of_order = last.data != NULL && compare_keys(t, last, key) >= 0;
    bool elsewhere =
        (bounds->min.data != NULL && compare_keys(t, key, bounds->min) < 0) ||
        (bounds->max.data != NULL && compare_keys(t, key, bounds->max) >= 0);

    if (key.len == 0 || key.len > STORE_MAX_KEY)
        return verify_damaged(t->v,
                              "page %" PRIu64
                              ": node %u has an invalid key size of %zu bytes",
                              id, i, key.len);
    if (out_of_order || elsewhere)
        return verify_damaged(t->v,
                              "page %" PRIu64 ": the key of node %u is "
                              "out of order",
                              id, i);
    return 0;
}

static int visit_leaf_node(struct verify_tree *t, uint64_t id, unsigned i,
                           const struct lmdb_node *node)
{
    struct bytes data = {node->data, node->size};
    size_t here = node->flags & NODE_BIG ? 8 : node->size;

    if (node->flags > NODE_DATABASE || here > node->room)
        return verify_damaged(t->v,
                              "page %" PRIu64
                              ": the value of node %u extends outside the page",
                              id, i);
    if (t->bucket == STORE_KEY && t->v->before_record != NULL)
        t->v->before_record(t->v->config->arg, node->key);
    if (node->flags & NODE_BIG) {
        int err = open_overflow(t, le_get_u64(node->data), node->size, &data);

        if (err < 0)
            return err;
    }
    t->is.entries++;
    return t->node(t, id, node->key, data, node->flags);
}

size_t verify_node_bytes(const struct lmdb_node *node)
{
    size_t here = node->flags & NODE_BIG ? 8 : node->size;

    return (NODE_HEAD + node->key.len + here + 1) & ~(size_t)1;
}

static int verify_leaf(struct verify_tree *t, uint64_t id, const uint8_t *page,
                       unsigned count, const struct verify_bounds *bounds)
{
    struct bytes last = {0};
    size_t used = 0;
    int err = 0;

    t->is.leaves++;
    for (unsigned i = 0; i < count && err == 0; i++) {
        struct lmdb_node node;

        err = verify_get_node(t, id, page, i, &node);
        if (err == 0)
            err = check_key(t, id, i, node.key, last, bounds);
        if (err == 0)
            err = visit_leaf_node(t, id, i, &node);
        if (err == 0)
            used += verify_node_bytes(&node);
        last = node.key;
    }
    /* LMDB packs nodes without gaps, so unused bytes mean that a node is
     * missing. */
    if (err == 0 && used != t->v->page_bytes - read_u16(page + 14))
        return verify_damaged(t->v, "page %" PRIu64 ": nodes are missing", id);
    return err;
}

static int verify_page(struct verify_tree *t, uint64_t id,
                       const struct verify_bounds *bounds, unsigned depth);

uint64_t verify_child_page(const struct lmdb_node *node)
{
    return node->size | (uint64_t)node->flags << 32;
}

/* Counts a leaf without reading it. It is still marked, to detect a page that
 * is both used and free. */
static int pass_leaf(struct verify_tree *t, uint64_t id)
{
    int err = verify_mark(t->v, id, t->name);

    if (err == 0 && (id + 1) * t->v->page_bytes > t->v->size)
        err = verify_damaged(
            t->v, "the file is truncated: page %" PRIu64 " is missing", id);
    t->is.leaves++;
    return err;
}

/* Requests all children of a branch page, so that the disk reads them
 * concurrently. */
static void fetch_branches(const struct verify_tree *t, uint64_t id,
                           const uint8_t *page, unsigned count)
{
    const struct verify *v = t->v;
    struct lmdb_node node;

    for (unsigned i = 0; i < count; i++) {
        if (verify_get_node(t, id, page, i, &node) < 0)
            return;
        if (verify_child_page(&node) < v->size / v->page_bytes)
            store_request_pages(
                bytes_of(v->map + verify_child_page(&node) * v->page_bytes,
                         v->page_bytes));
    }
}

static int verify_branch(struct verify_tree *t, uint64_t id,
                         const uint8_t *page, unsigned count,
                         const struct verify_bounds *bounds, unsigned depth)
{
    struct lmdb_node next;
    struct bytes last = {0};
    int err = verify_get_node(t, id, page, 0, &next);

    t->is.branches++;
    if (t->no_leaves && depth + 1 < t->depth)
        fetch_branches(t, id, page, count);
    for (unsigned i = 0; i < count && err == 0; i++) {
        struct lmdb_node node = next;
        struct verify_bounds below = {i == 0 ? bounds->min : node.key,
                                      bounds->max};

        if (i + 1 < count) {
            err = verify_get_node(t, id, page, i + 1, &next);
            if (err == 0)
                err = check_key(t, id, i + 1, next.key, last, bounds);
            last = next.key;
            below.max = next.key;
        }
        if (err < 0)
            break;
        /* The last leaf, which has no upper bound, is always verified now,
         * because LMDB appends to it. */
        if (t->no_leaves && depth + 1 == t->depth && below.max.data != NULL)
            err = pass_leaf(t, verify_child_page(&node));
        else
            err = verify_page(t, verify_child_page(&node), &below, depth + 1);
    }
    return err;
}

int verify_count_nodes(struct verify_tree *t, uint64_t id, const uint8_t *page,
                       unsigned *count)
{
    unsigned lower = read_u16(page + 12);
    unsigned upper = read_u16(page + 14);

    *count = (lower - PAGE_HEAD) / 2;
    if (lower < PAGE_HEAD + 2 || lower % 2 != 0 || lower > upper ||
        upper > t->v->page_bytes)
        return verify_damaged(
            t->v, "page %" PRIu64 ": the page header is damaged", id);
    return 0;
}

/* Opens a branch or leaf page, and returns its flags and its number of
 * nodes. */
static int open_nodes(struct verify_tree *t, uint64_t id, const uint8_t **page,
                      unsigned *flags, unsigned *count)
{
    int err = open_page(t, id, page);

    if (err < 0)
        return err;
    *flags = read_u16(*page + 10);
    return verify_count_nodes(t, id, *page, count);
}

static int verify_page(struct verify_tree *t, uint64_t id,
                       const struct verify_bounds *bounds, unsigned depth)
{
    const uint8_t *page;
    unsigned flags;
    unsigned count;
    int err;

    /* An LMDB cursor supports 32 levels. The limit also bounds this
     * recursion. */
    if (depth > t->depth || depth > DEPTH_MAX)
        return verify_damaged(
            t->v, "page %" PRIu64 ": the tree exceeds its recorded depth", id);
    err = open_nodes(t, id, &page, &flags, &count);
    if (err < 0)
        return err;
    /* All leaves are at one depth. */
    if (flags == PAGE_LEAF && depth == t->depth)
        return verify_leaf(t, id, page, count, bounds);
    if (flags == PAGE_BRANCH && depth < t->depth)
        return verify_branch(t, id, page, count, bounds, depth);
    return verify_damaged(
        t->v, "page %" PRIu64 ": invalid flags %#x at depth %u of %u", id,
        flags, depth, t->depth);
}

/* Compares the counts that were found with those that LMDB has recorded. Only
 * this detects a subtree that is missing. */
static bool are_counts_right(const struct verify_tree *t,
                             const struct lmdb_db *db)
{
    if (t->is.branches != db->branches || t->is.leaves != db->leaves ||
        (db->root == NO_ROOT && db->depth != 0))
        return false;
    return t->no_leaves ||
           (t->is.overflows == db->overflows && t->is.entries == db->entries);
}

int verify_tree(struct verify_tree *t, const struct lmdb_db *db)
{
    const struct verify_bounds all = {{0}, {0}};
    int err = 0;

    t->is = (struct lmdb_db){0};
    t->depth = db->depth;
    if (db->root != NO_ROOT)
        err = verify_page(t, db->root, &all, 1);
    if (err < 0)
        return err;
    if (!are_counts_right(t, db))
        return verify_damaged(
            t->v,
            "%s: found %" PRIu64 " records in %" PRIu64
            " pages, but the header specifies %" PRIu64 " in %" PRIu64,
            t->name, t->is.entries,
            t->is.branches + t->is.leaves + t->is.overflows, db->entries,
            db->branches + db->leaves + db->overflows);
    return 0;
}

/* ---- one leaf ---- */

struct branch {
    uint64_t id;
    const uint8_t *page;
    unsigned count;
};

/* Finds the last child whose key is <= `key`, and narrows `bounds` to that
 * child. */
static int choose_child(struct verify_tree *t, const struct branch *in,
                        struct bytes key, struct verify_bounds *bounds,
                        uint64_t *child)
{
    unsigned lo = 0;
    unsigned hi = in->count;
    struct lmdb_node node;
    int err = verify_get_node(t, in->id, in->page, 0, &node);

    if (err == 0)
        *child = verify_child_page(&node);
    while (err == 0 && hi - lo > 1) {
        unsigned mid = lo + (hi - lo) / 2;

        err = verify_get_node(t, in->id, in->page, mid, &node);
        if (err < 0)
            break;
        if (bytes_cmp(node.key, key) <= 0) {
            lo = mid;
            bounds->min = node.key;
            *child = verify_child_page(&node);
        } else {
            hi = mid;
            bounds->max = node.key;
        }
    }
    return err;
}

int verify_find_leaf(struct verify_tree *t, uint64_t root, struct bytes key,
                     uint64_t *leaf, struct verify_bounds *bounds)
{
    unsigned flags;
    int err = 0;

    *leaf = root;
    *bounds = (struct verify_bounds){{0}, {0}};
    for (unsigned depth = 1; err == 0 && depth < t->depth; depth++) {
        struct branch in = {.id = *leaf};

        err = open_nodes(t, in.id, &in.page, &flags, &in.count);
        if (err == 0 && flags != PAGE_BRANCH)
            err = verify_damaged(t->v, "page %" PRIu64 ": not a branch page",
                                 in.id);
        if (err == 0)
            err = choose_child(t, &in, key, bounds, leaf);
    }
    return err;
}

int verify_one_leaf(struct verify_tree *t, uint64_t leaf,
                    const struct verify_bounds *bounds)
{
    return verify_page(t, leaf, bounds, t->depth);
}
