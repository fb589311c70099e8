/* Tests the top list and the key prefixes that it counts. */
#include "chorad/base/key_prefix.h"
#include "chorad/base/top_list.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define SEED 42
#define START_NS (100 * TOP_PERIOD_NS)

static const struct top_amounts one_request = {{1, 100, 1000}};

static void add(struct top_list *list, uint64_t now_ns, const char *text,
                struct top_amounts amounts)
{
    struct top_name name;

    top_name_set(&name, SEED, 0, bytes_of_string(text));
    top_list_add(list, now_ns, &name, &amounts);
}

static void assert_text(struct bytes got, const char *want)
{
    assert_int_equal(got.len, strlen(want));
    assert_memory_equal(got.data, want, got.len);
}

static void assert_first(struct top_report *report, enum top_measure by,
                         const char *name, uint64_t amount)
{
    top_report_sort(report, by);
    assert_true(report->n > 0);
    assert_text(
        bytes_of(report->entries[0].name.data, report->entries[0].name.len),
        name);
    assert_int_equal(report->entries[0].amounts.of[by], amount);
}

/* Each heavy name has about 2% of the weight, by a different measure. */
static void test_heavy_names_survive_a_flood(void **state)
{
    struct top_list *list = top_list_new();
    struct top_report report = {0};
    char text[32];

    (void)state;
    for (int i = 0; i < 100000; i++) {
        (void)snprintf(text, sizeof(text), "once-%d", i);
        add(list, START_NS, text, one_request);
        if (i % 50 == 0)
            add(list, START_NS, "often", one_request);
        if (i % 1000 == 0) {
            add(list, START_NS, "large", (struct top_amounts){{1, 20000, 0}});
            add(list, START_NS, "slow",
                (struct top_amounts){{1, 0, 20 * NS_PER_MS}});
        }
    }
    top_report_add(&report, list, START_NS);
    assert_int_equal(report.n, TOP_SETS * TOP_WAYS);
    assert_int_equal(report.total.of[TOP_REQUESTS], 102200);
    assert_first(&report, TOP_REQUESTS, "often", 2000);
    /* A new name does not inherit the amounts of the one that it replaced. */
    assert_int_equal(report.entries[3].amounts.of[TOP_REQUESTS], 1);
    assert_first(&report, TOP_BYTES, "large", 2000000);
    assert_first(&report, TOP_TIME_NS, "slow", 2 * NS_PER_S);
    top_report_close(&report);
    free(list);
}

/* Without the inherited weight, each new name would replace the previous one. */
static void test_a_late_name_enters_a_full_table(void **state)
{
    struct top_list *list = top_list_new();
    struct top_report report = {0};
    char text[32];

    (void)state;
    for (int i = 0; i < 10000; i++) {
        (void)snprintf(text, sizeof(text), "early-%d", i / 10);
        add(list, START_NS, text, one_request);
    }
    for (int i = 0; i < 50000; i++) {
        (void)snprintf(text, sizeof(text), "once-%d", i);
        add(list, START_NS, i % 50 == 0 ? "late" : text, one_request);
    }
    top_report_add(&report, list, START_NS);
    top_report_sort(&report, TOP_REQUESTS);
    assert_memory_equal(report.entries[0].name.data, "late", 5);
    assert_in_range(report.entries[0].amounts.of[TOP_REQUESTS], 950, 1000);
    top_report_close(&report);
    free(list);
}

static void test_window_and_merge(void **state)
{
    struct top_list *lists[] = {top_list_new(), top_list_new()};
    struct top_report report = {0};
    uint64_t now_ns = START_NS;

    (void)state;
    add(lists[0], now_ns, "old", (struct top_amounts){{1000, 0, 0}});
    for (int i = 0; i < TOP_PERIODS; i++) {
        now_ns += TOP_PERIOD_NS;
        add(lists[0], now_ns, "steady", one_request);
        add(lists[1], now_ns, "steady", one_request);
    }
    assert_int_equal(top_window_start_ns(now_ns), START_NS + TOP_PERIOD_NS);
    assert_int_equal(top_window_start_ns(1), 0);
    top_report_add(&report, lists[0], now_ns);
    top_report_add(&report, lists[1], now_ns);
    assert_first(&report, TOP_REQUESTS, "steady", 2 * TOP_PERIODS);
    assert_int_equal(report.n, 1);
    assert_int_equal(report.total.of[TOP_REQUESTS], 2 * TOP_PERIODS);
    top_report_close(&report);

    /* Periods also expire while nothing is added. */
    top_report_add(&report, lists[0], now_ns + 2 * TOP_PERIOD_NS);
    assert_first(&report, TOP_REQUESTS, "steady", TOP_PERIODS - 2);
    top_report_close(&report);
    top_report_add(&report, lists[0], now_ns + TOP_PERIODS * TOP_PERIOD_NS);
    top_report_sort(&report, TOP_BYTES);
    assert_int_equal(report.n, 0);
    free(lists[0]);
    free(lists[1]);
}

static void test_names(void **state)
{
    char text[TOP_NAME_MAX + 10];
    struct top_name a;
    struct top_name b;

    (void)state;
    top_name_set(&a, SEED, 0, bytes_of("a", 1));
    top_name_set(&b, SEED, 1, bytes_of("a", 1));
    assert_true(a.hash != b.hash);
    top_name_set(&b, SEED, 0, bytes_of("a\0", 2));
    assert_true(a.hash != b.hash);
    memset(text, 'x', sizeof(text));
    top_name_set(&a, SEED, 0, bytes_of(text, sizeof(text)));
    assert_int_equal(a.len, TOP_NAME_MAX);
    memcpy(text + TOP_NAME_MAX - 2, "\xe2\x82\xac", 4);
    top_name_set(&a, SEED, 0, bytes_of(text, sizeof(text)));
    assert_int_equal(a.len, TOP_NAME_MAX - 2);
    memset(text, 0x80, sizeof(text));
    top_name_set(&a, SEED, 0, bytes_of(text, sizeof(text)));
    assert_int_equal(a.len, TOP_NAME_MAX - 3);
}

static void test_key_prefix(void **state)
{
    static const char *const cases[][2] = {
        {"/registry/pods/ns/name", "/registry/pods/"},
        {"/registry/pods/", "/registry/pods/"},
        {"/registry/health", "/registry/"},
        {"a-1/b/c", "a-1/b/"},
        {"jobs/17", "jobs/"},
        {"session:4f2a", "session:"},
        {"key0042_a", "key"},
        {"/key0042", "/key"},
        {"0042", "0"},
        {"leader", "leader"},
        {"/", "/"},
        {"///", "///"},
        {"", ""},
        {"a/slashes past the limit/b", "a/"},
        {"no separator within the limit/", "no separator within the limit/"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_text(key_prefix(bytes_of_string(cases[i][0]), 20), cases[i][1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_heavy_names_survive_a_flood),
        cmocka_unit_test(test_a_late_name_enters_a_full_table),
        cmocka_unit_test(test_window_and_merge),
        cmocka_unit_test(test_names),
        cmocka_unit_test(test_key_prefix),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
