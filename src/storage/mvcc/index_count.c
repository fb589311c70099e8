/* Counts the live keys in a range of the index, and the bytes of its records. */
#include "index.h"

/* Returns the usage of a leaf's i-th key, or of an inner node's i-th child. */
static struct mvcc_usage slot_usage(const struct index_node *node, unsigned i)
{
    const struct index_leaf *leaf = (const void *)node;
    struct item room;

    if (!node->is_leaf)
        return ((const struct index_inner *)(const void *)node)->below[i];
    return item_usage(item_inspect(&leaf->refs[i], &room),
                      index_key_len(leaf, i));
}

static struct mvcc_usage usage_of_slots(const struct index_node *node,
                                        unsigned from, unsigned to)
{
    struct mvcc_usage sum = {0};

    for (unsigned i = from; i < to; i++)
        mvcc_usage_add(&sum, slot_usage(node, i));
    return sum;
}

struct mvcc_usage index_node_usage(const struct index_node *node)
{
    return usage_of_slots(node, 0, node->len);
}

void index_change_usage(const struct index_path *path, struct mvcc_usage before,
                        struct mvcc_usage after)
{
    /* The difference wraps around if it is negative, and the addition wraps back. */
    mvcc_usage_subtract(&after, before);
    for (unsigned d = 0; d < path->depth; d++)
        mvcc_usage_add(&path->inner[d]->below[path->at[d]], after);
}

/* Returns the child that has the key's position, or the number of a leaf's keys that sort
 * before it. NULL key.data means after all keys. */
static unsigned slot_of_key(const struct index_node *node, struct bytes key)
{
    bool found;

    if (key.data == NULL)
        return node->is_leaf ? node->len : node->len - 1u;
    return node->is_leaf ? index_search((const void *)node, key, &found)
                         : index_child_for((const void *)node, key);
}

static const struct index_node *child_in_slot(const struct index_node *node,
                                              unsigned i)
{
    return ((const struct index_inner *)(const void *)node)->children[i];
}

/* Adds the usage of the leaves below `node` that precede that of `key`, and returns that leaf. */
static const struct index_node *add_leaves_before(const struct index_node *node,
                                                  struct bytes key,
                                                  struct mvcc_usage *sum)
{
    while (!node->is_leaf) {
        const struct index_inner *inner = (const void *)node;
        unsigned child = slot_of_key(node, key);

        for (unsigned i = 0; i < child; i++)
            mvcc_usage_add(sum, inner->below[i]);
        node = inner->children[child];
    }
    return node;
}

/* Reads no item, unlike usage_before. */
static size_t count_before(const struct index *index, struct bytes key)
{
    struct mvcc_usage sum = {0};
    const struct index_node *node = add_leaves_before(index->root, key, &sum);
    const struct index_leaf *leaf = (const void *)node;
    unsigned at = slot_of_key(node, key);

    return sum.keys +
           (size_t)__builtin_popcountll(leaf->live & (((uint64_t)1 << at) - 1));
}

static struct mvcc_usage usage_before(const struct index_node *node,
                                      struct bytes key)
{
    struct mvcc_usage sum = {0};
    const struct index_node *leaf = add_leaves_before(node, key, &sum);

    mvcc_usage_add(&sum, usage_of_slots(leaf, 0, slot_of_key(leaf, key)));
    return sum;
}

size_t index_count(const struct index *index, struct bytes key,
                   struct bytes end)
{
    size_t before = key.len > 0 ? count_before(index, key) : 0;
    size_t all = count_before(index, end);

    return all > before ? all - before : 0;
}

/* Nothing is added up until the paths to the two ends part, so a small range is cheap. */
struct mvcc_usage index_usage(const struct index *index, struct bytes key,
                              struct bytes end)
{
    const struct index_node *node = index->root;
    struct mvcc_usage usage;
    unsigned first;
    unsigned last;

    if (end.data != NULL && bytes_cmp(end, key) <= 0)
        return (struct mvcc_usage){0};
    for (;; node = child_in_slot(node, first)) {
        first = key.len > 0 ? slot_of_key(node, key) : 0;
        last = slot_of_key(node, end);
        if (node->is_leaf || first != last)
            break;
    }
    usage = usage_of_slots(node, first, last);
    if (node->is_leaf)
        return usage;
    mvcc_usage_add(&usage, usage_before(child_in_slot(node, last), end));
    if (key.len > 0)
        mvcc_usage_subtract(&usage,
                            usage_before(child_in_slot(node, first), key));
    return usage;
}

bool index_key_at_bytes(const struct index *index, struct bytes from,
                        uint64_t bytes, struct buf *key)
{
    const struct index_node *node = index->root;
    const struct index_leaf *leaf;
    unsigned at;

    if (from.len > 0)
        bytes += mvcc_usage_bytes(usage_before(node, from));
    for (;; node = child_in_slot(node, at)) {
        for (at = 0; at < node->len; at++) {
            uint64_t of_slot = mvcc_usage_bytes(slot_usage(node, at));

            if (of_slot >= bytes)
                break;
            bytes -= of_slot;
        }
        if (at == node->len)
            return false;
        if (node->is_leaf)
            break;
    }
    leaf = (const void *)node;
    buf_append(key, leaf->data, node->skip);
    buf_append(key, index_rest(leaf, at).data, index_rest(leaf, at).len);
    return true;
}
