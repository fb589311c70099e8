/* Tests the hold of the expiry horizon while clients wait to connect. */
#include "node/leases/horizon.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* All times are in seconds. */
static uint64_t hold(struct horizon *horizon, uint64_t now, uint64_t waited)
{
    return horizon_hold(horizon, now * NS_PER_S, waited * NS_PER_S) / NS_PER_S;
}

static void a_calm_cluster_has_no_hold(void **state)
{
    struct horizon horizon = {0};

    (void)state;
    assert_int_equal(hold(&horizon, 2, 0), 2);
    assert_int_equal(hold(&horizon, 3, 0), 3);
    assert_int_equal(hold(&horizon, 100, 90), 100);
    assert_int_equal(hold(&horizon, 101, 90), 101);
}

static void a_hold_outlasts_the_last_wait(void **state)
{
    struct horizon horizon = {0};

    (void)state;
    assert_int_equal(hold(&horizon, 100, 100), 100);
    assert_int_equal(hold(&horizon, 104, 100), 100);
    assert_int_equal(hold(&horizon, 105, 105), 100);
    assert_int_equal(hold(&horizon, 110, 105), 100);
    assert_int_equal(hold(&horizon, 111, 105), 111);
    assert_int_equal(hold(&horizon, 112, 112), 112);
    assert_int_equal(hold(&horizon, 113, 112), 112);
}

static void an_endless_flood_delays_expiry_by_30_s_for_2_minutes(void **state)
{
    struct horizon horizon = {0};

    (void)state;
    for (uint64_t now = 100; now <= 220; now++)
        assert_int_equal(hold(&horizon, now, now), now < 130 ? 100 : now - 30);
    for (uint64_t now = 221; now < 1000; now++)
        assert_int_equal(hold(&horizon, now, now), now);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_calm_cluster_has_no_hold),
        cmocka_unit_test(a_hold_outlasts_the_last_wait),
        cmocka_unit_test(an_endless_flood_delays_expiry_by_30_s_for_2_minutes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
