/* When the log's thread polls. */
#include "consensus/wal/streak.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "chorad/base/units.h"

static struct streak streak_of(size_t entries, uint64_t gap_ns)
{
    struct streak streak = {0};

    for (int i = 0; i < 100; i++)
        streak_note(&streak, entries, gap_ns);
    return streak;
}

static void test_only_for_one_quick_client(void **state)
{
    struct streak lone = streak_of(1, STREAK_GAP_NS / 2);
    struct streak seldom = streak_of(1, NS_PER_MS);
    struct streak crowd = streak_of(2, 0);

    (void)state;
    assert_true(streak_goes_on(&lone, 0));
    assert_false(streak_goes_on(&seldom, 0));
    assert_false(streak_goes_on(&crowd, 0));
    /* One poll in vain ends it, and one quick write doesn't bring it back. */
    streak_note(&lone, 1, NS_PER_MS);
    streak_note(&lone, 1, 0);
    assert_false(streak_goes_on(&lone, 0));
}

static void test_not_beside_busy_programs(void **state)
{
    struct streak streak = streak_of(1, 0);

    (void)state;
    streak_note_away(&streak, NS_PER_MS / 10, 0);
    assert_true(streak_goes_on(&streak, 0));
    streak_note_away(&streak, 4 * NS_PER_MS, 0);
    assert_false(streak_goes_on(&streak, 100 * NS_PER_MS));
    assert_true(streak_goes_on(&streak, 1000 * NS_PER_MS));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_for_one_quick_client),
        cmocka_unit_test(test_not_beside_busy_programs),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
