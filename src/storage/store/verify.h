/* Describes LMDB's file format (version 0.9, 64 bit, little endian) for verify*.c.
 *
 *   page, 16 bytes   number u64 | pad u16 | flags u16 | lower u16 | upper u16
 *                    (an overflow page has its page count, u32, in place of
 *                    the last two); then (lower - 16) / 2 offsets of nodes, u16
 *   node, 8 bytes    lo u16 | hi u16 | flags u16 | key bytes u16; key, data
 *                    a leaf's: lo, hi are the data's length; flag 1: the data
 *                    is the number of an overflow page; flag 2: a database
 *                    a branch's: lo, hi, flags are a page number; the first
 *                    key is empty and counts as less than all
 *   database, 48     pad u32 | flags u16 | depth u16 | branch, leaf, overflow
 *                    pages, entries, root: u64 each; root ~0: it is empty
 *   meta, at 16      0xBEEFC0DE u32 | version 1 u32 | address u64 | map u64 |
 *                    database of free pages (its pad: the page size) |
 *                    main database | last page u64 | transaction u64
 *
 * Pages 0 and 1 are meta pages; the newer transaction's applies. The list of
 * free pages: by transaction, {count u64, page numbers u64 descending}. */
#ifndef CHORAD_STORE_VERIFY_H
#define CHORAD_STORE_VERIFY_H

#include "internal.h"

#define PAGE_HEAD 16u
#define NODE_HEAD 8u
#define NODE_OFFSET_BYTES 2u
#define DB_BYTES 48u
#define META_BYTES (24u + 2 * DB_BYTES + 16u)
#define META_MAGIC 0xBEEFC0DEu
#define META_VERSION 1u
#define NO_ROOT UINT64_MAX
#define DEPTH_MAX 32

enum { PAGE_BRANCH = 1, PAGE_LEAF = 2, PAGE_OVERFLOW = 4, PAGE_META = 8 };
enum { NODE_BIG = 1, NODE_DATABASE = 2 };

struct lmdb_db {
    uint32_t pad;
    uint16_t flags;
    uint16_t depth;
    uint64_t branches;
    uint64_t leaves;
    uint64_t overflows;
    uint64_t entries;
    uint64_t root;
};

struct lmdb_node {
    uint32_t size; /* the fields lo and hi */
    uint16_t flags;
    struct bytes key;
    const uint8_t *data;
    size_t room; /* bytes from `data` to the end of the page */
};

struct lmdb_meta {
    uint64_t map_bytes;
    struct lmdb_db free;
    struct lmdb_db main;
    uint64_t last_page;
    uint64_t txn;
};

struct verify {
    const uint8_t *map;
    uint64_t size; /* of the file */
    uint32_t page_bytes;
    struct lmdb_meta meta;
    struct lmdb_meta older;
    unsigned buckets; /* found in the main database */
    uint8_t *seen;    /* a bit per page; NULL when checking single leaves */
    const struct store_verify *config;
    uint64_t done; /* pages */
    struct errmsg *msg;
    const char *path;
    /* Optional. Called with config->arg for each record of the key bucket, before its value is read. */
    void (*before_record)(void *arg, struct bytes key);
};

/* The state of verifying one B+tree. `is` holds the counts found so far. */
struct verify_tree {
    struct verify *v;
    const char *name;
    enum store_bucket bucket; /* STORE_BUCKETS: one of LMDB's own trees */
    struct lmdb_db is;
    bool numbers;      /* keys are u64 in host byte order */
    bool no_leaves;    /* only count the leaves; read just the last one */
    bool no_overflows; /* locate overflow pages, but do not read them */
    uint16_t depth;    /* from the tree's database record */
    /* Called for each node of a leaf. Returns 0 or an error. */
    int (*node)(struct verify_tree *tree, uint64_t page, struct bytes key,
                struct bytes data, uint16_t flags);
};

/* The key bucket, as one transaction sees it. */
struct store_direct {
    struct verify v;
    struct verify_tree tree;
    struct errmsg msg;
    uint64_t root;
    uint64_t requested_branch; /* by the latest store_prefetch_find */
};

/* direct.c: reads the key bucket's database record, as `txn` sees it. ERR_CORRUPT. */
int store_direct_describe(const struct store_env *env, MDB_txn *txn,
                          struct lmdb_db *db);

/* Sets the message to "<path>: <what>". */
void verify_blame(struct verify *v, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

/* As verify_blame, and yields ERR_CORRUPT. A macro, so that the static analyzer sees
 * the error. */
#define verify_damaged(v, ...) (verify_blame((v), __VA_ARGS__), ERR_CORRUPT)

/* Calls the progress callback, and returns its result. */
int verify_report(struct verify *v);

/* verify_page.c: validates the meta pages and sets v->meta and v->older. */
int verify_metas(struct verify *v);
struct lmdb_db verify_read_db(const uint8_t *in);
/* Validates the header of a branch or leaf page, which has at least one node. */
int verify_count_nodes(struct verify_tree *t, uint64_t id, const uint8_t *page,
                       unsigned *count);
/* Decodes node i, and checks that its header and key are within the page. */
int verify_get_node(const struct verify_tree *t, uint64_t id,
                    const uint8_t *page, unsigned i, struct lmdb_node *node);
/* Returns the bytes that a leaf's node occupies in its page, without its offset. */
size_t verify_node_bytes(const struct lmdb_node *node);
/* Returns the page number in a branch's node. */
uint64_t verify_child_page(const struct lmdb_node *node);
/* Verifies a tree: each page has the right number and is used once, the keys are in
 * order, and the counts match `db`. */
int verify_tree(struct verify_tree *tree, const struct lmdb_db *db);
/* Verifies all buckets and the free list, and that no page is used twice. */
int verify_trees(struct verify *v);

/* Keys must be >= min and < max. NULL data means unbounded. */
struct verify_bounds {
    struct bytes min;
    struct bytes max;
};
/* Finds the leaf that the key belongs to, and its bounds. The branch pages must already
 * be verified. */
int verify_find_leaf(struct verify_tree *tree, uint64_t root, struct bytes key,
                     uint64_t *leaf, struct verify_bounds *bounds);
/* prefetch.c: as verify_find_leaf, but requests the lowest branch before it reads it. */
int store_prefetch_find(struct store_direct *direct, struct bytes key,
                        uint64_t *leaf, struct verify_bounds *bounds);
/* Verifies one leaf and its overflow pages. */
int verify_one_leaf(struct verify_tree *tree, uint64_t leaf,
                    const struct verify_bounds *bounds);

/* Marks the page as used or free. ERR_CORRUPT if it is out of range or already
 * marked. */
int verify_mark(struct verify *v, uint64_t page, const char *what);

#endif
