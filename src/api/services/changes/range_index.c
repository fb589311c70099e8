/* Implements the range index. Links with the same range form a group; single
 * keys are in a hash table and ranges in a treap. */
#include "internal.h"

#include "chorad/base/queue.h"

#include <stdlib.h>
#include <string.h>

struct range_index *range_index_new(uint64_t seed)
{
    struct range_index *index = mem_zalloc(sizeof(*index));

    index->prng.state = seed;
    index->seed = prng_next(&index->prng);
    return index;
}

/* The recursion is as deep as the tree, which the random priorities keep
 * shallow. */
static void free_tree(struct range_group *g)
{
    if (g == NULL)
        return;
    free_tree(g->left);
    free_tree(g->right);
    free(g);
}

void range_index_free(struct range_index *index)
{
    struct map_node *next;

    if (index == NULL)
        return;
    for (struct map_node *node = map_each(&index->keys, NULL); node != NULL;
         node = next) {
        next = map_each(&index->keys, node);
        free(container_of(node, struct range_group, by_key));
    }
    map_close(&index->keys);
    free_tree(index->root);
    free(index);
}

static struct range_group *find_single(const struct range_index *index,
                                       struct bytes key, uint64_t hash)
{
    for (struct map_node *node = map_find(&index->keys, hash); node != NULL;
         node = map_next(node)) {
        struct range_group *g = container_of(node, struct range_group, by_key);

        if (g->key_len == key.len && memcmp(g->bytes, key.data, key.len) == 0)
            return g;
    }
    return NULL;
}

/* In etcd's API, a range end of one zero byte means that the range has no upper
 * bound. */
static bool is_to_end(struct bytes end)
{
    return end.len == 1 && end.data[0] == 0;
}

/* The bounds are stored in the group's own allocation, so a match reads one
 * block of memory. */
static struct range_group *new_group(struct bytes key, struct bytes end)
{
    bool to_end = is_to_end(end);
    size_t end_len = to_end ? 0 : end.len;
    struct range_group *g = mem_zalloc(sizeof(*g) + key.len + end_len);

    list_init(&g->links);
    g->key_len = (uint32_t)key.len;
    g->end_len = (uint32_t)end_len;
    g->to_end = to_end;
    memcpy(g->bytes, key.data, key.len);
    if (end_len > 0)
        memcpy(g->bytes + key.len, end.data, end_len);
    return g;
}

/* Links with the same key share a group, so a match compares the key only once
 * for all of them. */
static struct range_group *key_group(struct range_index *index,
                                     struct bytes key)
{
    uint64_t hash = map_hash(index->seed, key);
    struct range_group *g = find_single(index, key, hash);

    if (g != NULL)
        return g;
    g = new_group(key, bytes_of(NULL, 0));
    map_add(&index->keys, &g->by_key, hash);
    return g;
}

static struct range_group *range_group(struct range_index *index,
                                       struct bytes key, struct bytes end)
{
    /* The group is created before the lookup, because the treap is searched by
     * comparing groups. */
    struct range_group *fresh = new_group(key, end);
    struct range_group *g = treap_find(index->root, fresh);

    if (g != NULL) {
        free(fresh);
        return g;
    }
    fresh->priority = prng_next(&index->prng);
    index->root = treap_insert(index->root, fresh);
    return fresh;
}

void range_index_add(struct range_index *index, struct bytes key,
                     struct bytes end, struct range_link *link)
{
    struct range_group *g =
        end.len == 0 ? key_group(index, key) : range_group(index, key, end);

    link->group = g;
    g->n_links++;
    list_add_first(&g->links, &link->in_group);
}

static bool is_range_group(const struct range_group *g)
{
    return g->to_end || g->end_len > 0;
}

/* Removing the last link of a group frees the group. */
void range_index_remove(struct range_index *index, struct range_link *link)
{
    struct range_group *g = link->group;

    list_remove(&link->in_group);
    link->group = NULL;
    if (--g->n_links > 0)
        return;
    if (is_range_group(g))
        index->root = treap_remove(index->root, g);
    else
        map_remove(&index->keys, &g->by_key);
    free(g);
}

/* ---- matching ---- */

#define STABBED_MAX 64

/* The ranges that contain a key. They are collected before any is visited,
 * because a visit may remove a group's last link, which removes the group from
 * the treap. */
struct stabbed {
    struct range_group **groups;
    size_t n;
    size_t cap;
    size_t links_left; /* that may still match */
    struct range_group *few[STABBED_MAX];
};

static bool gather(void *arg, const struct range_group *group)
{
    struct stabbed *s = arg;

    if (group->n_links > s->links_left)
        return false;
    s->links_left -= group->n_links;
    if (s->n == s->cap) {
        struct range_group **more =
            mem_alloc(s->cap * 2 * sizeof(struct range_group *));
        memcpy(more, s->groups, s->n * sizeof(struct range_group *));
        if (s->groups != s->few)
            free(s->groups);
        s->groups = more;
        s->cap *= 2;
    }
    s->groups[s->n++] = (struct range_group *)(uintptr_t)group;
    return true;
}

/* Avoids LIST_FOR_EACH, which would read the group's list head after the last
 * visit. That visit may free the group. */
static void visit_links(struct range_group *g,
                        void (*visit)(void *arg, struct range_link *link),
                        void *arg)
{
    struct list *next = g->links.next;
    bool more;

    do {
        struct range_link *link =
            container_of(next, struct range_link, in_group);

        next = next->next;
        more = next != &g->links;
        visit(arg, link);
    } while (more);
}

bool range_index_match_few(const struct range_index *index, struct bytes key,
                           size_t max,
                           void (*visit)(void *arg, struct range_link *link),
                           void *arg)
{
    struct stabbed s = {.cap = STABBED_MAX, .links_left = max};
    struct range_group *g = find_single(index, key, map_hash(index->seed, key));
    bool are_few;

    s.groups = s.few;
    are_few = (g == NULL || gather(&s, g)) &&
              (index->root == NULL || treap_stab(index->root, key, gather, &s));
    for (size_t i = 0; are_few && i < s.n; i++)
        visit_links(s.groups[i], visit, arg);
    if (s.groups != s.few)
        free(s.groups);
    return are_few;
}

void range_index_match(const struct range_index *index, struct bytes key,
                       void (*visit)(void *arg, struct range_link *link),
                       void *arg)
{
    (void)range_index_match_few(index, key, SIZE_MAX, visit, arg);
}

bool range_link_overlaps(const struct range_link *link, struct bytes first,
                         struct bytes last)
{
    const struct range_group *g = link->group;

    if (bytes_cmp(group_key(g), last) > 0)
        return false;
    return is_range_group(g) ? group_ends_after(g, first)
                             : bytes_cmp(group_key(g), first) >= 0;
}

bool range_link_holds(const struct range_link *link, struct bytes key)
{
    return range_link_overlaps(link, key, key);
}

void range_link_bounds(const struct range_link *link, struct bytes *key,
                       struct bytes *end)
{
    static const uint8_t zero[1] = {0};
    const struct range_group *g = link->group;

    *key = group_key(g);
    *end = g->to_end ? bytes_of(zero, 1) : group_end(g);
}
