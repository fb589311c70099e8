/* Counts the live keys in a range of the index, and the bytes of its records. */
#include "index.h"

static void add_leaf_usage(struct mvcc_usage *sum,
                           const struct index_leaf *leaf, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        struct item room;

        mvcc_usage_add(sum, item_usage(item_inspect(&leaf->refs[i], &room),
                                       index_key_len(leaf, i)));
    }
}

struct mvcc_usage index_node_usage(const struct index_node *node)
{
    const struct index_inner *inner = (const void *)node;
    struct mvcc_usage sum = {0};

    if (node->is_leaf) {
        add_leaf_usage(&sum, (const void *)node, node->len);
        return sum;
    }
    for (unsigned i = 0; i < node->len; i++)
        mvcc_usage_add(&sum, inner->below[i]);
    return sum;
}

void index_change_usage(const struct index_path *path, struct mvcc_usage before,
                        struct mvcc_usage after)
{
    /* The difference wraps around if it is negative, and the addition wraps back. */
    mvcc_usage_subtract(&after, before);
    for (unsigned d = 0; d < path->depth; d++)
        mvcc_usage_add(&path->inner[d]->below[path->at[d]], after);
}

/* Adds the usage of all leaves before that of `key`, and returns that leaf. NULL key.data
 * means after all keys. *at is the number of the leaf's keys that sort before `key`. */
static const struct index_leaf *add_leaves_before(const struct index *index,
                                                  struct bytes key,
                                                  struct mvcc_usage *sum,
                                                  unsigned *at)
{
    const struct index_node *node = index->root;
    bool found;

    while (!node->is_leaf) {
        const struct index_inner *inner = (const void *)node;
        unsigned child =
            key.data != NULL ? index_child_for(inner, key) : node->len - 1u;

        for (unsigned i = 0; i < child; i++)
            mvcc_usage_add(sum, inner->below[i]);
        node = inner->children[child];
    }
    *at = key.data != NULL ? index_search((const void *)node, key, &found)
                           : node->len;
    return (const void *)node;
}

/* Reads no item, unlike usage_before. */
static size_t count_before(const struct index *index, struct bytes key)
{
    struct mvcc_usage sum = {0};
    unsigned at;
    const struct index_leaf *leaf = add_leaves_before(index, key, &sum, &at);

    return sum.keys +
           (size_t)__builtin_popcountll(leaf->live & (((uint64_t)1 << at) - 1));
}

static struct mvcc_usage usage_before(const struct index *index,
                                      struct bytes key)
{
    struct mvcc_usage sum = {0};
    unsigned at;
    const struct index_leaf *leaf = add_leaves_before(index, key, &sum, &at);

    add_leaf_usage(&sum, leaf, at);
    return sum;
}

size_t index_count(const struct index *index, struct bytes key,
                   struct bytes end)
{
    size_t before = key.len > 0 ? count_before(index, key) : 0;
    size_t all = count_before(index, end);

    return all > before ? all - before : 0;
}

struct mvcc_usage index_usage(const struct index *index, struct bytes key,
                              struct bytes end)
{
    struct mvcc_usage usage = {0};

    if (end.data != NULL && bytes_cmp(end, key) <= 0)
        return usage;
    usage = usage_before(index, end);
    if (key.len > 0)
        mvcc_usage_subtract(&usage, usage_before(index, key));
    return usage;
}
