/* Checks when a batch is due that no caller waits for. */
#include "storage/store/internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "chorad/base/units.h"

#define START_MS 10000

struct load {
    uint64_t configured_ms;
    uint64_t pause_ms; /* between the previous batch and the first write */
    unsigned every_ms;
    unsigned count; /* operations each time */
    enum store_bucket bucket;
    size_t value_len;
};

/* Returns the milliseconds from the first write until its batch is due. */
static uint64_t wait_of(struct load load)
{
    struct store store = {.config.flush_interval_ns =
                              load.configured_ms * NS_PER_MS};
    uint64_t ms = 0;

    store_ops_init(&store.ops);
    store_interval_end(&store, (START_MS - load.pause_ms) * NS_PER_MS);
    for (; ms < 5000; ms++) {
        uint64_t now_ns = (START_MS + ms) * NS_PER_MS;

        for (unsigned i = 0; ms % load.every_ms == 0 && i < load.count; i++)
            (void)store_ops_append(&store.ops, OP_PUT, load.bucket, 8,
                                   load.value_len, 0);
        store.published = store.ops.count;
        store_interval_update(&store, now_ns);
        if (now_ns >= store.due_ns)
            break;
    }
    store_ops_close(&store.ops);
    return ms;
}

static void test_small_batches_are_due_once_a_second(void **state)
{
    (void)state;
    assert_int_equal(wait_of((struct load){0, 0, 2, 1, STORE_KEY, 300}), 1000);
    assert_int_equal(wait_of((struct load){0, 250, 200, 1, STORE_LEASE, 20}),
                     750);
}

static void test_a_write_after_a_pause_waits_one_interval(void **state)
{
    (void)state;
    assert_int_equal(wait_of((struct load){0, 950, 200, 1, STORE_KEY, 300}),
                     100);
}

static void test_a_pause_in_the_writes_ends_the_wait(void **state)
{
    (void)state;
    assert_int_equal(wait_of((struct load){0, 0, 900, 1, STORE_KEY, 300}), 300);
}

static void test_a_larger_batch_is_due_at_the_end_of_an_interval(void **state)
{
    (void)state;
    assert_int_equal(wait_of((struct load){0, 0, 1, 1, STORE_KEY, 3000}), 100);
    assert_int_equal(wait_of((struct load){0, 0, 1, 1, STORE_KEY, 1000}), 300);
    assert_int_equal(wait_of((struct load){0, 0, 1, 10, STORE_LEASE, 20}), 100);
}

static void test_other_buckets_are_not_postponed(void **state)
{
    (void)state;
    for (enum store_bucket b = 0; b < STORE_BUCKETS; b++)
        if (b != STORE_KEY && b != STORE_LEASE)
            assert_int_equal(wait_of((struct load){0, 0, 200, 1, b, 20}), 100);
}

static void test_a_configured_interval_applies_to_every_batch(void **state)
{
    (void)state;
    assert_int_equal(wait_of((struct load){100, 0, 200, 1, STORE_KEY, 300}),
                     100);
    assert_int_equal(wait_of((struct load){2000, 0, 1, 1, STORE_AUTH, 1000}),
                     2000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_small_batches_are_due_once_a_second),
        cmocka_unit_test(test_a_write_after_a_pause_waits_one_interval),
        cmocka_unit_test(test_a_pause_in_the_writes_ends_the_wait),
        cmocka_unit_test(test_a_larger_batch_is_due_at_the_end_of_an_interval),
        cmocka_unit_test(test_other_buckets_are_not_postponed),
        cmocka_unit_test(test_a_configured_interval_applies_to_every_batch),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
