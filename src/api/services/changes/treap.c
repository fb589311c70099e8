/* Stores ranges in a treap: a search tree by (key, end) and a heap by random
 * priority. Each node records the greatest end in its subtree, so that a search
 * skips subtrees that end before the key. */
#include "internal.h"

/* Orders ranges by start key, then by end. An unbounded range sorts last among
 * those with the same start key. */
static int compare_groups(const struct range_group *a,
                          const struct range_group *b)
{
    int c = bytes_cmp(group_key(a), group_key(b));

    if (c != 0)
        return c;
    if (a->to_end != b->to_end)
        return a->to_end ? 1 : -1;
    return bytes_cmp(group_end(a), group_end(b));
}

/* Returns whether `a` ends after `b`. */
static bool farther(const struct range_group *a, const struct range_group *b)
{
    if (a->to_end || b->to_end)
        return a->to_end && !b->to_end;
    return bytes_cmp(group_end(a), group_end(b)) > 0;
}

/* Recomputes `farthest` from the children. Every change to a subtree calls this
 * for each node on the way back to the root. */
static void update_farthest(struct range_group *g)
{
    g->farthest = g;
    if (g->left != NULL && farther(g->left->farthest, g->farthest))
        g->farthest = g->left->farthest;
    if (g->right != NULL && farther(g->right->farthest, g->farthest))
        g->farthest = g->right->farthest;
}

struct range_group *treap_find(struct range_group *root,
                               const struct range_group *like)
{
    while (root != NULL) {
        int c = compare_groups(like, root);
        if (c == 0)
            return root;
        root = c < 0 ? root->left : root->right;
    }
    return NULL;
}

static struct range_group *rotate_right(struct range_group *g)
{
    struct range_group *top = g->left;

    g->left = top->right;
    top->right = g;
    update_farthest(g);
    update_farthest(top);
    return top;
}

static struct range_group *rotate_left(struct range_group *g)
{
    struct range_group *top = g->right;

    g->right = top->left;
    top->left = g;
    update_farthest(g);
    update_farthest(top);
    return top;
}

/* The random priorities make the expected depth logarithmic for any keys. */
struct range_group *treap_insert(struct range_group *root,
                                 struct range_group *group)
{
    if (root == NULL) {
        group->left = group->right = NULL;
        update_farthest(group);
        return group;
    }
    if (compare_groups(group, root) < 0) {
        root->left = treap_insert(root->left, group);
        if (root->left->priority > root->priority)
            return rotate_right(root);
    } else {
        root->right = treap_insert(root->right, group);
        if (root->right->priority > root->priority)
            return rotate_left(root);
    }
    update_farthest(root);
    return root;
}

/* Joins two treaps. Every range in `a` sorts before every range in `b`, so the
 * priorities alone decide which root goes on top. */
static struct range_group *join_treaps(struct range_group *a,
                                       struct range_group *b)
{
    if (a == NULL || b == NULL)
        return a != NULL ? a : b;
    if (a->priority > b->priority) {
        a->right = join_treaps(a->right, b);
        update_farthest(a);
        return a;
    }
    b->left = join_treaps(a, b->left);
    update_farthest(b);
    return b;
}

struct range_group *treap_remove(struct range_group *root,
                                 const struct range_group *group)
{
    if (root == group)
        return join_treaps(root->left, root->right);
    if (compare_groups(group, root) < 0)
        root->left = treap_remove(root->left, group);
    else
        root->right = treap_remove(root->right, group);
    update_farthest(root);
    return root;
}

bool treap_stab(const struct range_group *root, struct bytes key,
                bool (*visit)(void *arg, const struct range_group *group),
                void *arg)
{
    while (root != NULL && group_ends_after(root->farthest, key)) {
        if (!treap_stab(root->left, key, visit, arg))
            return false;
        if (bytes_cmp(group_key(root), key) > 0)
            break; /* the right subtree starts after the key too */
        if (group_ends_after(root, key) && !visit(arg, root))
            return false;
        root = root->right;
    }
    return true;
}
