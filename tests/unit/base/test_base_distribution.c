/* Tests the percentiles that are estimated from log-linear buckets. */
#include "chorad/base/distribution.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void assert_near(double estimate, double seconds)
{
    assert_true(estimate >= seconds * 0.8);
    assert_true(estimate <= seconds * 1.25);
}

static void test_every_duration_is_estimated_closely(void **state)
{
    const struct distribution empty = {0};
    double seconds = 1e-6;

    (void)state;
    while (seconds < 60) {
        struct distribution one = {0};

        one.counts[distribution_bucket(seconds)]++;
        assert_near(distribution_quantile(&empty, &one, 0.5), seconds);
        assert_near(distribution_quantile(&empty, &one, 0.99), seconds);
        seconds *= 1.03;
    }
}

static void test_extremes_stay_in_range(void **state)
{
    (void)state;
    assert_int_equal(distribution_bucket(-1), 0);
    assert_int_equal(distribution_bucket(0), 0);
    assert_int_equal(distribution_bucket(63.999), DISTRIBUTION_BUCKETS - 1);
    assert_int_equal(distribution_bucket(64), DISTRIBUTION_BUCKETS - 1);
    assert_int_equal(distribution_bucket(INFINITY), DISTRIBUTION_BUCKETS - 1);
    assert_int_equal(distribution_bucket(NAN), DISTRIBUTION_BUCKETS - 1);
}

static void test_only_the_interval_counts(void **state)
{
    struct distribution before = {0};
    struct distribution now;

    (void)state;
    before.counts[distribution_bucket(5)] = 1000;
    before.counts[distribution_bucket(0.0001)] = UINT32_MAX - 10;
    now = before;
    assert_true(isnan(distribution_quantile(&before, &now, 0.5)));
    now.counts[distribution_bucket(0.0001)] += 90;
    now.counts[distribution_bucket(0.003)] += 8;
    now.counts[distribution_bucket(0.2)] += 2;
    assert_near(distribution_quantile(&before, &now, 0.5), 0.0001);
    assert_near(distribution_quantile(&before, &now, 0.95), 0.003);
    assert_near(distribution_quantile(&before, &now, 0.99), 0.2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_duration_is_estimated_closely),
        cmocka_unit_test(test_extremes_stay_in_range),
        cmocka_unit_test(test_only_the_interval_counts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
