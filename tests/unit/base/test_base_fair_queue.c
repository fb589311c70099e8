/* The order in which the fair queue serves its flows. */
#include "chorad/base/fair_queue.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define ITEMS 100

struct client {
    struct fair_flow flow;
    struct fair_item items[ITEMS];
    size_t added;
    size_t taken;
};

static void add(struct fair_queue *queue, struct client *c, size_t n,
                uint64_t cost)
{
    while (n-- > 0)
        fair_queue_add(queue, &c->flow, &c->items[c->added++], cost);
}

/* Also checks that each flow's items keep their order. */
static void take(struct fair_queue *queue, struct client *a, struct client *b,
                 size_t n)
{
    while (n-- > 0) {
        struct fair_item *item = fair_queue_take(queue);
        struct client *c = item == &a->items[a->taken] ? a : b;

        assert_ptr_equal(item, &c->items[c->taken++]);
    }
}

static void test_light_flow_overtakes_a_backlog(void **state)
{
    struct fair_queue queue = {0};
    struct client heavy = {0};
    struct client light = {0};

    (void)state;
    add(&queue, &heavy, ITEMS, 16000);
    for (size_t i = 1; i <= 10; i++) {
        take(&queue, &heavy, &light, 3);
        add(&queue, &light, 1, 100);
        take(&queue, &heavy, &light, 1);
        assert_int_equal(light.taken, i);
    }
    fair_queue_close(&queue);
}

static void test_light_flow_overtakes_many_equal_flows(void **state)
{
    static struct client crowd[ITEMS];
    struct fair_queue queue = {0};
    struct client light = {0};

    (void)state;
    for (size_t i = 0; i < ITEMS; i++)
        add(&queue, &crowd[i], 1, 1000000);
    for (size_t i = 0; i < ITEMS / 2; i++) {
        assert_non_null(fair_queue_take(&queue));
        add(&queue, &light, 1, 1000);
        assert_ptr_equal(fair_queue_take(&queue), &light.items[i]);
    }
    fair_queue_close(&queue);
}

static void test_flows_share_the_cost(void **state)
{
    struct fair_queue queue = {0};
    struct client large = {0};
    struct client small = {0};

    (void)state;
    add(&queue, &large, ITEMS, 4000);
    add(&queue, &small, ITEMS, 1000);
    take(&queue, &large, &small, 50);
    assert_int_equal(large.taken, 10);
    assert_int_equal(small.taken, 40);
    take(&queue, &large, &small, 150);
    assert_null(fair_queue_take(&queue));
    fair_queue_close(&queue);
}

static void test_idle_flow_saves_no_credit(void **state)
{
    struct fair_queue queue = {0};
    struct client early = {0};
    struct client late = {0};

    (void)state;
    add(&queue, &early, ITEMS, 1000);
    take(&queue, &early, &late, 50);
    add(&queue, &late, ITEMS, 1000);
    take(&queue, &early, &late, 20);
    assert_int_equal(late.taken, 10);
    fair_queue_close(&queue);
}

static void test_canceled_items_are_forgotten(void **state)
{
    struct fair_queue queue = {0};
    struct client canceled = {0};
    struct client other = {0};

    (void)state;
    add(&queue, &canceled, 50, 1000);
    while (canceled.taken < 50)
        fair_queue_remove(&queue, &canceled.items[canceled.taken++]);
    assert_true(fair_queue_is_empty(&queue));
    add(&queue, &other, 20, 1000);
    add(&queue, &canceled, 20, 1000);
    take(&queue, &canceled, &other, 20);
    assert_int_equal(other.taken, 10);
    fair_queue_close(&queue);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_light_flow_overtakes_a_backlog),
        cmocka_unit_test(test_light_flow_overtakes_many_equal_flows),
        cmocka_unit_test(test_flows_share_the_cost),
        cmocka_unit_test(test_idle_flow_saves_no_credit),
        cmocka_unit_test(test_canceled_items_are_forgotten),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
