/* Measures the slack of the key bucket: the bytes of the pages that a defragmentation
 * would save by filling the leaves that compactions have left partly empty.
 *
 * A defragmentation appends the records in revision order, and starts a new leaf when the
 * next record does not fit. The result depends on that order: a record of 1,950 bytes
 * takes half a page beside its like, but a whole page between a few small ones. A sum of
 * the records' lengths can therefore be too low by almost half. This file instead repeats
 * the packing on a sample of the leaves, which is spread evenly over the tree.
 *
 * Pages are read with pread, so that they do not count as resident memory. A leaf may not
 * be verified yet (check.c), so each node is validated before it is used. */
#include "verify.h"

#include "chorad/base/check.h"
#include "chorad/base/file.h"
#include <fcntl.h>
#include <stdlib.h>

#define SAMPLE_LEAVES 512
/* Leaves are sampled in runs of at least this many neighbors, because the unused end of a
 * leaf depends on the first record of the next one. */
#define RUN_LEAVES 8

struct sampler {
    struct verify_tree tree;
    int fd;
    uint32_t room; /* the unused bytes of the leaf that is being packed */
};

/* An estimate for a subtree. */
struct leaf_counts {
    double now;
    double packed;
};

struct sampled_page {
    uint64_t id;
    unsigned depth;
    unsigned budget; /* the leaves to read below it */
    uint8_t *bytes;
    unsigned nodes;
};

static int sample_page(struct sampler *s, struct sampled_page page,
                       struct leaf_counts *counts);

static int pack_leaf(struct sampler *s, const struct sampled_page *page,
                     struct leaf_counts *counts)
{
    const uint32_t capacity = s->tree.v->page_bytes - PAGE_HEAD;
    uint64_t packed = 0;

    for (unsigned i = 0; i < page->nodes; i++) {
        struct lmdb_node node;
        size_t bytes;
        int err = verify_get_node(&s->tree, page->id, page->bytes, i, &node);

        if (err < 0)
            return err;
        bytes = verify_node_bytes(&node) + NODE_OFFSET_BYTES;
        if (bytes > capacity)
            return ERR_CORRUPT;
        if (bytes > s->room) {
            packed += s->room;
            s->room = capacity;
        }
        s->room -= (uint32_t)bytes;
        packed += bytes;
    }
    *counts = (struct leaf_counts){1, (double)packed / capacity};
    return 0;
}

/* Chooses `n` children: one run of leaves, or branches at even distances. */
static int choose_children(const struct sampler *s,
                           const struct sampled_page *page, unsigned n,
                           uint64_t *ids)
{
    const uint32_t page_bytes = s->tree.v->page_bytes;
    bool has_leaves = page->depth + 1 == s->tree.depth;

    for (unsigned i = 0; i < n; i++) {
        unsigned at = has_leaves ? (page->nodes - n) / 2 + i
                                 : (2 * i + 1) * page->nodes / (2 * n);
        struct lmdb_node node;
        int err = verify_get_node(&s->tree, page->id, page->bytes, at, &node);

        if (err < 0)
            return err;
        ids[i] = verify_child_page(&node);
        if (ids[i] >= s->tree.v->size / page_bytes)
            return ERR_CORRUPT;
        /* The disk then reads the children concurrently. */
        (void)posix_fadvise(s->fd, (off_t)(ids[i] * page_bytes), page_bytes,
                            POSIX_FADV_WILLNEED);
    }
    return 0;
}

static int sample_branch(struct sampler *s, const struct sampled_page *page,
                         struct leaf_counts *counts)
{
    unsigned wanted = page->depth + 1 == s->tree.depth
                          ? page->budget
                          : page->budget / RUN_LEAVES;
    unsigned n = wanted < page->nodes ? wanted : page->nodes;
    uint64_t ids[SAMPLE_LEAVES];
    int err = choose_children(s, page, n, ids);

    *counts = (struct leaf_counts){0};
    for (unsigned i = 0; i < n && err == 0; i++) {
        const struct sampled_page child = {
            .id = ids[i], .depth = page->depth + 1, .budget = page->budget / n};
        struct leaf_counts below = {0};

        err = sample_page(s, child, &below);
        counts->now += below.now * page->nodes / n;
        counts->packed += below.packed * page->nodes / n;
    }
    return err;
}

static int sample_page(struct sampler *s, struct sampled_page page,
                       struct leaf_counts *counts)
{
    const uint32_t page_bytes = s->tree.v->page_bytes;
    int err;

    page.bytes = mem_alloc(page_bytes);
    err =
        file_read_at(s->fd, page.id * page_bytes, page.bytes, page_bytes, NULL);
    if (err == 0)
        err = verify_count_nodes(&s->tree, page.id, page.bytes, &page.nodes);
    if (err == 0)
        err = page.depth < s->tree.depth ? sample_branch(s, &page, counts)
                                         : pack_leaf(s, &page, counts);
    free(page.bytes);
    return err;
}

static uint64_t slack_of(const struct store_env *env, const struct lmdb_db *db)
{
    struct errmsg msg;
    struct verify v = {.size = store_env_file_size(env),
                       .page_bytes = env->page_size,
                       .msg = &msg,
                       .path = STORE_FILE};
    struct sampler s = {.tree = {.v = &v, .depth = db->depth}};
    const struct sampled_page root = {
        .id = db->root, .depth = 1, .budget = SAMPLE_LEAVES};
    struct leaf_counts counts = {0};
    double saved_pages;

    CHECK(mdb_env_get_fd(env->mdb, &s.fd) == 0);
    /* The page check, the scrub and reads report damage. */
    if (db->root == NO_ROOT || db->depth > DEPTH_MAX ||
        sample_page(&s, root, &counts) < 0 || counts.packed >= counts.now)
        return 0;
    saved_pages =
        (double)(db->leaves + db->branches) * (1 - counts.packed / counts.now);
    return (uint64_t)saved_pages * env->page_size;
}

uint64_t store_measure_slack(const struct store_env *env)
{
    uint64_t slack = 0;
    struct lmdb_db db;
    MDB_txn *txn;

    if (mdb_txn_begin(env->mdb, NULL, MDB_RDONLY, &txn) != 0)
        return 0;
    if (store_direct_describe(env, txn, &db) == 0)
        slack = slack_of(env, &db);
    mdb_txn_abort(txn);
    return slack;
}
