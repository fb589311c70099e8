/* How long work rests beside the log's syncs. */
#include "chorad/base/pacing.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "chorad/base/clock.h"
#include "chorad/base/metrics.h"
#include "chorad/base/units.h"
#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#define WORK_NS 1000

static uint64_t now_ns;

static void sync_alone(uint64_t took_ms)
{
    for (int i = 0; i < 5000; i++) {
        now_ns += took_ms * NS_PER_MS;
        pacing_record_sync(took_ms * NS_PER_MS, now_ns);
    }
}

/* Returns the last rest. */
static uint64_t sync_beside_work(uint64_t took_ms)
{
    uint64_t rest_ns = 0;

    for (int i = 0; i < 5000; i++) {
        rest_ns = pacing_delay_ns(WORK_NS, now_ns);
        now_ns += took_ms * NS_PER_MS;
        pacing_record_sync(took_ms * NS_PER_MS, now_ns);
    }
    return rest_ns;
}

static void test_no_rest_where_nobody_writes(void **state)
{
    (void)state;
    assert_int_equal(pacing_delay_ns(WORK_NS, now_ns), 0);
    sync_alone(1);
    assert_int_equal(pacing_delay_ns(WORK_NS, now_ns), WORK_NS);
    now_ns += 1000 * NS_PER_MS;
    assert_int_equal(pacing_delay_ns(WORK_NS, now_ns), 0);
}

/* However long the work lasts: what it does to the syncs never becomes usual. */
static void test_rests_follow_the_syncs(void **state)
{
    (void)state;
    sync_alone(1);
    assert_in_range(sync_beside_work(2), 2 * WORK_NS - 10, 2 * WORK_NS);
    assert_int_equal(sync_beside_work(50), PACING_FACTOR_MAX * WORK_NS);
    assert_int_equal(sync_beside_work(1), WORK_NS);
}

static void test_a_slow_disk_is_no_reason(void **state)
{
    (void)state;
    sync_alone(20);
    assert_int_equal(sync_beside_work(20), WORK_NS);
}

static double throttled_seconds(void)
{
    return metrics_total("chorad_pacing_throttled_seconds_total", "").sum;
}

static void test_a_pause_sleeps_and_is_counted(void **state)
{
    uint64_t began_ns = clock_mono_ns();
    uint64_t since_ns = began_ns - 10 * NS_PER_MS;
    double before = throttled_seconds();

    (void)state;
    /* The WAL stays active however slow the machine is. */
    pacing_record_sync(1, began_ns + 3600 * NS_PER_S);
    pacing_pause(&since_ns);
    assert_in_range(since_ns - began_ns, 10 * NS_PER_MS, UINT64_MAX);
    assert_true(throttled_seconds() - before >= 0.0099);
}

static void *measure_nice(void *arg)
{
    int before = getpriority(PRIO_PROCESS, (id_t)gettid());

    pacing_mark_background();
    *(int *)arg = getpriority(PRIO_PROCESS, (id_t)gettid()) - before;
    return NULL;
}

static int background_nice(void)
{
    pthread_t thread;
    int added;

    assert_int_equal(pthread_create(&thread, NULL, measure_nice, &added), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    return added;
}

static void test_turned_off(void **state)
{
    (void)state;
    sync_alone(1);
    if (getpriority(PRIO_PROCESS, 0) < 19)
        assert_in_range(background_nice(), 1, 5);
    pacing_open(false);
    assert_int_equal(sync_beside_work(50), 0);
    assert_int_equal(background_nice(), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_rest_where_nobody_writes),
        cmocka_unit_test(test_rests_follow_the_syncs),
        cmocka_unit_test(test_a_slow_disk_is_no_reason),
        cmocka_unit_test(test_a_pause_sleeps_and_is_counted),
        cmocka_unit_test(test_turned_off),
    };

    pacing_open(true);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
