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

/* Reads no item, unlike usage_within. */
static size_t count_before(const struct index *index, struct bytes key)
{
    const struct index_node *node = index->root;
    unsigned at = slot_of_key(node, key);
    const struct index_leaf *leaf;
    size_t count = 0;

    for (; !node->is_leaf; at = slot_of_key(node, key)) {
        const struct index_inner *inner = (const void *)node;

        for (unsigned i = 0; i < at; i++)
            count += inner->below[i].keys;
        node = inner->children[at];
    }
    leaf = (const void *)node;
    return count +
           (size_t)__builtin_popcountll(leaf->live & (((uint64_t)1 << at) - 1));
}

size_t index_count(const struct index *index, struct bytes key,
                   struct bytes end)
{
    size_t before = key.len > 0 ? count_before(index, key) : 0;
    size_t all = count_before(index, end);

    return all > before ? all - before : 0;
}

/* A short range usually ends in the child in which it begins, which one comparison shows. */
static unsigned slot_of_end(const struct index_node *node, unsigned first,
                            struct bytes end)
{
    const struct index_inner *inner = (const void *)node;

    if (!node->is_leaf && end.data != NULL && first + 1u < node->len &&
        bytes_cmp(end, bytes_of(inner->seps[first]->data,
                                inner->seps[first]->len)) < 0)
        return first;
    return slot_of_key(node, end);
}

/* Returns the usage of the keys in [key, end) below the node. An empty key and NULL end.data
 * leave that side open; any other bound must belong below the node. */
static struct mvcc_usage usage_within(const struct index_node *node,
                                      struct bytes key, struct bytes end,
                                      uint64_t min_bytes)
{
    const struct bytes open = bytes_of(NULL, 0);
    struct mvcc_usage sum;
    unsigned first;
    unsigned last;

    if (key.len == 0 && end.data == NULL)
        return index_node_usage(node);
    first = key.len > 0 ? slot_of_key(node, key) : 0;
    last = slot_of_end(node, first, end);
    if (node->is_leaf)
        return usage_of_slots(node, first, last);
    if (first == last)
        return mvcc_usage_bytes(slot_usage(node, first)) < min_bytes
                   ? (struct mvcc_usage){0}
                   : usage_within(child_in_slot(node, first), key, end,
                                  min_bytes);
    sum =
        usage_of_slots(node, first + (key.len > 0), last + (end.data == NULL));
    if (key.len > 0)
        mvcc_usage_add(&sum,
                       usage_within(child_in_slot(node, first), key, open, 0));
    if (end.data != NULL)
        mvcc_usage_add(&sum,
                       usage_within(child_in_slot(node, last), open, end, 0));
    return sum;
}

struct mvcc_usage index_usage(const struct index *index, struct bytes key,
                              struct bytes end, uint64_t min_bytes)
{
    if (end.data != NULL && bytes_cmp(end, key) <= 0)
        return (struct mvcc_usage){0};
    return usage_within(index->root, key, end, min_bytes);
}

bool index_key_at_bytes(const struct index *index, struct bytes from,
                        uint64_t bytes, struct buf *key)
{
    const struct index_node *node = index->root;
    const struct index_leaf *leaf;
    unsigned at;

    if (from.len > 0)
        bytes += mvcc_usage_bytes(usage_within(node, bytes_of("", 0), from, 0));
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
