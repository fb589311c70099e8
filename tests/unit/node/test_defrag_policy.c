/* Tests when --auto-defrag wants a defragmentation. */
#include "node/maintenance/defrag_policy.h"

#include "chorad/base/units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define DAY_NS (86400 * NS_PER_S)

static struct store_size mib(uint64_t total, uint64_t in_use)
{
    return (struct store_size){
        .total = total << 20, .occupied = in_use << 20, .in_use = in_use << 20};
}

/* No page is free, but some are partly empty. */
static struct store_size half_empty(uint64_t total, uint64_t in_use)
{
    return (struct store_size){
        .total = total << 20, .occupied = total << 20, .in_use = in_use << 20};
}

static void needs_the_threshold_and_a_quarter(void **state)
{
    struct defrag_policy policy = {.threshold_mib = 100};

    (void)state;
    assert_false(defrag_policy_wants(&policy, mib(0, 0), 1));
    assert_false(defrag_policy_wants(&policy, mib(100, 1), 1));
    assert_true(defrag_policy_wants(&policy, mib(101, 1), 1));
    assert_false(defrag_policy_wants(&policy, mib(1000, 800), 1));
    assert_true(defrag_policy_wants(&policy, mib(1000, 700), 1));
}

static void pauses_unless_the_quota_is_near(void **state)
{
    struct defrag_policy policy = {.threshold_mib = 100,
                                   .quota_bytes = UINT64_C(1000) << 20};

    (void)state;
    defrag_policy_done(&policy, true, 1 << 20, 1);
    assert_false(defrag_policy_wants(&policy, mib(500, 1), 2));
    assert_true(defrag_policy_wants(&policy, mib(500, 1), DAY_NS));
    assert_true(defrag_policy_wants(&policy, mib(950, 840), 2));
    assert_false(defrag_policy_wants(&policy, mib(1000, 950), DAY_NS));
}

static void does_not_pause_for_partly_empty_pages(void **state)
{
    struct defrag_policy policy = {.threshold_mib = 100};

    (void)state;
    defrag_policy_done(&policy, true, 1 << 20, 1);
    assert_true(defrag_policy_wants(&policy, half_empty(1210, 1000), 2));
    assert_false(defrag_policy_wants(&policy, half_empty(1190, 1000), 2));
    assert_false(defrag_policy_wants(&policy, half_empty(190, 100), 2));
    assert_false(defrag_policy_wants(&policy, mib(2000, 1000), 2));
}

static void stops_after_a_failure(void **state)
{
    struct defrag_policy policy = {.threshold_mib = 100,
                                   .quota_bytes = UINT64_C(1000) << 20};

    (void)state;
    defrag_policy_done(&policy, false, 500 << 20, 1);
    assert_false(defrag_policy_wants(&policy, mib(500, 1), DAY_NS));
    assert_false(defrag_policy_wants(&policy, half_empty(1000, 1), DAY_NS));
    /* An operator's defragmentation has succeeded. */
    assert_false(defrag_policy_wants(&policy, mib(1, 1), DAY_NS));
    assert_true(defrag_policy_wants(&policy, mib(500, 1), DAY_NS));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(needs_the_threshold_and_a_quarter),
        cmocka_unit_test(pauses_unless_the_quota_is_near),
        cmocka_unit_test(does_not_pause_for_partly_empty_pages),
        cmocka_unit_test(stops_after_a_failure),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
