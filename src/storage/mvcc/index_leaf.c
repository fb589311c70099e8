/* Packs the keys of an index leaf: the common prefix once, then the suffixes.
 * An insertion or removal moves the following suffixes. */
#include "index.h"

#include "chorad/base/check.h"
#include <stdlib.h>
#include <string.h>

/* A leaf with two or more keys counts as full if their suffixes exceed this
 * size. With long keys, that reduces the bytes that an insertion moves. */
#define BYTES_MAX 16384u

/* Allocators return no smaller block anyway. The minimum also keeps `data`
 * non-NULL when the leaf has no key bytes. */
#define BYTES_MIN 8u

static void resize(struct index *index, struct index_leaf *leaf, size_t cap)
{
    CHECK(cap <= UINT32_MAX);
    if (cap < BYTES_MIN)
        cap = BYTES_MIN;
    index->memory += cap;
    index->memory -= leaf->cap;
    leaf->cap = (uint32_t)cap;
    leaf->data = mem_realloc(leaf->data, cap);
}

static void free_data(struct index *index, struct index_leaf *leaf)
{
    index->memory -= leaf->cap;
    free(leaf->data);
}

struct index_leaf *index_leaf_new(struct index *index, size_t room)
{
    struct index_leaf *leaf = mem_alloc(sizeof(*leaf));

    leaf->node = (struct index_node){.is_leaf = true};
    leaf->starts[0] = 0;
    leaf->cap = 0;
    leaf->data = NULL;
    leaf->live = 0;
    leaf->prev = NULL;
    leaf->next = NULL;
    index->memory += sizeof(*leaf);
    resize(index, leaf, room);
    return leaf;
}

void index_leaf_free(struct index *index, struct index_leaf *leaf)
{
    free_data(index, leaf);
    index->memory -= sizeof(*leaf);
    free(leaf);
}

/* Grows `data` to `size` plus an eighth for later keys. The capacity is 8 bytes
 * short of a multiple of 16, because glibc's malloc adds an 8-byte header. */
static void make_room(struct index *index, struct index_leaf *leaf, size_t size)
{
    if (size > leaf->cap)
        resize(index, leaf, ((size + size / 8 + 23) & ~(size_t)15) - 8);
}

static uint8_t *put(uint8_t *at, const uint8_t *data, size_t len)
{
    memcpy(at, data, len);
    return at + len;
}

/* ---- fill level ---- */

static size_t rests_len(const struct index_leaf *leaf)
{
    return leaf->starts[leaf->node.len] - leaf->starts[0];
}

bool index_leaf_full(const struct index_leaf *leaf)
{
    return leaf->node.len == INDEX_FANOUT ||
           (leaf->node.len > 1 && rests_len(leaf) > BYTES_MAX);
}

/* Returns the total length of the whole keys. A merged leaf may have a shorter
 * prefix, so the prefix counts once per key. */
static size_t keys_len(const struct index_leaf *leaf)
{
    return rests_len(leaf) + (size_t)leaf->node.len * leaf->node.skip;
}

bool index_leaves_fit(const struct index_leaf *a, const struct index_leaf *b)
{
    /* An empty leaf can be merged with any sibling, so that cursors rarely pass
     * through one. */
    return a->node.len == 0 || b->node.len == 0 ||
           keys_len(a) + keys_len(b) <= BYTES_MAX * 3 / 4;
}

/* ---- one key ---- */

/* Inserts a bit at position `at`, and shifts the higher bits up. */
static uint64_t insert_bit(uint64_t bits, unsigned at, bool bit)
{
    uint64_t low = ((uint64_t)1 << at) - 1;

    return (bits & low) | (uint64_t)bit << at | (bits & ~low) << 1;
}

static uint64_t remove_bit(uint64_t bits, unsigned at)
{
    uint64_t low = ((uint64_t)1 << at) - 1;

    return (bits & low) | (bits >> 1 & ~low);
}

/* Opens a gap of `len` bytes for a new suffix at position `at`, and returns
 * it. */
static uint8_t *make_gap(struct index *index, struct index_leaf *leaf,
                         unsigned at, size_t len)
{
    unsigned n = leaf->node.len;
    uint32_t start = leaf->starts[at];
    uint32_t end = leaf->starts[n];

    make_room(index, leaf, end + len);
    for (unsigned i = n + 1; i > at; i--)
        leaf->starts[i] = leaf->starts[i - 1] + (uint32_t)len;
    memmove(leaf->data + start + len, leaf->data + start, end - start);
    return leaf->data + start;
}

void index_leaf_insert(struct index *index, struct index_leaf *leaf,
                       unsigned at, struct bytes key, const struct item *item)
{
    size_t skip = leaf->node.skip;
    unsigned n = leaf->node.len;
    size_t len = key.len - skip;
    uint8_t *gap = make_gap(index, leaf, at, len);
    union item_ref ref = {0};

    /* An empty key may have a NULL pointer, which memcpy does not allow. */
    if (len > 0)
        memcpy(gap, key.data + skip, len);
    item_keep(&ref, item);
    memmove(leaf->heads + at + 1, leaf->heads + at,
            (n - at) * sizeof(leaf->heads[0]));
    memmove(leaf->refs + at + 1, leaf->refs + at,
            (n - at) * sizeof(leaf->refs[0]));
    leaf->heads[at] = index_head(key, skip);
    leaf->refs[at] = ref;
    leaf->live = insert_bit(leaf->live, at, !item->tombstone);
    leaf->node.len++;
    index->len++;
    index->memory += item_memory(&ref);
}

void index_leaf_remove(struct index *index, struct index_leaf *leaf,
                       unsigned at)
{
    unsigned n = --leaf->node.len;
    uint32_t start = leaf->starts[at];
    uint32_t next = leaf->starts[at + 1];
    uint32_t end = leaf->starts[n + 1];

    memmove(leaf->data + start, leaf->data + next, end - next);
    for (unsigned i = at + 1; i <= n; i++)
        leaf->starts[i] = leaf->starts[i + 1] - (next - start);
    memmove(leaf->heads + at, leaf->heads + at + 1,
            (n - at) * sizeof(leaf->heads[0]));
    memmove(leaf->refs + at, leaf->refs + at + 1,
            (n - at) * sizeof(leaf->refs[0]));
    leaf->live = remove_bit(leaf->live, at);
    index->len--;
    end = leaf->starts[n];
    if (leaf->cap > 2 * end)
        resize(index, leaf, end + end / 8);
}

/* ---- several keys ---- */

void index_leaf_move(struct index *index, struct index_leaf *to,
                     struct index_leaf *from, unsigned i)
{
    unsigned n = from->node.len - i;
    unsigned at = to->node.len;
    uint32_t start = from->starts[i];
    uint32_t len = from->starts[from->node.len] - start;
    uint32_t end;

    if (at == 0) {
        to->node.skip = from->node.skip;
        make_room(index, to, to->node.skip + len);
        (void)put(to->data, from->data, to->node.skip);
        to->starts[0] = to->node.skip;
    }
    end = to->starts[at];
    make_room(index, to, end + len);
    (void)put(to->data + end, from->data + start, len);
    for (unsigned k = 1; k <= n; k++)
        to->starts[at + k] = from->starts[i + k] - start + end;
    memcpy(to->heads + at, from->heads + i, n * sizeof(to->heads[0]));
    memcpy(to->refs + at, from->refs + i, n * sizeof(to->refs[0]));
    if (n > 0) {
        to->live |= from->live >> i << at;
        from->live &= ((uint64_t)1 << i) - 1;
    }
    to->node.len = (uint16_t)(at + n);
    from->node.len = (uint16_t)i;
}

/* Lengthens the shared prefix to `skip` by removing the start of each suffix.
 * The first key does not move: the start of its suffix becomes the end of the
 * prefix. */
static void share_more(struct index_leaf *leaf, uint32_t skip)
{
    uint32_t less = skip - leaf->node.skip;
    uint32_t at = skip;

    /* Only a split or a bulk load lengthens the prefix, and neither leaves a
     * leaf empty. */
    CHECK(leaf->node.len > 0);
    for (unsigned i = 0; i < leaf->node.len; i++) {
        struct bytes rest = index_rest(leaf, i);

        if (i > 0)
            memmove(leaf->data + at, rest.data + less, rest.len - less);
        leaf->starts[i] = at;
        at += (uint32_t)rest.len - less;
    }
    leaf->starts[leaf->node.len] = at;
}

/* Shortens the shared prefix to `skip` by prepending the rest of it to each
 * suffix. */
static void share_less(struct index *index, struct index_leaf *leaf,
                       uint32_t skip)
{
    uint32_t more = leaf->node.skip - skip;
    struct index_leaf old = *leaf;
    uint8_t *at;

    leaf->data = NULL;
    leaf->cap = 0;
    resize(index, leaf, skip + keys_len(&old) - (size_t)skip * old.node.len);
    at = put(leaf->data, old.data, skip);
    for (unsigned i = 0; i < old.node.len; i++) {
        struct bytes rest = index_rest(&old, i);

        leaf->starts[i] = (uint32_t)(at - leaf->data);
        at = put(put(at, old.data + skip, more), rest.data, rest.len);
    }
    leaf->starts[old.node.len] = (uint32_t)(at - leaf->data);
    free_data(index, &old);
}

void index_leaf_refence(struct index *index, struct index_leaf *leaf,
                        const struct index_sep *lo, const struct index_sep *hi)
{
    uint32_t skip = (uint32_t)index_shared(lo, hi);

    if (skip == leaf->node.skip)
        return;
    if (skip > leaf->node.skip)
        share_more(leaf, skip);
    else
        share_less(index, leaf, skip);
    leaf->node.skip = skip;
    resize(index, leaf, leaf->starts[leaf->node.len]);
    for (unsigned i = 0; i < leaf->node.len; i++)
        leaf->heads[i] = index_head(index_rest(leaf, i), 0);
}

struct index_sep *index_leaf_sep(struct index *index,
                                 const struct index_leaf *leaf, unsigned i,
                                 struct bytes next)
{
    struct bytes rest = index_rest(leaf, i);
    size_t skip = leaf->node.skip;
    size_t max = rest.len < next.len ? rest.len : next.len;
    size_t n = 0;
    struct index_sep *sep;

    while (n < max && rest.data[n] == next.data[n])
        n++;
    CHECK(n < next.len);
    n++;
    sep = mem_alloc(sizeof(*sep) + skip + n);
    sep->len = (uint32_t)(skip + n);
    (void)put(put(sep->data, leaf->data, skip), next.data, n);
    index->memory += index_sep_size(sep);
    return sep;
}
