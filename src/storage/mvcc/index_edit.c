/* Inserts keys into the index and removes them. A full node is split in two,
 * and a sparse one is merged with a sibling. A node stays sparse if no sibling
 * has enough free space. A leaf can even stay empty, if it was its parent's
 * only child. */
#include "index.h"

#include "chorad/base/check.h"
#include <stdlib.h>
#include <string.h>

/* A node is merged when it is less than a quarter full, and the result must
 * normally leave a quarter free. Alternating inserts and removals then do not
 * split and merge the same node repeatedly. */
#define SPARSE (INDEX_FANOUT / 4)
#define MERGED_MAX (INDEX_FANOUT * 3 / 4)

static void move_pointers(void *to, const void *from, size_t n)
{
    memmove(to, from, n * sizeof(void *));
}

/* The result of a split, which the parent must insert. */
struct split {
    struct index_sep *sep;
    struct index_node *right;
};

static struct split split_leaf(struct index *index, struct index_leaf *left,
                               unsigned at, const struct index_sep *lo,
                               const struct index_sep *hi)
{
    unsigned n = left->node.len;
    /* An append to the last leaf moves only the new key, so ascending inserts
     * leave full leaves. */
    unsigned mid = at == n - 1 && left->next == NULL ? at : n / 2;
    struct index_leaf *right = index_leaf_new(index, 0);
    struct index_sep *sep =
        index_leaf_sep(index, left, mid - 1, index_rest(left, mid));

    index_leaf_move(index, right, left, mid);
    right->next = left->next;
    right->prev = left;
    if (right->next != NULL)
        right->next->prev = right;
    left->next = right;
    index_leaf_refence(index, left, lo, sep);
    index_leaf_refence(index, right, sep, hi);
    return (struct split){sep, &right->node};
}

/* Inserts the split's separator and right node after child `at`. */
static void inner_insert(struct index_inner *inner, unsigned at,
                         struct split split, const struct index_sep *lo,
                         const struct index_sep *hi)
{
    unsigned n = inner->node.len;

    move_pointers(inner->seps + at + 1, inner->seps + at, n - 1 - at);
    move_pointers(inner->children + at + 2, inner->children + at + 1,
                  n - 1 - at);
    memmove(inner->below + at + 2, inner->below + at + 1,
            (n - 1 - at) * sizeof(inner->below[0]));
    inner->seps[at] = split.sep;
    inner->children[at + 1] = split.right;
    /* The right node's keys were counted under the child that was
     * split. */
    inner->below[at + 1] = index_node_usage(split.right);
    mvcc_usage_subtract(&inner->below[at], inner->below[at + 1]);
    inner->node.len++;
    index_refence(inner, lo, hi);
}

static void set_usage(struct index_inner *inner)
{
    for (unsigned i = 0; i < inner->node.len; i++)
        inner->below[i] = index_node_usage(inner->children[i]);
}

static struct split split_inner(struct index *index, struct index_inner *left,
                                unsigned at, struct split in,
                                const struct index_sep *lo,
                                const struct index_sep *hi)
{
    struct index_sep *seps[INDEX_FANOUT];
    struct index_node *children[INDEX_FANOUT + 1];
    unsigned n = INDEX_FANOUT + 1;
    bool last = at == INDEX_FANOUT - 1 && hi == NULL;
    unsigned mid = last ? n - 2 : n / 2; /* children left in `left` */
    struct index_inner *right = mem_alloc(sizeof(*right));

    move_pointers(seps, left->seps, at);
    seps[at] = in.sep;
    move_pointers(seps + at + 1, left->seps + at, n - 2 - at);
    move_pointers(children, left->children, at + 1);
    children[at + 1] = in.right;
    move_pointers(children + at + 2, left->children + at + 1, n - 2 - at);

    right->node = (struct index_node){.len = (uint16_t)(n - mid)};
    move_pointers(right->children, children + mid, n - mid);
    move_pointers(right->seps, seps + mid, n - mid - 1);
    left->node.len = (uint16_t)mid;
    move_pointers(left->children, children, mid);
    move_pointers(left->seps, seps, mid - 1);
    set_usage(left);
    set_usage(right);

    index_refence(left, lo, seps[mid - 1]);
    index_refence(right, seps[mid - 1], hi);
    index->memory += sizeof(*right);
    return (struct split){seps[mid - 1], &right->node};
}

/* Inserts a split into the parent. Full parents are split in turn, and a split
 * of the root adds a level. */
static void hand_up(struct index *index, const struct index_path *path,
                    struct split split)
{
    struct index_inner *root;

    for (unsigned d = path->depth; d-- > 0;) {
        struct index_inner *inner = path->inner[d];

        if (inner->node.len < INDEX_FANOUT) {
            inner_insert(inner, path->at[d], split, path->lo[d], path->hi[d]);
            return;
        }
        split = split_inner(index, inner, path->at[d], split, path->lo[d],
                            path->hi[d]);
    }
    root = mem_alloc(sizeof(*root));
    root->node = (struct index_node){.len = 2};
    root->children[0] = index->root;
    root->children[1] = split.right;
    root->seps[0] = split.sep;
    set_usage(root);
    index_refence(root, NULL, NULL);
    index->root = &root->node;
    index->memory += sizeof(*root);
}

/* Adds a revision to the key that the finger is at. `lease` applies only to a put; a tombstone
 * has none. */
static void add_revision(struct index *index, const struct index_finger *key,
                         const struct item_rev *rev, int64_t lease)
{
    union item_ref *ref = &key->leaf->refs[key->at];
    size_t key_len = index_key_len(key->leaf, key->at);
    struct item room;
    struct item *item = item_inspect(ref, &room);
    struct mvcc_usage before = item_usage(item, key_len);

    if (item->tombstone != rev->tombstone)
        key->leaf->live ^= (uint64_t)1 << key->at;
    index->memory -= item_memory(ref);
    if (rev->tombstone) {
        item_tombstone(item, rev->main, rev->sub);
    } else {
        item_put(item, rev->main, rev->sub, rev->bytes);
        item_set_lease(item, lease);
    }
    index_change_usage(&key->path, before, item_usage(item, key_len));
    item_keep(ref, item);
    index->memory += item_memory(ref);
}

static void add_key(struct index *index, const struct index_path *path,
                    struct index_leaf *leaf, unsigned at, struct bytes key,
                    const struct item *item)
{
    index_leaf_insert(index, leaf, at, key, item);
    index_change_usage(path, (struct mvcc_usage){0}, item_usage(item, key.len));
    if (index_leaf_full(leaf))
        hand_up(index, path,
                split_leaf(index, leaf, at, path->lo[path->depth],
                           path->hi[path->depth]));
}

bool index_add(struct index *index, struct bytes key,
               const struct item_rev *rev, int64_t lease)
{
    struct index_finger finger;
    bool found;

    finger.leaf = index_descend(index, key, &finger.path);
    finger.at = index_search(finger.leaf, key, &found);
    if (!found) {
        struct item item = item_of(rev);

        item_set_lease(&item, lease);
        add_key(index, &finger.path, finger.leaf, finger.at, key, &item);
        return true;
    }
    if (rev->tombstone && (finger.leaf->live >> finger.at & 1) == 0)
        return false;
    add_revision(index, &finger, rev, lease);
    return true;
}

void index_finger_delete(struct index *index, const struct index_finger *finger,
                         int64_t main, uint32_t sub)
{
    const struct item_rev rev = {.main = main, .sub = sub, .tombstone = true};

    add_revision(index, finger, &rev, 0);
}

/* Merges `right` into `left`, and frees it. `lo` and `hi` are the separators
 * around the pair. */
static void merge_leaves(struct index *index, struct index_leaf *left,
                         struct index_leaf *right, const struct index_sep *lo,
                         const struct index_sep *hi)
{
    index_leaf_refence(index, left, lo, hi);
    index_leaf_refence(index, right, lo, hi);
    index_leaf_move(index, left, right, 0);
    left->next = right->next;
    if (left->next != NULL)
        left->next->prev = left;
    index_leaf_free(index, right);
}

/* Merges `right` into `left`, and frees it. The parent's separator `sep` moves
 * down between their children. */
static void merge_inner(struct index *index, struct index_inner *left,
                        struct index_inner *right, struct index_sep *sep)
{
    unsigned n = left->node.len;

    left->seps[n - 1] = sep;
    move_pointers(left->seps + n, right->seps, right->node.len - 1u);
    move_pointers(left->children + n, right->children, right->node.len);
    memcpy(left->below + n, right->below,
           right->node.len * sizeof(right->below[0]));
    left->node.len = (uint16_t)(n + right->node.len);
    index->memory -= sizeof(*right);
    free(right);
}

static bool can_merge(const struct index_node *a, const struct index_node *b)
{
    if (a->is_leaf && !index_leaves_fit((const void *)a, (const void *)b))
        return false;
    return a->len + b->len <= MERGED_MAX || a->len == 0 || b->len == 0;
}

/* Merges children i and i + 1 of path->inner[d]. */
static void merge_children(struct index *index, const struct index_path *path,
                           unsigned d, unsigned i)
{
    struct index_inner *parent = path->inner[d];
    struct index_node *left = parent->children[i];
    struct index_node *right = parent->children[i + 1];
    struct index_sep *sep = parent->seps[i];
    unsigned n = parent->node.len;
    const struct index_sep *lo = i > 0 ? parent->seps[i - 1] : path->lo[d];
    const struct index_sep *hi = i + 2 < n ? parent->seps[i + 1] : path->hi[d];

    /* The separators around the merged node are further apart, so its shared
     * prefix may be shorter. */
    if (left->is_leaf) {
        merge_leaves(index, (void *)left, (void *)right, lo, hi);
        index->memory -= index_sep_size(sep);
        free(sep);
    } else {
        merge_inner(index, (void *)left, (void *)right, sep);
        index_refence((void *)left, lo, hi);
    }

    move_pointers(parent->seps + i, parent->seps + i + 1, n - 2 - i);
    memmove(parent->heads + i, parent->heads + i + 1,
            (n - 2 - i) * sizeof(parent->heads[0]));
    move_pointers(parent->children + i + 1, parent->children + i + 2,
                  n - 2 - i);
    mvcc_usage_add(&parent->below[i], parent->below[i + 1]);
    memmove(parent->below + i + 1, parent->below + i + 2,
            (n - 2 - i) * sizeof(parent->below[0]));
    parent->node.len--;
}

/* Merges sparse nodes with a sibling, from the leaf upward. */
static void tidy(struct index *index, const struct index_path *path)
{
    for (unsigned d = path->depth; d-- > 0;) {
        struct index_inner *parent = path->inner[d];
        unsigned at = path->at[d];
        struct index_node **children = parent->children;

        if (children[at]->len >= SPARSE)
            return;
        if (at + 1u < parent->node.len &&
            can_merge(children[at], children[at + 1]))
            merge_children(index, path, d, at);
        else if (at > 0 && can_merge(children[at - 1], children[at]))
            merge_children(index, path, d, at - 1);
        else
            return;
    }
    while (!index->root->is_leaf && index->root->len == 1) {
        struct index_inner *root = (void *)index->root;

        index->root = root->children[0];
        index->memory -= sizeof(*root);
        free(root);
    }
}

void index_remove(struct index *index, struct bytes key)
{
    struct index_path path;
    struct index_leaf *leaf = index_descend(index, key, &path);
    bool found;
    unsigned at = index_search(leaf, key, &found);
    struct item room;

    CHECK(found);
    index_change_usage(
        &path, item_usage(item_inspect(&leaf->refs[at], &room), key.len),
        (struct mvcc_usage){0});
    index->memory -= item_memory(&leaf->refs[at]);
    item_drop(&leaf->refs[at]);
    index_leaf_remove(index, leaf, at);
    tidy(index, &path);
}

enum item_left index_compact(struct index *index,
                             const struct index_cursor *cursor, int64_t rev,
                             struct buf *key)
{
    union item_ref *ref = &cursor->leaf->refs[cursor->at - 1];
    size_t key_len = index_key_len(cursor->leaf, cursor->at - 1);
    struct item room;
    struct item *item = item_inspect(ref, &room);
    struct mvcc_usage before;
    struct mvcc_usage after;
    struct index_path path;
    enum item_left left;

    /* A key that was put only once has no revision to drop. */
    if (item_is_once(ref))
        return item->main <= rev ? ITEM_KEPT : ITEM_NEWER;
    before = item_usage(item, key_len);
    index->memory -= item_memory(ref);
    left = item_compact(item, rev);
    after = item_usage(item, key_len);
    if (left == ITEM_KEPT)
        item_keep(ref, item);
    index->memory += item_memory(ref);
    if (after.history_bytes != before.history_bytes) {
        key->len = 0;
        index_key(cursor, key);
        (void)index_descend(index, bytes_of(key->data, key->len), &path);
        index_change_usage(&path, before, after);
    }
    return left;
}
