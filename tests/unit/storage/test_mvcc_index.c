/* The index tree and the revisions of one key, against naive models. */
#include "storage/mvcc/index.h"

#include "chorad/base/clock.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

/* ---- the tree ---------------------------------------------------------- */

#define KEYS 5000

struct tree {
    struct prng prng;
    struct index index;
    struct bytes keys[KEYS]; /* ascending */
    bool in[KEYS];
    bool buried[KEYS];
    size_t len;
};

/* Keys with long common beginnings, zero bytes, and keys that are the
 * beginning of others. */
static struct bytes random_key(struct prng *prng)
{
    static const char *const roots[] = {"", "/chora/capabilities/service/",
                                        "/chora/capabilities/pattern/", "a"};
    const char *root = roots[prng_below(prng, 4)];
    size_t n = strlen(root);
    size_t more = prng_below(prng, 7);
    uint8_t *key = malloc(n + more + 1);

    assert_non_null(key);
    memcpy(key, root, n);
    for (size_t i = 0; i < more; i++)
        key[n + i] = (uint8_t)prng_below(prng, prng_below(prng, 4) ? 4 : 256);
    return bytes_of(key, n + more);
}

static int cmp_keys(const void *a, const void *b)
{
    return bytes_cmp(*(const struct bytes *)a, *(const struct bytes *)b);
}

static void tree_init(struct tree *t, uint64_t seed)
{
    size_t n = 0;

    memset(t, 0, sizeof(*t));
    t->prng.state = seed;
    for (size_t i = 0; i < KEYS; i++)
        t->keys[i] = random_key(&t->prng);
    qsort(t->keys, KEYS, sizeof(t->keys[0]), cmp_keys);
    for (size_t i = 0; i < KEYS; i++) {
        if (n > 0 && bytes_cmp(t->keys[n - 1], t->keys[i]) == 0)
            free((void *)(uintptr_t)t->keys[i].data);
        else
            t->keys[n++] = t->keys[i];
    }
    t->len = n;
    index_init(&t->index);
}

static void tree_close(struct tree *t)
{
    for (size_t i = 0; i < t->len; i++)
        free((void *)(uintptr_t)t->keys[i].data);
    index_close(&t->index);
}

static void tree_insert(struct tree *t, size_t i)
{
    int64_t main = (int64_t)i + 1;
    struct item_rev rev = {.main = main,
                           /* Some are put for the first time, others not. */
                           .created = main - (int64_t)prng_below(&t->prng, 2),
                           .version = 1};

    assert_true(index_add(&t->index, t->keys[i], &rev, 0));
    t->in[i] = true;
    t->buried[i] = false;
}

static void tree_take(struct tree *t, size_t i)
{
    index_remove(&t->index, t->keys[i]);
    t->in[i] = false;
}

static void tree_check_find(struct tree *t)
{
    size_t n = 0;

    for (size_t i = 0; i < t->len; i++) {
        struct item room;
        const struct item *item = index_find(&t->index, t->keys[i], &room);

        assert_int_equal(item != NULL, t->in[i]);
        if (item != NULL)
            assert_int_equal(item->main, i + 1);
        n += t->in[i];
    }
    assert_int_equal(t->index.len, n);
}

static void tree_check_walk(struct tree *t)
{
    for (int round = 0; round < 30; round++) {
        size_t from = prng_below(&t->prng, t->len);
        size_t to = prng_below(&t->prng, t->len);
        bool after = prng_below(&t->prng, 2);
        bool open = prng_below(&t->prng, 4) == 0;
        struct index_cursor cursor;
        struct buf key = {0};
        const struct item *item;

        index_seek(&t->index, t->keys[from], after,
                   open ? bytes_of(NULL, 0) : t->keys[to], &cursor);
        for (size_t i = from + after; i < (open ? t->len : to); i++) {
            if (!t->in[i])
                continue;
            item = index_next(&cursor);
            assert_non_null(item);
            assert_int_equal(item->main, i + 1);
            key.len = 0;
            index_key(&cursor, &key);
            assert_int_equal(bytes_cmp(bytes_of(key.data, key.len), t->keys[i]),
                             0);
        }
        assert_null(index_next(&cursor));
        assert_null(index_next(&cursor));
        buf_close(&key);
    }
}

static void tree_check_count(struct tree *t)
{
    for (int round = 0; round < 100; round++) {
        size_t from = prng_below(&t->prng, t->len);
        size_t to = prng_below(&t->prng, t->len);
        bool open = prng_below(&t->prng, 4) == 0;
        size_t n = 0;

        for (size_t i = from; i < (open ? t->len : to); i++)
            n += t->in[i] && !t->buried[i];
        assert_int_equal(index_count(&t->index, t->keys[from],
                                     open ? bytes_of(NULL, 0) : t->keys[to]),
                         n);
    }
}

/* Buries a key, or puts it again. */
static void tree_turn(struct tree *t, size_t i)
{
    struct item room;
    const struct item *item = index_find(&t->index, t->keys[i], &room);
    struct item_rev rev = {
        .main = item->main, .sub = item->sub + 1, .tombstone = !t->buried[i]};

    assert_true(index_add(&t->index, t->keys[i], &rev, 0));
    if (rev.tombstone)
        assert_false(index_add(&t->index, t->keys[i], &rev, 0));
    t->buried[i] = !t->buried[i];
}

static void test_tree_random(void **state)
{
    struct index empty;

    (void)state;
    index_init(&empty);
    for (uint64_t seed = 1; seed <= 6; seed++) {
        static struct tree t;

        tree_init(&t, seed);
        for (int round = 0; round < 8; round++) {
            /* Grows in even rounds, shrinks to almost nothing in odd ones. */
            for (size_t step = 0; step < KEYS * 2; step++) {
                size_t i = prng_below(&t.prng, t.len);
                bool add = prng_below(&t.prng, 10) < (round % 2 ? 1 : 9);

                if (add && !t.in[i]) {
                    tree_insert(&t, i);
                } else if (!add && t.in[i]) {
                    tree_take(&t, i);
                } else if (t.in[i] && prng_below(&t.prng, 4) == 0) {
                    tree_turn(&t, i);
                }
            }
            tree_check_find(&t);
            tree_check_walk(&t);
            tree_check_count(&t);
        }
        for (size_t i = 0; i < t.len; i++)
            if (t.in[i])
                index_remove(&t.index, t.keys[i]);
        assert_int_equal(t.index.len, 0);
        assert_int_equal(t.index.memory, empty.memory);
        tree_close(&t);
    }
    index_close(&empty);
}

static void test_tree_ascending_fills_leaves(void **state)
{
    struct index index;
    struct item_rev rev = {.main = 1, .created = 1, .version = 1};

    (void)state;
    index_init(&index);
    for (int i = 0; i < 20000; i++) {
        char key[32];
        int n = snprintf(key, sizeof(key), "/registry/%08d", i);

        assert_true(index_add(&index, bytes_of(key, (size_t)n), &rev, 0));
    }
    /* Of the key, 17 bytes, what tells it from its neighbours. */
    assert_true(index.memory < 20000 * (sizeof(struct index_leaf) / 63 + 6));
    index_close(&index);
}

/* What is moved when a key comes or goes. */
static size_t longest_leaf(const struct index *index)
{
    struct index_cursor cursor;
    size_t longest = 0;

    index_seek(index, bytes_of("", 0), false, bytes_of(NULL, 0), &cursor);
    for (const struct index_leaf *leaf = cursor.leaf; leaf != NULL;
         leaf = leaf->next)
        if (leaf->starts[leaf->node.len] > longest)
            longest = leaf->starts[leaf->node.len];
    return longest;
}

/* Keys so long that few fit into a leaf, some far longer than all that do. */
static void test_tree_long_keys(void **state)
{
    static struct tree t;
    size_t n;

    (void)state;
    memset(&t, 0, sizeof(t));
    t.prng.state = 1;
    t.len = 400;
    for (size_t i = 0; i < t.len; i++) {
        size_t len = 1000 + prng_below(&t.prng, i % 50 == 0 ? 20000 : 3000);
        uint8_t *key = malloc(len);
        char name[24];

        assert_non_null(key);
        memset(key, 'k', len);
        /* Half of them share more than the others. */
        snprintf(name, sizeof(name), "%04zu", i);
        memcpy(key + (i < 200 ? 0 : 900), name, 4);
        t.keys[i] = bytes_of(key, len);
    }
    qsort(t.keys, t.len, sizeof(t.keys[0]), cmp_keys);
    index_init(&t.index);
    for (int round = 0; round < 6; round++) {
        for (n = 0; n < 2000; n++) {
            size_t i = prng_below(&t.prng, t.len);

            if (!t.in[i])
                tree_insert(&t, i);
            else if (prng_below(&t.prng, 10) < (round % 2 ? 9 : 1))
                tree_take(&t, i);
        }
        tree_check_find(&t);
        tree_check_walk(&t);
        tree_check_count(&t);
        assert_in_range(longest_leaf(&t.index), 1000, 60000);
    }
    tree_close(&t);
}

/* ---- one key's revisions ----------------------------------------------- */

#define REVS 60

struct model_rev {
    struct item_rev rev;
    bool there;
};

static bool model_at(const struct model_rev *model, size_t n, int64_t rev,
                     struct item_rev *out)
{
    bool found = false;

    for (size_t i = 0; i < n; i++)
        if (model[i].there && model[i].rev.main <= rev) {
            *out = model[i].rev;
            found = true;
        }
    return found;
}

static void model_compact(struct model_rev *model, size_t n, int64_t rev)
{
    struct model_rev *newest = NULL;

    for (size_t i = 0; i < n; i++) {
        if (!model[i].there || model[i].rev.main > rev)
            continue;
        model[i].there = false;
        newest = &model[i];
    }
    if (newest != NULL && (!newest->rev.tombstone || newest->rev.main == rev))
        newest->there = true;
}

static void check_item(const struct item *item, const struct model_rev *model,
                       size_t n, int64_t compacted)
{
    for (int64_t rev = compacted; rev < (int64_t)n * 3 + 3; rev++) {
        struct item_rev got = {0};
        struct item_rev want = {0};
        bool there = item != NULL && item_at(item, rev, &got);

        assert_int_equal(there, model_at(model, n, rev, &want));
        if (!there)
            continue;
        assert_int_equal(got.main, want.main);
        assert_int_equal(got.sub, want.sub);
        assert_int_equal(got.bytes, want.bytes);
        assert_int_equal(got.tombstone, want.tombstone);
        assert_int_equal(got.version, want.version);
        assert_int_equal(got.created, want.created);
    }
}

/* As the index has it: changed where it is, then kept. */
struct kept {
    union item_ref ref;
    struct item room;
    struct item *item; /* NULL: there is none */
};

static void keep(struct kept *k)
{
    item_keep(&k->ref, k->item);
    memset(&k->room, 0xa5, sizeof(k->room));
    k->item = item_inspect(&k->ref, &k->room);
}

static void compact_at(struct kept *k, struct model_rev *model, size_t n,
                       int64_t rev)
{
    struct item_rev at;
    enum item_left left = item_compact(k->item, rev);

    model_compact(model, n, rev);
    if (left == ITEM_KEPT)
        assert_true(model_at(model, n, rev, &at));
    else
        assert_false(model_at(model, n, rev, &at));
    assert_int_equal(left == ITEM_GONE, !model_at(model, n, INT64_MAX, &at));
    if (left != ITEM_GONE) {
        keep(k);
        return;
    }
    item_drop(&k->ref);
    *k = (struct kept){0};
}

/* Small ones, and those that just fit into so many bits or just don't. */
static uint32_t near_limit(struct prng *prng, unsigned bits)
{
    uint32_t n = (uint32_t)prng_below(prng, 3);

    return prng_below(prng, 2) ? n : (1u << bits) - n;
}

static void append(struct prng *prng, struct kept *k, struct item_rev *last,
                   int64_t main)
{
    bool live = k->item != NULL && !last->tombstone;
    bool bury = live && prng_below(prng, 3) == 0;

    if (!live)
        *last = (struct item_rev){.created = main};
    last->main = main;
    last->sub = near_limit(prng, ITEM_SUB_BITS);
    last->bytes = bury ? 0 : near_limit(prng, ITEM_BYTES_BITS);
    last->version++;
    last->tombstone = bury;
    if (k->item == NULL) {
        k->room = item_of(last);
        k->item = &k->room;
    } else if (bury) {
        item_tombstone(k->item, main, last->sub);
    } else {
        item_put(k->item, main, last->sub, last->bytes);
    }
    keep(k);
}

static void test_item_random(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct prng prng = {seed};
        struct model_rev model[REVS] = {0};
        struct kept k = {0};
        struct item_rev last = {0};
        int64_t main = 1;
        int64_t compacted = 0;

        for (size_t n = 0; n < REVS; n++) {
            main += 1 + (int64_t)prng_below(&prng, 3);
            append(&prng, &k, &last, main);
            model[n] = (struct model_rev){last, true};
            if (prng_below(&prng, 6) == 0 && k.item != NULL) {
                compacted += (int64_t)prng_below(
                    &prng, (uint64_t)(main - compacted + 1));
                compact_at(&k, model, n + 1, compacted);
            }
            check_item(k.item, model, n + 1, compacted);
        }
        if (k.item != NULL)
            item_drop(&k.ref);
    }
}

static void test_item_at_high_revisions(void **state)
{
    (void)state;
    for (int bits = 1; bits < 63; bits++) {
        for (int64_t less = 0; less < 2; less++) {
            int64_t main = ((int64_t)1 << bits) - less;
            struct item_rev rev = {
                .main = main, .created = main, .version = 1, .bytes = 7};
            struct kept k = {.room = item_of(&rev), .item = &k.room};

            keep(&k);
            assert_int_equal(k.item->main, main);
            assert_int_equal(k.item->sub, 0);
            assert_int_equal(k.item->bytes, 7);
            item_drop(&k.ref);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_tree_random),
        cmocka_unit_test(test_tree_ascending_fills_leaves),
        cmocka_unit_test(test_tree_long_keys),
        cmocka_unit_test(test_item_random),
        cmocka_unit_test(test_item_at_high_revisions),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
