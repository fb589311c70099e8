/* Lists and maps through their items, the map against a plain array. */
#include "chorad/base/clock.h"
#include "chorad/base/list.h"
#include "chorad/base/map.h"
#include "chorad/base/queue.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

struct item {
    struct list link;
    struct map_node node;
    int n;
    bool in;
};

static int n_of(const struct list *link)
{
    return link == NULL ? -1 : container_of(link, struct item, link)->n;
}

static void a_list_keeps_its_order(void **state)
{
    struct item items[4] = {{.n = 0}, {.n = 1}, {.n = 2}, {.n = 3}};
    struct list list;
    int sum = 0;

    (void)state;
    list_init(&list);
    assert_true(list_is_empty(&list));
    assert_null(list_first(&list));
    assert_null(list_last(&list));
    list_add(&list, &items[1].link);
    list_add(&list, &items[2].link);
    list_add_first(&list, &items[0].link);
    assert_int_equal(n_of(list_first(&list)), 0);
    assert_int_equal(n_of(list_last(&list)), 2);
    list_add(&items[2].link, &items[3].link); /* in front of it */
    LIST_FOR_EACH (at, &list) {
        sum = sum * 10 + n_of(at);
        list_remove(at);
    }
    assert_int_equal(sum, 132); /* 0, 1, 3, 2 */
    assert_true(list_is_empty(&list));
}

static void a_link_can_be_detached_twice(void **state)
{
    struct list list;
    struct list links[2];

    (void)state;
    list_init(&list);
    list_add(&list, &links[0]);
    list_add(&list, &links[1]);
    assert_false(list_is_empty(&links[0]));
    list_detach(&links[0]);
    assert_true(list_is_empty(&links[0]));
    assert_ptr_equal(list_first(&list), &links[1]);
    list_detach(&links[1]);
    list_detach(&links[0]);
    assert_true(list_is_empty(&list));
}

#define N 500

/* All items have one of 64 hashes, so that each has many. */
static bool is_in(const struct map *map, const struct item *item, uint64_t hash)
{
    struct map_node *node = map_find(map, hash);

    while (node != NULL && node != &item->node)
        node = map_next(node);
    return node != NULL;
}

static void a_map_has_what_was_added(void **state)
{
    static struct item items[N];
    struct prng prng = {7};
    struct map map = {0};
    size_t count = 0;

    (void)state;
    assert_null(map_find(&map, 0));
    assert_null(map_each(&map, NULL));
    for (int i = 0; i < 20 * N; i++) {
        size_t at = prng_below(&prng, N);
        struct item *item = &items[at];

        assert_int_equal(is_in(&map, item, at % 64), item->in);
        if (item->in)
            map_remove(&map, &item->node);
        else
            map_add(&map, &item->node, at % 64);
        item->in = !item->in;
        count = item->in ? count + 1 : count - 1;
        assert_int_equal(map.n, count);
    }
    for (struct map_node *node = map_each(&map, NULL); node != NULL;
         node = map_each(&map, node)) {
        struct item *item = container_of(node, struct item, node);

        assert_true(item->in);
        item->in = false;
        count--;
    }
    assert_int_equal(count, 0);
    map_close(&map);
    assert_int_equal(map.n, 0);
}

static void hashes_differ_by_seed_and_bytes(void **state)
{
    struct bytes a = bytes_of("a", 1);
    struct bytes b = bytes_of("b", 1);

    (void)state;
    assert_true(map_hash(1, a) == map_hash(1, a));
    assert_true(map_hash(1, a) != map_hash(2, a));
    assert_true(map_hash(1, a) != map_hash(1, b));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_list_keeps_its_order),
        cmocka_unit_test(a_link_can_be_detached_twice),
        cmocka_unit_test(a_map_has_what_was_added),
        cmocka_unit_test(hashes_differ_by_seed_and_bytes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
