/* Defines the index: a B+tree of all keys in order, whose leaves hold the key bytes.
 *
 * A node remembers how many leading bytes all keys that belong into it share
 * (known from the separators around it; at the tree's edges, where there is none on
 * one side, an inner node has those that its own separators share). A leaf has those bytes once, and of
 * each key what is behind them, packed in one piece of memory (index_leaf.c).
 * The four bytes after the shared ones stand in an array of their own, so that a
 * search mostly compares no key but the one it finds. Inner nodes own shortened
 * copies of keys as separators; keys can go away under them.
 *
 * A leaf knows which of its keys are live, not deleted by their newest revision,
 * and an inner node how many are below each child, so that those of a range are
 * counted on the way to its two ends.
 *
 * Not locked: the owner's lock guards it. Keys that come and go move others. */
#ifndef CHORAD_MVCC_INDEX_H
#define CHORAD_MVCC_INDEX_H

#include "item.h"

#define INDEX_FANOUT 64
#define INDEX_AHEAD 8 /* how far a walk fetches items ahead */

struct index_node {
    uint32_t skip; /* shared leading bytes */
    uint16_t len;  /* keys, or children */
    bool is_leaf;
    bool is_edge; /* an inner node to which any key may come */
};

struct index_leaf {
    struct index_node node;
    uint32_t heads[INDEX_FANOUT];
    uint32_t starts[INDEX_FANOUT + 1]; /* in data, and where the last ends */
    uint32_t cap;
    uint8_t *data; /* the shared bytes, then of each key what is behind them */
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

/* The key's item, in its own memory or in `room`; NULL: it isn't there. */
struct item *index_find(const struct index *index, struct bytes key,
                        struct item *room);
/* A revision, newer than all others of its key: a put with its lease (0: none),
 * or a tombstone. `created` and `version` count only where it is the first that
 * is known. False: it is a tombstone on a deleted key and was passed over. */
bool index_add(struct index *index, struct bytes key,
               const struct item_rev *rev, int64_t lease);
/* The same for a put on a live key whose item has its own memory. */
void index_put(struct index *index, struct item *item,
               const struct item_rev *rev, int64_t lease);
/* The key must be there. */
void index_remove(struct index *index, struct bytes key);

/* A tree of keys that come in order, made at once: zeroed memory to begin with,
 * then each key with its item, whose history it takes over, then the index in
 * place of an empty one. Before that index_build_drop frees all. */
struct index_build {
    struct index_node **nodes; /* the leaves */
    struct index_sep **seps;   /* left of each */
    size_t n;
    size_t cap;
    struct index index; /* without a root */
};
void index_build_add(struct index_build *build, struct bytes key,
                     const struct item *item);
/* Moves all of `more`, whose keys are greater, behind what there is. */
void index_build_join(struct index_build *build, struct index_build *more);
void index_build_end(struct index_build *build, struct index *index);
void index_build_drop(struct index_build *build);

/* How many keys from `key` up to, not including, `end` are live; all above it
 * when end.data is NULL. */
size_t index_count(const struct index *index, struct bytes key,
                   struct bytes end);

/* Walks keys in order. Valid until a key comes or goes. */
struct index_cursor {
    struct index_leaf *leaf;
    unsigned at;
    unsigned stop;    /* the range's end within the leaf */
    struct bytes end; /* data NULL: no end */
    struct item room;
};

/* To the first key >= `key`, or > `key` when `after`. Up to, not including,
 * `end`; all when end.data is NULL. */
void index_seek(const struct index *index, struct bytes key, bool after,
                struct bytes end, struct index_cursor *cursor);

/* So many deleted keys in a row are passed one by one. */
#define INDEX_DEAD_MAX 64
/* From the newest item that index_next gave to the next key that is live, or a
 * few before it, however many have been deleted in between. `key` is used for
 * that. */
void index_pass_dead(const struct index *index, struct index_cursor *cursor,
                     struct buf *key);

/* Moves on to the next leaf; false at the end. */
bool index_next_leaf(struct index_cursor *cursor);

/* The next item, valid until the one after it, or NULL at the end. */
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

/* Of the newest item that index_next gave: appends its key. */
void index_key(const struct index_cursor *cursor, struct buf *out);
/* item_compact for it. What is GONE has to be removed next. */
enum item_left index_compact(struct index *index,
                             const struct index_cursor *cursor, int64_t rev);

/* ---- for the index's own files ---------------------------------------- */

struct index_sep {
    uint32_t len;
    uint8_t data[];
};

struct index_inner {
    struct index_node node;
    uint32_t heads[INDEX_FANOUT - 1]; /* of the separators */
    struct index_sep *seps[INDEX_FANOUT - 1];
    struct index_node *children[INDEX_FANOUT];
    uint32_t live[INDEX_FANOUT]; /* keys below each child */
};

#define INDEX_DEPTH_MAX 16

/* The way down to a leaf. */
struct index_path {
    struct index_inner *inner[INDEX_DEPTH_MAX];
    unsigned at[INDEX_DEPTH_MAX];                    /* which child */
    const struct index_sep *lo[INDEX_DEPTH_MAX + 1]; /* separators around the */
    const struct index_sep *hi[INDEX_DEPTH_MAX + 1]; /* node; NULL: none */
    unsigned depth;
};

struct index_leaf *index_descend(const struct index *index, struct bytes key,
                                 struct index_path *path);
/* Speeds up searches for ascending keys, which often share a leaf. Valid until a key
 * comes or goes. Set `leaf` to NULL before the first search. */
struct index_finger {
    struct index_leaf *leaf;
    struct index_path path;
    unsigned at;
};
/* Moves to the key, which is above those of earlier calls. False: it is not live. */
bool index_finger_seek(const struct index *index, struct index_finger *finger,
                       struct bytes key);
/* Deletes the live key that the finger is at. */
void index_finger_delete(struct index *index, const struct index_finger *finger,
                         int64_t main, uint32_t sub);
/* Where the key is or would be. */
unsigned index_search(const struct index_leaf *leaf, struct bytes key,
                      bool *found);
/* The four bytes after `skip`, as a number that sorts like them: two keys
 * with different heads are in the heads' order. */
uint32_t index_head(struct bytes key, size_t skip);
/* The child that the key belongs to: as many as there are separators <= it. */
unsigned index_child_for(const struct index_inner *inner, struct bytes key);
/* How many keys below the node are live. */
uint32_t index_live(const struct index_node *node);
/* So many more below each node of the path. */
void index_add_live(const struct index_path *path, int delta);
/* Sets an inner node's skip for these separators around it, and its heads. */
void index_refence(struct index_inner *inner, const struct index_sep *lo,
                   const struct index_sep *hi);
/* How many leading bytes all keys between the two share; NULL: none is there. */
size_t index_shared(const struct index_sep *lo, const struct index_sep *hi);
size_t index_sep_size(const struct index_sep *sep);

/* ---- leaves: index_leaf.c ---- */

/* Each of them keeps index->memory right. */
/* With room for so many bytes of keys. */
struct index_leaf *index_leaf_new(struct index *index, size_t room);
/* Its items are somebody else's by now. */
void index_leaf_free(struct index *index, struct index_leaf *leaf);

/* What the key has behind the bytes that the leaf's keys share. */
static inline struct bytes index_rest(const struct index_leaf *leaf, unsigned i)
{
    return bytes_of(leaf->data + leaf->starts[i],
                    leaf->starts[i + 1] - leaf->starts[i]);
}

/* A full leaf has to be split next. */
bool index_leaf_full(const struct index_leaf *leaf);
/* Whether there is enough room for both in one. */
bool index_leaves_fit(const struct index_leaf *a, const struct index_leaf *b);

/* The key belongs between the leaf's separators. */
void index_leaf_insert(struct index *index, struct index_leaf *leaf,
                       unsigned at, struct bytes key, const struct item *item);
/* The item has been dropped. */
void index_leaf_remove(struct index *index, struct index_leaf *leaf,
                       unsigned at);
/* Moves the keys of `from` from its i-th on behind those of `to`, which has the
 * same separators around it or is empty and gets the same shared bytes. */
void index_leaf_move(struct index *index, struct index_leaf *to,
                     struct index_leaf *from, unsigned i);
/* Packs it anew for these separators around it. */
void index_leaf_refence(struct index *index, struct index_leaf *leaf,
                        const struct index_sep *lo, const struct index_sep *hi);
/* The shortest key that is greater than the i-th and not greater than one that
 * has `next` behind the same shared bytes. */
struct index_sep *index_leaf_sep(struct index *index,
                                 const struct index_leaf *leaf, unsigned i,
                                 struct bytes next);

#endif
