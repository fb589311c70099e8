/* Tests the short forms of a time that "chorad history --since" accepts. */
#include "chorad/backup.h"
#include "cmd/history/internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define NOW_MS UINT64_C(1798759800000) /* 2026-12-31T23:30:00Z */

/* `expected` is the time in UTC, or a part of the error. */
static void expect_since(const char *text, const char *expected)
{
    struct errmsg msg = {""};
    uint64_t ms;

    if (history_parse_since(text, NOW_MS, &ms, &msg) == 0)
        (void)err_set(&msg, 0, "%s", backup_time_text(ms).text);
    if (strstr(msg.text, expected) == NULL)
        fail_msg("\"%s\" gives %s, not %s", text, msg.text, expected);
}

/* In this zone, it is already 00:30 on New Year's Day. */
static void test_short_forms_are_in_local_time(void **state)
{
    (void)state;
    assert_int_equal(setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1), 0);
    expect_since("today", "2026-12-31T23:00:00.000Z");
    expect_since("Yesterday", "2026-12-30T23:00:00.000Z");
    expect_since("yesterday 9:15", "2026-12-31T08:15:00.000Z");
    expect_since("00:10", "2026-12-31T23:10:00.000Z");
    expect_since("00:10:05", "2026-12-31T23:10:05.000Z");
    expect_since("22:00 UTC", "2026-12-31T22:00:00.000Z");
    expect_since("today UTC", "2026-12-31T00:00:00.000Z");
    expect_since("2026-07-01", "2026-06-30T22:00:00.000Z");
    expect_since("2026-07-01 UTC", "2026-07-01T00:00:00.000Z");
    expect_since("now", "2026-12-31T23:30:00.000Z");
    expect_since("2h", "2026-12-31T21:30:00.000Z");
    expect_since("12:00", "is in the future");
    expect_since("2026-02-30", "invalid time \"2026-02-30\"");
    expect_since("25:00", "invalid time \"25:00\"");
    expect_since("today 5", "invalid time");
    expect_since("", "invalid time");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_short_forms_are_in_local_time),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
