/* Tests the delays before refusals against the Go client's patterns of calls. */
#include "api/services/refusal_pacer.h"

#include "chorad/base/units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Sends equal calls to the members in turn, and returns the sum of their delays. */
static uint64_t delayed_ms(unsigned members, unsigned calls, uint64_t gap_ms)
{
    struct refusal_pacer pacers[3] = {0};
    uint64_t now_ns = 0;

    for (unsigned i = 0; i < calls; i++)
        now_ns = refusal_pacer_due_ns(&pacers[i % members], 1,
                                      now_ns + gap_ms * NS_PER_MS);
    return now_ns / NS_PER_MS - calls * gap_ms;
}

static void retries_last_over_a_minute(void **state)
{
    (void)state;
    assert_in_range(delayed_ms(1, 100, 25), 60000, 100000);
    assert_in_range(delayed_ms(3, 100, 0), 60000, 100000);
}

/* With three endpoints, the client backs off only before every second attempt. */
static void retries_at_the_last_member_do_too(void **state)
{
    struct refusal_pacer pacer = {0};
    uint64_t now_ns = 0;

    (void)state;
    for (uint64_t i = 0; i < 100; i++)
        now_ns =
            refusal_pacer_due_ns(&pacer, 1, now_ns + i % 2 * 25 * NS_PER_MS);
    assert_in_range(now_ns / NS_PER_S, 60, 100);
}

static void more_calls_than_slots_are_all_slowed(void **state)
{
    struct refusal_pacer pacer = {0};
    uint64_t now_ns = 0;

    (void)state;
    for (uint64_t attempt = 1; attempt < 10; attempt++) {
        uint64_t due_ns = now_ns + attempt * 50 * NS_PER_MS;

        for (uint32_t key = 0; key < 3 * REFUSAL_PACER_SLOTS; key++)
            assert_int_equal(refusal_pacer_due_ns(&pacer, key, now_ns), due_ns);
        now_ns = due_ns + 25 * NS_PER_MS;
    }
}

static void repeated_requests_keep_the_shortest_delay(void **state)
{
    (void)state;
    assert_int_equal(delayed_ms(1, 100, 2), 100 * 50);
    assert_int_equal(delayed_ms(1, 100, 1000), 100 * 50);
    assert_int_equal(delayed_ms(1, 200, 25) - delayed_ms(1, 100, 25), 100 * 50);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(retries_last_over_a_minute),
        cmocka_unit_test(retries_at_the_last_member_do_too),
        cmocka_unit_test(more_calls_than_slots_are_all_slowed),
        cmocka_unit_test(repeated_requests_keep_the_shortest_delay),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
