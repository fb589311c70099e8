/* Checks that the Go client's attempts at a refusing member last as long as on etcd. */
#include "api/services/redirection/hold_time.h"

#include "chorad/base/units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define ATTEMPTS 100
#define TIMEOUT_NS (7 * NS_PER_S)

/* Returns when a call fails whose every attempt is refused. Ignores the client's backoff. */
static uint64_t retry_span_ns(bool is_repeated, uint64_t deadline_ns)
{
    uint64_t now_ns = 0;

    for (int i = 0; i < ATTEMPTS && now_ns < deadline_ns; i++)
        now_ns += hold_time_ns(is_repeated, deadline_ns - now_ns, TIMEOUT_NS);
    return now_ns;
}

static void a_write_outlasts_the_request_timeout(void **state)
{
    (void)state;
    assert_true(retry_span_ns(false, UINT64_MAX) >= TIMEOUT_NS);
    assert_true(retry_span_ns(false, TIMEOUT_NS) >= TIMEOUT_NS);
}

static void a_read_outlasts_its_deadline(void **state)
{
    (void)state;
    for (uint64_t ns = NS_PER_MS; ns < 2000 * NS_PER_S; ns += ns / 50) {
        uint64_t etcd_ns =
            ns < ATTEMPTS * TIMEOUT_NS ? ns : ATTEMPTS * TIMEOUT_NS;

        assert_true(retry_span_ns(true, ns) >=
                    (ns <= 120 * NS_PER_S ? etcd_ns : etcd_ns / 100 * 92));
    }
    assert_int_equal(retry_span_ns(true, UINT64_MAX), ATTEMPTS * TIMEOUT_NS);
}

static void a_refusal_is_prompt(void **state)
{
    (void)state;
    assert_int_equal(hold_time_ns(false, UINT64_MAX, TIMEOUT_NS),
                     100 * NS_PER_MS);
    assert_int_equal(hold_time_ns(true, 5 * NS_PER_S, TIMEOUT_NS),
                     250 * NS_PER_MS);
    assert_int_equal(hold_time_ns(true, UINT64_MAX, TIMEOUT_NS), TIMEOUT_NS);
}

static void a_starting_member_holds_for_at_most_a_second(void **state)
{
    (void)state;
    assert_int_equal(hold_time_in_startup_ns(UINT64_MAX, TIMEOUT_NS), NS_PER_S);
    assert_int_equal(hold_time_in_startup_ns(5 * NS_PER_S, TIMEOUT_NS),
                     250 * NS_PER_MS);
    assert_int_equal(hold_time_in_startup_ns(NS_PER_S, TIMEOUT_NS),
                     100 * NS_PER_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_write_outlasts_the_request_timeout),
        cmocka_unit_test(a_read_outlasts_its_deadline),
        cmocka_unit_test(a_refusal_is_prompt),
        cmocka_unit_test(a_starting_member_holds_for_at_most_a_second),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
