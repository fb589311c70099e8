/* How threads ask for the processor. */
#include "chorad/base/thread.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include <sched.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The runtime in the kernel's `struct sched_attr`: the length of a slice, 0
 * before Linux 6.12. */
static uint64_t slice_ns(void)
{
    uint64_t attr[6] = {0};

    assert_int_equal(syscall(SYS_sched_getattr, 0, attr, sizeof(attr), 0), 0);
    return attr[3];
}

/* Its slices are shorter, and its share stays. */
static void test_prompt(void **state)
{
    uint64_t usual;

    (void)state;
    /* Of a thread that only gets what others leave nothing is changed. */
    if (sched_getscheduler(0) != SCHED_OTHER)
        skip();
    usual = slice_ns();
    assert_int_equal(setpriority(PRIO_PROCESS, (id_t)gettid(), 15), 0);
    thread_set_low_latency();
    assert_int_equal(getpriority(PRIO_PROCESS, (id_t)gettid()), 15);
    if (usual != 0)
        assert_in_range(slice_ns(), 1, usual - 1);
}

/* In the place of the clock and of the kernel: others keep the processor for
 * `away_ns`. */
static uint64_t now_ns;
static uint64_t away_ns;
static unsigned yields;

uint64_t clock_mono_ns(void)
{
    return now_ns;
}

int sched_yield(void)
{
    yields++;
    now_ns += away_ns;
    return 0;
}

static void work_a_second(uint64_t others_ns)
{
    away_ns = others_ns;
    yields = 0;
    for (size_t i = 0; i < 1000000; i++) {
        now_ns += 1000;
        thread_yield_at(i);
    }
}

static void test_gives_way_to_small_requests(void **state)
{
    (void)state;
    work_a_second(NS_PER_MS / 20);
    assert_in_range(yields, 5000, 10000);
}

static void test_goes_on_after_one_stall(void **state)
{
    (void)state;
    now_ns += NS_PER_S;
    away_ns = 10 * NS_PER_MS;
    yields = 0;
    thread_yield();
    now_ns += NS_PER_MS;
    thread_yield();
    assert_int_equal(yields, 2);
}

static void test_keeps_its_share_beside_busy_programs(void **state)
{
    (void)state;
    work_a_second(4 * NS_PER_MS);
    assert_in_range(yields * away_ns, 1, 160 * NS_PER_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_prompt),
        cmocka_unit_test(test_gives_way_to_small_requests),
        cmocka_unit_test(test_goes_on_after_one_stall),
        cmocka_unit_test(test_keeps_its_share_beside_busy_programs),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
