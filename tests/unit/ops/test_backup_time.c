/* Tests the ages and local times that --to-time accepts. */
#include "chorad/backup.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define NOW_MS UINT64_C(1798718400000) /* 2026-12-31T12:00:00Z */
/* These rules need no zone database. */
#define BERLIN "CET-1CEST,M3.5.0,M10.5.0/3"
#define LORD_HOWE "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0"

/* `expected` is the time in UTC, or a part of the error. */
static void expect_time(const char *text, const char *expected)
{
    struct errmsg msg = {""};
    uint64_t ms;

    if (backup_time_parse(text, NOW_MS, &ms, &msg) == 0)
        (void)err_set(&msg, 0, "%s", backup_time_text(ms).text);
    if (strstr(msg.text, expected) == NULL)
        fail_msg("\"%s\" gives %s, not %s", text, msg.text, expected);
}

static void test_ages(void **state)
{
    static const char *const invalid[] = {
        "ago",    "15",    "0",       "1h0",         "+15m",        "--15m",
        "d",      "7ds",   "15M",     "1 month ago", "-1 hour ago", "1h ago 1m",
        "1h -5m", "1 2 h", "999999w", "9999w9999w",  "1h agony",    "-"};

    (void)state;
    expect_time("10 minutes ago", "2026-12-31T11:50:00.000Z");
    expect_time("10 Minutes ago", "2026-12-31T11:50:00.000Z");
    expect_time("1 DAY 2 HOURS AGO", "2026-12-30T10:00:00.000Z");
    expect_time("2 hours ago", "2026-12-31T10:00:00.000Z");
    expect_time("1 day ago", "2026-12-30T12:00:00.000Z");
    expect_time("1 week 1 min 30 secs ago", "2026-12-24T11:58:30.000Z");
    expect_time("7d", "2026-12-24T12:00:00.000Z");
    expect_time("-7d", "2026-12-24T12:00:00.000Z");
    expect_time("15m", "2026-12-31T11:45:00.000Z");
    expect_time("15m ago", "2026-12-31T11:45:00.000Z");
    expect_time("1d12h", "2026-12-30T00:00:00.000Z");
    expect_time("1.5d", "2026-12-30T00:00:00.000Z");
    expect_time("250ms", "2026-12-31T11:59:59.750Z");
    expect_time("-1.5h", "2026-12-31T10:30:00.000Z");
    expect_time("-0", "2026-12-31T12:00:00.000Z");
    expect_time("9999w", "1970-01-01T00:00:00.000Z");
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
        expect_time(invalid[i], "invalid time");
}

static void test_local_times(void **state)
{
    (void)state;
    assert_int_equal(setenv("TZ", BERLIN, 1), 0);
    expect_time("2026-01-31 12:00", "2026-01-31T11:00:00.000Z");
    expect_time("2026-07-31T12:00", "2026-07-31T10:00:00.000Z");
    expect_time("2026-07-31 12:00:05", "2026-07-31T10:00:05.000Z");
    expect_time("2026-07-31T12:00:05.25", "2026-07-31T10:00:05.250Z");
    expect_time("2026-07-31T12:00Z", "2026-07-31T12:00:00.000Z");
    expect_time("2026-12-31 13:01", "it is now 2026-12-31T13:00:00.000+0100");
    expect_time("2026-01-31 12:00 UTC", "2026-01-31T12:00:00.000Z");
    expect_time("2026-01-31 12:00:05utc", "2026-01-31T12:00:05.000Z");
    expect_time("2026-01-31 12:00 UTC+1", "invalid time");
    expect_time("26-01-31 12:00", "invalid time");
    expect_time("26-01-31T12:00:00Z", "invalid time");
    expect_time("2026-02-30 12:00", "invalid time");
    expect_time("2026-07-31 12:00.5", "invalid time");
    expect_time("2026-07-31 12:00:", "invalid time");
    expect_time("2026-07-31 12:00 EST", "invalid time");
    assert_string_equal(backup_local_time_text(NOW_MS).text,
                        "2026-12-31T13:00:00.000+0100 (CET)");
}

static void test_zone_that_cannot_be_loaded(void **state)
{
    static const char *const unknown[] = {"Europe/Berlin", ":CET", "Etc/GMT+1",
                                          "/dev/null", "/"};
    static const char *const utc[] = {"", ":", "UTC", "Etc/UTC", "WET0"};

    (void)state;
    assert_int_equal(setenv("TZDIR", "/nonexistent", 1), 0);
    for (size_t i = 0; i < sizeof(unknown) / sizeof(unknown[0]); i++) {
        assert_int_equal(setenv("TZ", unknown[i], 1), 0);
        expect_time("2026-01-31 12:00", "add an offset");
        expect_time("2026-01-31 12:00+01:00", "2026-01-31T11:00:00.000Z");
        expect_time("15m", "2026-12-31T11:45:00.000Z");
    }
    for (size_t i = 0; i < sizeof(utc) / sizeof(utc[0]); i++) {
        assert_int_equal(setenv("TZ", utc[i], 1), 0);
        expect_time("2026-01-31 12:00", "2026-01-31T12:00:00.000Z");
    }
    assert_int_equal(unsetenv("TZDIR"), 0);
    assert_int_equal(setenv("TZ", ":Europe/Berlin", 1), 0);
    expect_time("2026-01-31 12:00",
                access("/usr/share/zoneinfo/Europe/Berlin", R_OK) == 0
                    ? "2026-01-31T11:00:00.000Z"
                    : "add an offset");
}

static void test_daylight_saving_changes(void **state)
{
    (void)state;
    assert_int_equal(setenv("TZ", BERLIN, 1), 0);
    expect_time("2026-03-29 01:59:59.999", "2026-03-29T00:59:59.999Z");
    expect_time("2026-03-29 02:00", "does not exist");
    expect_time("2026-03-29 02:59:59", "does not exist");
    expect_time("2026-03-29 03:00", "2026-03-29T01:00:00.000Z");
    expect_time("2026-10-25 01:59:59", "2026-10-24T23:59:59.000Z");
    expect_time("2026-10-25 02:00", "occurs twice");
    expect_time("2026-10-25 02:59", "+0200 before the change and +0100 after");
    expect_time("2026-10-25 02:30+0100", "2026-10-25T01:30:00.000Z");
    expect_time("2026-10-25 03:00", "2026-10-25T02:00:00.000Z");
    assert_int_equal(setenv("TZ", LORD_HOWE, 1), 0);
    expect_time("2026-04-05 01:29", "2026-04-04T14:29:00.000Z");
    expect_time("2026-04-05 01:30", "occurs twice");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_ages),
        cmocka_unit_test(test_local_times),
        cmocka_unit_test(test_zone_that_cannot_be_loaded),
        cmocka_unit_test(test_daylight_saving_changes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
