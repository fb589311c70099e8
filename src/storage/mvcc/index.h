/* Defines the index: a B+tree of all keys in order, whose leaves hold the key bytes.
 *
 * Each node stores the length of the prefix that all its keys share, derived from the
 * separators on both sides of it. An inner node at the edge of the tree lacks one of
 * those, and uses the common prefix of its own separators. A leaf stores the prefix
 * once and then each key's suffix, in one allocation (index_leaf.c). The four bytes
 * after the prefix, the head, are also kept in a separate array, so that a search
 * usually compares only one full key. Separators are shortened copies of keys. Inner
 * nodes own them, so they survive the removal of a key.
 *
 * A key is live unless its newest revision is a tombstone. A leaf marks its live keys.
 * An inner node has the usage below each child: the live keys and the bytes of all records.
 * Counting or measuring a range therefore takes only a descent to each of its ends.
 *
 * The index has no lock; the owner's lock guards it. Inserting or removing a key moves
 * other keys. */
#ifndef CHORAD_MVCC_INDEX_H
#define CHORAD_MVCC_INDEX_H

#include "item.h"

#define INDEX_FANOUT 64
#define INDEX_AHEAD 8 /* prefetch distance of a cursor, in items */

struct index_node {
    uint32_t skip; /* length of the shared prefix */
    uint16_t len;  /* keys, or children */
    bool is_leaf;
    /* An inner node at the tree's edge: a searched key may lack its prefix. */
    bool is_edge;
};

struct index_leaf {
    struct index_node node;
    uint32_t heads[INDEX_FANOUT];
    uint32_t starts[INDEX_FANOUT + 1]; /* offsets in `data`, plus the end */
    uint32_t cap;
    uint8_t *data; /* the shared prefix, then each key's suffix */
    union item_ref refs[INDEX_FANOUT];
    uint64_t live; /* a bit for each key */
    struct index_leaf *prev;
    struct index_leaf *next;
};

struct index {
    struct index_node *root; /* never NULL after index_init */
    size_t len;
    size_t memory;
};

void index_init(struct index *index);
void index_close(struct index *index);

/* Returns the key's item, or NULL. A packed item is expanded into `room`. */
struct item *index_find(const struct index *index, struct bytes key,
                        struct item *room);
/* Adds a revision that is newer than all others of its key: a put with its lease (0:
 * none), or a tombstone. `created` and `version` are used only for a key that is new to
 * the index. Returns false, and changes nothing, for a tombstone on a deleted key. */
bool index_add(struct index *index, struct bytes key,
               const struct item_rev *rev, int64_t lease);
/* Removes a key, which must be in the index. */
void index_remove(struct index *index, struct bytes key);

/* Bulk-loads an index. Start with zeroed memory, and pass the keys in ascending order
 * to index_build_add, which takes ownership of each item's history. Then either
 * index_build_end replaces an empty index with the result, or index_build_drop frees
 * it. */
struct index_build {
    struct index_node **nodes; /* the leaves */
    struct index_sep **seps;   /* the separator to the left of each node */
    size_t n;
    size_t cap;
    struct index index; /* without a root */
};
void index_build_add(struct index_build *build, struct bytes key,
                     const struct item *item);
/* Moves all of `more`, whose keys must be greater, to the end of `build`. */
void index_build_join(struct index_build *build, struct index_build *more);
void index_build_end(struct index_build *build, struct index *index);
void index_build_drop(struct index_build *build);

/* Returns the number of live keys in [key, end). NULL end.data means unbounded. */
size_t index_count(const struct index *index, struct bytes key,
                   struct bytes end);

/* Returns the usage of such a range, or possibly none if it has fewer than `min_bytes`. */
struct mvcc_usage index_usage(const struct index *index, struct bytes key,
                              struct bytes end, uint64_t min_bytes);
/* As mvcc_key_at_bytes. */
bool index_key_at_bytes(const struct index *index, struct bytes from,
                        uint64_t bytes, struct buf *key);

/* Iterates over keys in order. Valid until a key is inserted or removed. */
struct index_cursor {
    struct index_leaf *leaf;
    unsigned at;
    unsigned stop;    /* the range's end within the leaf */
    struct bytes end; /* data NULL: no end */
    struct item room;
};

/* Positions the cursor at the first key >= `key`, or > `key` if `after` is set. The
 * cursor stops before `end`; NULL end.data means unbounded. */
void index_seek(const struct index *index, struct bytes key, bool after,
                struct bytes end, struct index_cursor *cursor);

/* Callers use index_pass_dead after this many consecutive deleted keys. */
#define INDEX_DEAD_MAX 64
/* Skips the deleted keys after the item that index_next returned last, however many
 * there are. The cursor stops at the next live key or shortly before it. `key` is a
 * scratch buffer. */
void index_pass_dead(const struct index *index, struct index_cursor *cursor,
                     struct buf *key);

/* Advances to the next leaf. Returns false at the end. */
bool index_next_leaf(struct index_cursor *cursor);

/* Returns the next item, which is valid until the next call, or NULL at the end. */
static inline const struct item *index_next(struct index_cursor *cursor)
{
    const union item_ref *ref;

    if (cursor->at >= cursor->stop && !index_next_leaf(cursor))
        return NULL;
    ref = &cursor->leaf->refs[cursor->at++];
    if (cursor->at + INDEX_AHEAD <= cursor->stop &&
        !item_is_once(ref + INDEX_AHEAD))
        __builtin_prefetch(ref[INDEX_AHEAD].item);
    return item_inspect(ref, &cursor->room);
}

/* Appends the key of the item that index_next returned last. */
void index_key(const struct index_cursor *cursor, struct buf *out);
/* Calls item_compact on that item. After ITEM_GONE the caller must remove the key. `key` is
 * a scratch buffer. */
enum item_left index_compact(struct index *index,
                             const struct index_cursor *cursor, int64_t rev,
                             struct buf *key);

/* ---- internal to index*.c ---- */

struct index_sep {
    uint32_t len;
    uint8_t data[];
};

struct index_inner {
    struct index_node node;
    uint32_t heads[INDEX_FANOUT - 1]; /* of the separators */
    struct index_sep *seps[INDEX_FANOUT - 1];
    struct index_node *children[INDEX_FANOUT];
    struct mvcc_usage below[INDEX_FANOUT]; /* each child */
};

#define INDEX_DEPTH_MAX 16

/* The path from the root to a leaf. */
struct index_path {
    struct index_inner *inner[INDEX_DEPTH_MAX];
    unsigned at[INDEX_DEPTH_MAX];                    /* which child */
    const struct index_sep *lo[INDEX_DEPTH_MAX + 1]; /* separators around the */
    const struct index_sep *hi[INDEX_DEPTH_MAX + 1]; /* node; NULL: none */
    unsigned depth;
};

struct index_leaf *index_descend(const struct index *index, struct bytes key,
                                 struct index_path *path);
/* Speeds up searches for ascending keys, which often share a leaf. Valid until a key is
 * inserted or removed. Set `leaf` to NULL before the first search. */
struct index_finger {
    struct index_leaf *leaf;
    struct index_path path;
    unsigned at;
};
/* Moves to the key, which must be above those of earlier calls. Returns whether it is
 * live. */
bool index_finger_seek(const struct index *index, struct index_finger *finger,
                       struct bytes key);
/* Deletes the live key that the finger is at. */
void index_finger_delete(struct index *index, const struct index_finger *finger,
                         int64_t main, uint32_t sub);
/* Returns the position at which the key is, or would be inserted. */
unsigned index_search(const struct index_leaf *leaf, struct bytes key,
                      bool *found);
/* Returns the four bytes after `skip` as a big-endian number. Keys with different heads
 * sort as their heads do. */
uint32_t index_head(struct bytes key, size_t skip);
/* Returns the child that the key belongs to: the number of separators <= key. */
unsigned index_child_for(const struct index_inner *inner, struct bytes key);
/* Returns the usage of all keys below the node. */
struct mvcc_usage index_node_usage(const struct index_node *node);
/* Updates the nodes along the path for a key whose usage has changed. */
void index_change_usage(const struct index_path *path, struct mvcc_usage before,
                        struct mvcc_usage after);
/* Recomputes an inner node's prefix and heads for the enclosing separators. */
void index_refence(struct index_inner *inner, const struct index_sep *lo,
                   const struct index_sep *hi);
/* Returns the length of the prefix shared by all keys between the two separators; 0 if
 * either is NULL. */
size_t index_shared(const struct index_sep *lo, const struct index_sep *hi);
size_t index_sep_size(const struct index_sep *sep);

/* ---- leaves: index_leaf.c ---- */

/* These functions keep index->memory up to date. */
/* Allocates a leaf with capacity for `room` bytes of keys. */
struct index_leaf *index_leaf_new(struct index *index, size_t room);
/* Frees a leaf, but not its items, which must have been moved. */
void index_leaf_free(struct index *index, struct index_leaf *leaf);

/* Returns the suffix of the i-th key, after the leaf's shared prefix. */
static inline struct bytes index_rest(const struct index_leaf *leaf, unsigned i)
{
    return bytes_of(leaf->data + leaf->starts[i],
                    leaf->starts[i + 1] - leaf->starts[i]);
}

static inline size_t index_key_len(const struct index_leaf *leaf, unsigned i)
{
    return leaf->node.skip + index_rest(leaf, i).len;
}

/* Returns whether the leaf is full; the caller must then split it. */
bool index_leaf_full(const struct index_leaf *leaf);
/* Returns whether the keys of both leaves fit into one. */
bool index_leaves_fit(const struct index_leaf *a, const struct index_leaf *b);

/* Inserts a key at position `at`. It must be between the leaf's separators. */
void index_leaf_insert(struct index *index, struct index_leaf *leaf,
                       unsigned at, struct bytes key, const struct item *item);
/* Removes the key at position `at`. Its item must already be dropped. */
void index_leaf_remove(struct index *index, struct index_leaf *leaf,
                       unsigned at);
/* Moves the keys of `from`, starting with the i-th, to the end of `to`. `to` must have
 * the same enclosing separators, or be empty; it then gets the prefix of `from`. */
void index_leaf_move(struct index *index, struct index_leaf *to,
                     struct index_leaf *from, unsigned i);
/* Repacks the leaf for new enclosing separators. */
void index_leaf_refence(struct index *index, struct index_leaf *leaf,
                        const struct index_sep *lo, const struct index_sep *hi);
/* Allocates the shortest separator that is greater than the i-th key and not greater
 * than the key with the same prefix and the suffix `next`. */
struct index_sep *index_leaf_sep(struct index *index,
                                 const struct index_leaf *leaf, unsigned i,
                                 struct bytes next);

#endif
