/* Bulk-loads the index from sorted keys: full leaves first, then each level of
 * inner nodes. */
#include "index.h"

#include <stdlib.h>

static struct index_leaf *last_leaf(const struct index_build *build)
{
    return build->n > 0 ? (void *)build->nodes[build->n - 1] : NULL;
}

/* Appends a leaf. `sep` separates it from the previous one, and is NULL for the
 * first. */
static void put_leaf(struct index_build *build, struct index_leaf *leaf,
                     struct index_sep *sep)
{
    struct index_leaf *left = last_leaf(build);

    leaf->prev = left;
    if (left != NULL)
        left->next = leaf;
    if (build->n == build->cap) {
        build->cap = build->cap == 0 ? 64 : build->cap * 2;
        build->nodes =
            mem_realloc(build->nodes, build->cap * sizeof(build->nodes[0]));
        build->seps =
            mem_realloc(build->seps, build->cap * sizeof(build->seps[0]));
    }
    build->nodes[build->n] = &leaf->node;
    build->seps[build->n++] = sep;
}

/* Returns true if the leaf can take no more keys without needing a split. */
static bool is_filled(const struct index_leaf *leaf)
{
    return leaf->node.len == INDEX_FANOUT - 1 || index_leaf_full(leaf);
}

/* The last leaf stores whole keys, because its shared prefix is known only once
 * it has a separator on its right. */
void index_build_add(struct index_build *build, struct bytes key,
                     const struct item *item)
{
    struct index_leaf *leaf = last_leaf(build);
    struct index_sep *sep = NULL;
    size_t room = 0;

    if (leaf != NULL && is_filled(leaf)) {
        room = leaf->starts[leaf->node.len]; /* expect a similar size */
        sep = index_leaf_sep(&build->index, leaf, leaf->node.len - 1u, key);
        index_leaf_refence(&build->index, leaf, build->seps[build->n - 1], sep);
        leaf = NULL;
    }
    if (leaf == NULL) {
        leaf = index_leaf_new(&build->index, room);
        put_leaf(build, leaf, sep);
    }
    index_leaf_insert(&build->index, leaf, leaf->node.len, key, item);
}

void index_build_join(struct index_build *build, struct index_build *more)
{
    for (size_t i = 0; i < more->n; i++) {
        const struct index_leaf *left = last_leaf(build);
        struct index_leaf *leaf = (void *)more->nodes[i];
        struct index_sep *sep = more->seps[i];

        /* The first leaf of `more` has no shared prefix, so its suffixes are
         * whole keys. */
        if (i == 0 && left != NULL)
            sep = index_leaf_sep(&build->index, left, left->node.len - 1u,
                                 index_rest(leaf, 0));
        put_leaf(build, leaf, sep);
    }
    build->index.len += more->index.len;
    build->index.memory += more->index.memory;
    free(more->nodes);
    free(more->seps);
    *more = (struct index_build){0};
}

/* Creates the parent of the nodes [from, to). It takes over the separators
 * between them. The separator to their left moves up to the next level. */
static struct index_node *put_above(struct index_build *build, size_t from,
                                    size_t to)
{
    struct index_inner *inner = mem_alloc(sizeof(*inner));

    inner->node = (struct index_node){.len = (uint16_t)(to - from)};
    for (size_t i = from; i < to; i++) {
        inner->children[i - from] = build->nodes[i];
        inner->below[i - from] = index_node_usage(build->nodes[i]);
        if (i > from)
            inner->seps[i - from - 1] = build->seps[i];
    }
    build->index.memory += sizeof(*inner);
    return &inner->node;
}

/* Computes each node's shared prefix and heads, which depend on the separators
 * on both of its sides. */
static void fence_level(struct index_build *build)
{
    for (size_t i = 0; i < build->n; i++) {
        const struct index_sep *lo = build->seps[i];
        const struct index_sep *hi =
            i + 1 < build->n ? build->seps[i + 1] : NULL;

        if (build->nodes[i]->is_leaf)
            index_leaf_refence(&build->index, (void *)build->nodes[i], lo, hi);
        else
            index_refence((void *)build->nodes[i], lo, hi);
    }
}

void index_build_end(struct index_build *build, struct index *index)
{
    index_close(index);
    if (build->n == 0) {
        index_init(index);
        return;
    }
    fence_level(build);
    while (build->n > 1) {
        size_t above = (build->n + INDEX_FANOUT - 1) / INDEX_FANOUT;

        /* Spread the children evenly, so that no node is left with a single
         * child. */
        for (size_t i = 0; i < above; i++) {
            size_t from = build->n * i / above;

            build->nodes[i] =
                put_above(build, from, build->n * (i + 1) / above);
            build->seps[i] = build->seps[from];
        }
        build->n = above;
        fence_level(build);
    }
    *index = build->index;
    index->root = build->nodes[0];
    free(build->nodes);
    free(build->seps);
    *build = (struct index_build){0};
}

void index_build_drop(struct index_build *build)
{
    struct index index;

    index_init(&index);
    index_build_end(build, &index);
    index_close(&index);
}
