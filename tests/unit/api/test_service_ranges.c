/* The range index against a plain list. */
#include "api/services/range_index.h"

#include "chorad/base/clock.h"
#include "testing.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static struct bytes text(const char *s)
{
    return bytes_of(s, strlen(s));
}

#define LINKS 400

struct item {
    struct range_link link;
    char key[4];
    char end[4]; /* "" for one key */
    bool to_end;
    bool there;
    bool seen;
};

static void see(void *arg, struct range_link *link)
{
    struct item *item = (struct item *)link;

    assert_false(item->seen);
    item->seen = true;
    (*(size_t *)arg)++;
}

static bool holds(const struct item *item, const char *key)
{
    if (item->to_end)
        return strcmp(key, item->key) >= 0;
    if (item->end[0] == 0)
        return strcmp(key, item->key) == 0;
    return strcmp(key, item->key) >= 0 && strcmp(key, item->end) < 0;
}

static void random_key(struct prng *prng, char out[4])
{
    size_t len = 1 + prng_below(prng, 3);

    memset(out, 0, 4);
    for (size_t i = 0; i < len; i++)
        out[i] = (char)('a' + prng_below(prng, 4));
}

static void toggle(struct range_index *index, struct prng *prng,
                   struct item *item)
{
    struct bytes end;

    if (item->there) {
        range_index_remove(index, &item->link);
        item->there = false;
        return;
    }
    random_key(prng, item->key);
    memset(item->end, 0, sizeof(item->end));
    item->to_end = prng_below(prng, 10) == 0;
    if (!item->to_end && prng_below(prng, 2)) {
        do {
            random_key(prng, item->end);
        } while (strcmp(item->end, item->key) <= 0 && item->key[0] < 'd');
        if (strcmp(item->end, item->key) <= 0)
            memset(item->end, 0, sizeof(item->end));
    }
    end = item->to_end ? bytes_of("", 1) : text(item->end);
    range_index_add(index, text(item->key), end, &item->link);
    item->there = true;
}

static void count_link(void *arg, struct range_link *link)
{
    (void)link;
    (*(size_t *)arg)++;
}

static void expect_limit(const struct range_index *index, const char *key,
                         size_t matches)
{
    size_t found = 0;

    if (matches > 0)
        assert_false(range_index_match_few(index, text(key), matches - 1,
                                           count_link, &found));
    assert_int_equal(found, 0);
    assert_true(
        range_index_match_few(index, text(key), matches, count_link, &found));
    assert_int_equal(found, matches);
}

static void the_index_finds_what_a_list_finds(void **state)
{
    struct item *items = calloc(LINKS, sizeof(*items));
    struct prng prng = {test_seed()};

    (void)state;
    struct range_index *index = range_index_new(prng_next(&prng));
    for (int round = 0; round < 20000; round++) {
        char key[4];
        size_t found = 0;
        size_t expected = 0;
        toggle(index, &prng, &items[prng_below(&prng, LINKS)]);
        random_key(&prng, key);
        for (size_t i = 0; i < LINKS; i++)
            items[i].seen = false;
        range_index_match(index, text(key), see, &found);
        for (size_t i = 0; i < LINKS; i++) {
            bool should = items[i].there && holds(&items[i], key);
            expected += should;
            assert_int_equal(items[i].seen, should);
            if (items[i].there)
                assert_int_equal(range_link_holds(&items[i].link, text(key)),
                                 should);
        }
        assert_int_equal(found, expected);
        expect_limit(index, key, expected);
    }
    for (size_t i = 0; i < LINKS; i++)
        if (items[i].there)
            range_index_remove(index, &items[i].link);
    range_index_free(index);
    free(items);
}

static void drop(void *arg, struct range_link *link)
{
    range_index_remove(arg, link);
}

static void a_visit_may_remove_its_link(void **state)
{
    struct range_index *index = range_index_new(1);
    struct range_link links[100];
    size_t found = 0;

    (void)state;
    for (size_t i = 0; i < 100; i++) {
        char end[16];
        snprintf(end, sizeof(end), "k%02zu", i % 50);
        range_index_add(index, text("k"), i % 2 ? text(end) : text(""),
                        &links[i]);
    }
    range_index_match(index, text("k"), drop, index);
    range_index_match(index, text("k"), see, &found);
    assert_int_equal(found, 0);
    range_index_free(index);
}

static void the_range_of_a_link_can_be_asked_for(void **state)
{
    struct range_index *index = range_index_new(1);
    struct range_link link;
    struct bytes key;
    struct bytes end;

    (void)state;
    range_index_add(index, text("a"), bytes_of("", 1), &link);
    range_link_bounds(&link, &key, &end);
    assert_true(bytes_cmp(key, text("a")) == 0);
    assert_true(bytes_cmp(end, bytes_of("", 1)) == 0);
    range_index_remove(index, &link);
    range_index_free(index);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_index_finds_what_a_list_finds),
        cmocka_unit_test(a_visit_may_remove_its_link),
        cmocka_unit_test(the_range_of_a_link_can_be_asked_for),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
