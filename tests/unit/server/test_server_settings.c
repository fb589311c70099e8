/* Checks the conversion of the keepalive flags, which apply only if they are
 * positive. */
#include "server/settings/settings.h"

#include "chorad/base/units.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct rpc_config keepalive(int64_t min_s, int64_t interval_s,
                                   int64_t timeout_s)
{
    char metrics[] = "basic";
    const struct config config = {
        .metrics = metrics,
        .grpc_keepalive_min_time_ns = min_s * (int64_t)NS_PER_S,
        .grpc_keepalive_interval_ns = interval_s * (int64_t)NS_PER_S,
        .grpc_keepalive_timeout_ns = timeout_s * (int64_t)NS_PER_S,
    };

    return settings_for_rpc(&config);
}

static void positive_values_apply(void **state)
{
    const struct rpc_config rpc = keepalive(5, 1, 20);

    (void)state;
    assert_int_equal(rpc.keepalive_min_ms, 5000);
    assert_int_equal(rpc.keepalive_interval_ms, 1000);
    assert_int_equal(rpc.keepalive_timeout_ms, 20000);
}

static void pings_need_an_interval_and_a_timeout(void **state)
{
    (void)state;
    assert_int_equal(keepalive(5, 1, 0).keepalive_interval_ms, 0);
    assert_int_equal(keepalive(5, 1, -1).keepalive_interval_ms, 0);
    assert_int_equal(keepalive(5, -1, 20).keepalive_interval_ms, 0);
}

static void a_negative_minimum_allows_all_pings(void **state)
{
    (void)state;
    assert_int_equal(keepalive(-1, 1, 20).keepalive_min_ms, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(positive_values_apply),
        cmocka_unit_test(pings_need_an_interval_and_a_timeout),
        cmocka_unit_test(a_negative_minimum_allows_all_pings),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
