/* How long work rests beside the log's syncs. */
#include "chorad/base/backoff.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "chorad/base/units.h"

#define WORK_NS 1000

static uint64_t now_ns;

static void sync_alone(uint64_t took_ms)
{
    for (int i = 0; i < 5000; i++) {
        now_ns += took_ms * NS_PER_MS;
        backoff_note_sync(took_ms * NS_PER_MS, now_ns);
    }
}

/* Returns the last rest. */
static uint64_t sync_beside_work(uint64_t took_ms)
{
    uint64_t rest_ns = 0;

    for (int i = 0; i < 5000; i++) {
        rest_ns = backoff_throttle_ns(WORK_NS, now_ns);
        now_ns += took_ms * NS_PER_MS;
        backoff_note_sync(took_ms * NS_PER_MS, now_ns);
    }
    return rest_ns;
}

static void test_no_rest_where_nobody_writes(void **state)
{
    (void)state;
    assert_int_equal(backoff_throttle_ns(WORK_NS, now_ns), 0);
    sync_alone(1);
    assert_int_equal(backoff_throttle_ns(WORK_NS, now_ns), WORK_NS);
    now_ns += 1000 * NS_PER_MS;
    assert_int_equal(backoff_throttle_ns(WORK_NS, now_ns), 0);
}

/* However long the work lasts: what it does to the syncs never becomes usual. */
static void test_rests_follow_the_syncs(void **state)
{
    (void)state;
    sync_alone(1);
    assert_in_range(sync_beside_work(3), 3 * WORK_NS - 10, 3 * WORK_NS);
    assert_int_equal(sync_beside_work(50), BACKOFF_MAX * WORK_NS);
    assert_int_equal(sync_beside_work(1), WORK_NS);
}

static void test_a_slow_disk_is_no_reason(void **state)
{
    (void)state;
    sync_alone(20);
    assert_int_equal(sync_beside_work(20), WORK_NS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_rest_where_nobody_writes),
        cmocka_unit_test(test_rests_follow_the_syncs),
        cmocka_unit_test(test_a_slow_disk_is_no_reason),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
