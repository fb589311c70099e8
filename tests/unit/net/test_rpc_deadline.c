/* Tests that a long grpc-timeout never wraps around to a near deadline. */
#include "chorad/grpc.h"

#include "chorad/base/clock.h"

#include <setjmp.h>
#include <stdarg.h>
/* After the standard ones it needs. */
#include <cmocka.h>

static void long_timeouts_mean_no_deadline(void **state)
{
    uint64_t hour_ns = rpc_timeout_unit_ns('H');
    uint64_t now_ns = clock_mono_ns();

    (void)state;
    assert_in_range(rpc_deadline_after(2562047, hour_ns),
                    now_ns + 2562047 * hour_ns, UINT64_MAX - 1);
    assert_int_equal(rpc_deadline_after(5124096, hour_ns), UINT64_MAX);
    assert_int_equal(rpc_deadline_after(99999999, hour_ns), UINT64_MAX);
    assert_int_equal(rpc_deadline_after(UINT64_MAX, 1), UINT64_MAX);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(long_timeouts_mean_no_deadline),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
