/* Searches and iterates over the index's B+tree. A key's head is the four bytes
 * after the prefix that all keys of its node share; see index.h. */
#include "index.h"

#include "chorad/base/check.h"
#include <endian.h>
#include <stdlib.h>
#include <string.h>

void index_init(struct index *index)
{
    *index = (struct index){0};
    index->root = &index_leaf_new(index, 0)->node;
}

static void close_node(struct index_node *node)
{
    if (node->is_leaf) {
        struct index_leaf *leaf = (void *)node;

        for (unsigned i = 0; i < node->len; i++)
            item_drop(&leaf->refs[i]);
        free(leaf->data);
    } else {
        struct index_inner *inner = (void *)node;

        for (unsigned i = 0; i < node->len; i++) {
            close_node(inner->children[i]);
            if (i > 0)
                free(inner->seps[i - 1]);
        }
    }
    free(node);
}

void index_close(struct index *index)
{
    close_node(index->root);
    index->root = NULL;
}

uint32_t index_head(struct bytes key, size_t skip)
{
    uint32_t head = 0;

    if (key.len >= skip + 4) {
        memcpy(&head, key.data + skip, 4);
        return be32toh(head);
    }
    for (size_t i = 0; i < 4; i++)
        head = head << 8 | (skip + i < key.len ? key.data[skip + i] : 0);
    return head;
}

/* Returns how many heads are below `head`. The binary search is branchless,
 * because mispredictions would dominate for such a short array. */
static unsigned count_below(const uint32_t *heads, unsigned len, uint32_t head)
{
    const uint32_t *base = heads;

    if (len == 0)
        return 0;
    while (len > 1) {
        unsigned half = len / 2;

        base += base[half - 1] < head ? half : 0;
        len -= half;
    }
    return (unsigned)(base - heads) + (*base < head);
}

static struct bytes sep_key(const struct index_sep *sep)
{
    return bytes_of(sep->data, sep->len);
}

/* Prefetches the start of the node, which holds the heads that a search reads,
 * so that the cache misses overlap. */
static void prefetch_node(const struct index_node *node)
{
    for (size_t at = 0; at < offsetof(struct index_leaf, refs); at += 64)
        __builtin_prefetch((const char *)node + at);
}

/* Returns the key without the node's shared prefix, which the key must have.
 * Any key between two separators starts with the bytes that they share. For a
 * node at the tree's edge, index_child_for checks the prefix first. */
static struct bytes from(struct bytes key, size_t skip)
{
    return bytes_of(key.data + skip, key.len - skip);
}

/* Compares a key, which may lack a node's shared prefix, with that prefix. A
 * nonzero result means that the key is below or above all keys of the node. */
static int cmp_shared(struct bytes key, const uint8_t *shared, size_t skip)
{
    return bytes_cmp(bytes_of(key.data, key.len < skip ? key.len : skip),
                     bytes_of(shared, skip));
}

/* The positions [lo, hi) whose head equals that of the searched key. Equal
 * heads do not imply equal keys, even for short keys, because missing bytes
 * count as zeros. */
struct run {
    unsigned lo;
    unsigned hi;
};

static struct run equal_run(const uint32_t *heads, unsigned len, uint32_t head)
{
    unsigned lo = count_below(heads, len, head);
    unsigned hi = lo;

    /* Usually at most one head matches, so check two before a second binary
     * search. */
    while (hi < len && hi < lo + 2 && heads[hi] == head)
        hi++;
    if (hi == lo + 2)
        hi += head == UINT32_MAX ? len - hi
                                 : count_below(heads + hi, len - hi, head + 1);
    return (struct run){lo, hi};
}

unsigned index_search(const struct index_leaf *leaf, struct bytes key,
                      bool *found)
{
    size_t skip = leaf->node.skip;
    uint32_t head = index_head(key, skip);
    struct run run = equal_run(leaf->heads, leaf->node.len, head);

    *found = false;
    while (run.lo < run.hi) {
        unsigned mid = run.lo + (run.hi - run.lo) / 2;
        int cmp = bytes_cmp(from(key, skip), index_rest(leaf, mid));

        if (cmp == 0) {
            *found = true;
            return mid;
        }
        if (cmp > 0)
            run.lo = mid + 1;
        else
            run.hi = mid;
    }
    return run.lo;
}

unsigned index_child_for(const struct index_inner *inner, struct bytes key)
{
    size_t skip = inner->node.skip;
    uint32_t head;
    struct run run;

    if (inner->node.is_edge && inner->node.len > 1) {
        int cmp = cmp_shared(key, inner->seps[0]->data, skip);

        if (cmp != 0)
            return cmp < 0 ? 0 : inner->node.len - 1u;
    }
    head = index_head(key, skip);
    run = equal_run(inner->heads, inner->node.len - 1u, head);

    while (run.lo < run.hi) {
        unsigned mid = run.lo + (run.hi - run.lo) / 2;

        if (bytes_cmp(from(key, skip), from(sep_key(inner->seps[mid]), skip)) >=
            0)
            run.lo = mid + 1;
        else
            run.hi = mid;
    }
    return run.lo;
}

struct index_leaf *index_descend(const struct index *index, struct bytes key,
                                 struct index_path *path)
{
    struct index_node *node = index->root;

    path->depth = 0;
    path->lo[0] = NULL;
    path->hi[0] = NULL;
    while (!node->is_leaf) {
        struct index_inner *inner = (void *)node;
        unsigned at = index_child_for(inner, key);
        unsigned d = path->depth;

        CHECK(d < INDEX_DEPTH_MAX);
        path->inner[d] = inner;
        path->at[d] = at;
        path->lo[d + 1] = at > 0 ? inner->seps[at - 1] : path->lo[d];
        path->hi[d + 1] = at + 1u < node->len ? inner->seps[at] : path->hi[d];
        path->depth = d + 1;
        node = inner->children[at];
    }
    return (void *)node;
}

bool index_finger_seek(const struct index *index, struct index_finger *finger,
                       struct bytes key)
{
    const struct index_sep *hi =
        finger->leaf != NULL ? finger->path.hi[finger->path.depth] : NULL;
    bool found;

    if (finger->leaf == NULL ||
        (hi != NULL && bytes_cmp(key, sep_key(hi)) >= 0))
        finger->leaf = index_descend(index, key, &finger->path);
    finger->at = index_search(finger->leaf, key, &found);
    return found && (finger->leaf->live >> finger->at & 1) != 0;
}

/* As index_descend, but does not record the path. */
static struct index_leaf *leaf_of(const struct index *index, struct bytes key)
{
    struct index_node *node = index->root;

    while (!node->is_leaf) {
        const struct index_inner *inner = (const void *)node;

        node = inner->children[index_child_for(inner, key)];
        prefetch_node(node);
    }
    return (void *)node;
}

struct item *index_find(const struct index *index, struct bytes key,
                        struct item *room)
{
    const struct index_leaf *leaf = leaf_of(index, key);
    bool found;
    unsigned at = index_search(leaf, key, &found);

    return found ? item_inspect(&leaf->refs[at], room) : NULL;
}

/* Returns how many of the leaf's keys are below `end`, which may lack the
 * leaf's shared prefix. */
static unsigned leaf_stop(const struct index_leaf *leaf, struct bytes end)
{
    bool found;
    int cmp;

    if (end.data == NULL || leaf->node.len == 0)
        return leaf->node.len;
    cmp = cmp_shared(end, leaf->data, leaf->node.skip);
    if (cmp != 0)
        return cmp < 0 ? 0 : leaf->node.len;
    return index_search(leaf, end, &found);
}

static void enter_leaf(struct index_cursor *cursor, struct index_leaf *leaf,
                       unsigned at)
{
    if (leaf->next != NULL)
        __builtin_prefetch(leaf->next);
    cursor->leaf = leaf;
    cursor->at = at;
    cursor->stop = leaf_stop(leaf, cursor->end);
}

void index_seek(const struct index *index, struct bytes key, bool after,
                struct bytes end, struct index_cursor *cursor)
{
    struct index_leaf *leaf = leaf_of(index, key);
    bool found;
    unsigned at = index_search(leaf, key, &found);

    cursor->end = end;
    enter_leaf(cursor, leaf, at + (found && after));
}

static struct index_leaf *first_live_leaf(struct index_node *node)
{
    while (!node->is_leaf) {
        const struct index_inner *inner = (const void *)node;
        unsigned i = 0;

        while (inner->below[i].keys == 0)
            i++;
        node = inner->children[i];
    }
    return (void *)node;
}

void index_pass_dead(const struct index *index, struct index_cursor *cursor,
                     struct buf *key)
{
    struct index_path path;

    /* This leaf still has a live key. */
    if (cursor->at < INDEX_FANOUT && cursor->leaf->live >> cursor->at != 0)
        return;
    key->len = 0;
    index_key(cursor, key);
    (void)index_descend(index, bytes_of(key->data, key->len), &path);
    for (unsigned d = path.depth; d-- > 0;) {
        const struct index_inner *inner = path.inner[d];

        for (unsigned i = path.at[d] + 1; i < inner->node.len; i++) {
            if (inner->below[i].keys > 0) {
                enter_leaf(cursor, first_live_leaf(inner->children[i]), 0);
                return;
            }
        }
    }
    /* No live key follows. index_next_leaf takes a `stop` below the leaf's
     * length as the end of the range, and this leaf has at least one key. */
    cursor->at = cursor->stop = 0;
}

/* Loops because a leaf can be empty; see index_edit.c. */
bool index_next_leaf(struct index_cursor *cursor)
{
    while (cursor->at >= cursor->stop) {
        if (cursor->stop < cursor->leaf->node.len || cursor->leaf->next == NULL)
            return false;
        enter_leaf(cursor, cursor->leaf->next, 0);
    }
    return true;
}

void index_key(const struct index_cursor *cursor, struct buf *out)
{
    const struct index_leaf *leaf = cursor->leaf;
    struct bytes rest = index_rest(leaf, cursor->at - 1);

    uint8_t *at = buf_reserve(out, leaf->node.skip + rest.len);

    if (leaf->node.skip > 0)
        memcpy(at, leaf->data, leaf->node.skip);
    if (rest.len > 0)
        memcpy(at + leaf->node.skip, rest.data, rest.len);
    out->len += leaf->node.skip + rest.len;
}

size_t index_shared(const struct index_sep *lo, const struct index_sep *hi)
{
    size_t n = 0;

    if (lo == NULL || hi == NULL)
        return 0;
    while (n < lo->len && n < hi->len && lo->data[n] == hi->data[n])
        n++;
    return n;
}

void index_refence(struct index_inner *inner, const struct index_sep *lo,
                   const struct index_sep *hi)
{
    unsigned n = inner->node.len - 1u;
    size_t skip = index_shared(lo, hi);

    inner->node.is_edge = lo == NULL || hi == NULL;
    if (inner->node.is_edge && n > 0)
        skip = index_shared(inner->seps[0], inner->seps[n - 1]);
    inner->node.skip = (uint32_t)skip;
    for (unsigned i = 0; i < n; i++)
        inner->heads[i] = index_head(sep_key(inner->seps[i]), skip);
}

size_t index_sep_size(const struct index_sep *sep)
{
    return sizeof(*sep) + sep->len;
}
