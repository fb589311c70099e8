/* The member's figures as the console remembers them: points, gaps, and what is
 * read from the metrics. */
#include "api/console/samples.h"
#include "chorad/base/mem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <math.h>
#include <stdio.h>
#include <string.h>

#define START INT64_C(1790000000000)

struct member {
    struct samples *samples;
    struct metric_total totals[FIGURES_N];
    uint64_t elapsed_ms;
};

static void open_member(struct member *member)
{
    *member = (struct member){0};
    member->totals[FIGURE_PUTS].count = 1000;
    member->samples = samples_new(START, member->totals);
}

/* Some time later there were so many puts more, of 2 ms each, and so many
 * keys. */
static void go_on(struct member *member, uint64_t ms, double puts, double keys)
{
    member->elapsed_ms += ms;
    member->totals[FIGURE_PUTS].count += puts;
    member->totals[FIGURE_CALL_MS].count += puts;
    member->totals[FIGURE_CALL_MS].sum += puts * 0.002;
    member->totals[FIGURE_KEYS].sum = keys;
    samples_add(member->samples, member->elapsed_ms, member->totals);
}

static void check_points(struct member *member, unsigned step_s, int64_t after,
                         enum figure figure, const char *want)
{
    struct samples_span span = samples_since(member->samples, step_s, after);
    char got[512] = "";
    float points[SAMPLES_TENS];

    samples_copy(member->samples, &span, figure, points);
    for (size_t i = 0; i < span.n; i++) {
        size_t len = strlen(got);

        (void)snprintf(got + len, sizeof(got) - len,
                       isnan(points[i]) ? " -" : " %g", (double)points[i]);
    }
    assert_string_equal(got, want);
}

static void test_points(void **state)
{
    struct member member;

    (void)state;
    open_member(&member);
    check_points(&member, 1, 0, FIGURE_PUTS, "");
    go_on(&member, 1000, 10, 5);
    /* Too early for another point, which then has all of it. */
    go_on(&member, 900, 5, 6);
    go_on(&member, 1100, 5, 7);
    go_on(&member, 1000, 0, 7);
    check_points(&member, 1, 0, FIGURE_PUTS, " 10 5 5 0");
    check_points(&member, 1, 0, FIGURE_KEYS, " 5 7 7 7");
    check_points(&member, 1, 0, FIGURE_CALL_MS, " 2 2 2 -");
    check_points(&member, 10, 0, FIGURE_PUTS, "");
    go_on(&member, 6000, 80, 8);
    check_points(&member, 10, 0, FIGURE_PUTS, " 10");
    samples_free(member.samples);
}

static void test_points_since(void **state)
{
    struct member member;
    struct samples_span span;

    (void)state;
    open_member(&member);
    for (int i = 1; i <= 5; i++)
        go_on(&member, 1000, i, 0);
    span = samples_since(member.samples, 1, 0);
    assert_int_equal(span.end_ms, START + 5000);
    check_points(&member, 1, START + 3000, FIGURE_PUTS, " 4 5");
    check_points(&member, 1, START + 3001, FIGURE_PUTS, " 4 5");
    check_points(&member, 1, START + 5000, FIGURE_PUTS, "");
    check_points(&member, 1, INT64_MAX, FIGURE_PUTS, "");
    check_points(&member, 1, START - 1, FIGURE_PUTS, " 1 2 3 4 5");
    samples_free(member.samples);
}

/* A machine that slept: nobody knows what was meanwhile. */
static void test_gaps(void **state)
{
    struct member member;
    struct samples_span span;

    (void)state;
    open_member(&member);
    go_on(&member, 1000, 1, 0);
    go_on(&member, 8000, 50, 0);
    go_on(&member, 1000, 3, 0);
    check_points(&member, 1, 0, FIGURE_PUTS, " 1 - - - - - - - - 3");
    check_points(&member, 10, 0, FIGURE_PUTS, " 5.4");
    go_on(&member, 30 * UINT64_C(86400000), 5, 0);
    go_on(&member, 1000, 4, 0);
    span = samples_since(member.samples, 1, 0);
    assert_int_equal(span.n, SAMPLES_SECONDS);
    assert_int_equal(span.end_ms, START + 11000 + INT64_C(30) * 86400000);
    check_points(&member, 1, span.end_ms - 2000, FIGURE_PUTS, " - 4");
    samples_free(member.samples);
}

/* Of a full ring, what was overwritten between asking and copying isn't told. */
static void test_ring(void **state)
{
    struct member member;
    struct samples_span span;
    float points[SAMPLES_TENS];

    (void)state;
    open_member(&member);
    for (int i = 1; i <= 2 * SAMPLES_SECONDS; i++)
        go_on(&member, 1000, i, 0);
    span = samples_since(member.samples, 1, 0);
    go_on(&member, 1000, 7, 0);
    samples_copy(member.samples, &span, FIGURE_PUTS, points);
    assert_true(isnan(points[0]));
    assert_true(points[1] == SAMPLES_SECONDS + 2);
    assert_true(points[SAMPLES_SECONDS - 1] == 2 * SAMPLES_SECONDS);
    samples_free(member.samples);
}

static void test_figures(void **state)
{
    const struct metric_label labels[] = {{"success", "false"},
                                          {"type", "ReadonlyTxn"}};
    struct metric_total totals[FIGURES_N];
    struct metric_histogram *h = metric_histogram_exp(
        REQUESTS, "H.", (struct metric_steps){0.001, 2, 14}, labels, 2);

    (void)state;
    metric_observe(h, 0.5);
    metric_set(metric_gauge("etcd_server_proposals_committed_total", "", 0, 0),
               12);
    metric_set(metric_gauge("etcd_server_proposals_applied_total", "", 0, 0),
               9);
    figures_read(totals);
    assert_true(totals[FIGURE_TXNS].count == 1);
    assert_true(totals[FIGURE_FAILED].count == 1);
    assert_true(totals[FIGURE_RANGES].count == 0);
    assert_true(totals[FIGURE_BEHIND].sum == 3);
    assert_true(totals[FIGURE_WRITE_P95].count == 0);
    assert_float_equal(figure_value(FIGURE_READ_P95, &totals[FIGURE_WRITE_P95],
                                    &totals[FIGURE_READ_P95], 1),
                       500, 125);
    assert_true(totals[FIGURE_MEMORY].sum > 100000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_points),  cmocka_unit_test(test_points_since),
        cmocka_unit_test(test_gaps),    cmocka_unit_test(test_ring),
        cmocka_unit_test(test_figures),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
