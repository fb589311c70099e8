/* Who has failed to log in at the console, and waits. */
#include "api/console/attempts.h"
#include "chorad/base/units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#define HOME "127.0.0.1"

static struct bytes text(const char *s)
{
    return bytes_of(s, strlen(s));
}

static unsigned wait_for(struct attempts *attempts, const char *address,
                         const char *user, unsigned at_s)
{
    return attempts_begin(attempts, address, text(user), at_s * NS_PER_S);
}

static void fail_at(struct attempts *attempts, const char *user, unsigned at_s)
{
    attempts_end(attempts, HOME, text(user), at_s * NS_PER_S, ATTEMPT_FAILED);
}

static void test_failures_wait(void **state)
{
    struct attempts *attempts = attempts_new();
    unsigned at_s = 1000;

    (void)state;
    for (unsigned wait_s = 1; wait_s <= 64; wait_s *= 2) {
        assert_int_equal(wait_for(attempts, HOME, "root", at_s), 0);
        fail_at(attempts, "root", at_s);
        assert_int_equal(wait_for(attempts, HOME, "root", at_s), wait_s);
        at_s += wait_s;
    }
    /* Others needn't wait; who has failed tries once at a time. */
    assert_int_equal(wait_for(attempts, HOME, "alice", 1000), 0);
    assert_int_equal(wait_for(attempts, "10.0.0.1", "root", 1000), 0);
    assert_int_equal(wait_for(attempts, HOME, "root", at_s), 0);
    assert_int_equal(wait_for(attempts, HOME, "root", at_s), 64);
    /* The right password ends it. */
    attempts_end(attempts, HOME, text("root"), at_s * NS_PER_S, ATTEMPT_DONE);
    fail_at(attempts, "root", at_s);
    assert_int_equal(wait_for(attempts, HOME, "root", at_s), 1);
    attempts_free(attempts);
}

/* Passwords can't be sent faster than the first is looked at. */
static void test_tries_at_once(void **state)
{
    struct attempts *attempts = attempts_new();
    unsigned begun = 0;

    (void)state;
    while (begun < 100 && wait_for(attempts, HOME, "root", 1000) == 0)
        begun++;
    assert_in_range(begun, 2, 16);
    /* Those that were given up make room for others. */
    attempts_end(attempts, HOME, text("root"), 1000 * NS_PER_S, ATTEMPT_LEFT);
    assert_int_equal(wait_for(attempts, HOME, "root", 1000), 0);
    for (unsigned i = 0; i < begun; i++)
        fail_at(attempts, "root", 1000);
    assert_int_equal(wait_for(attempts, HOME, "root", 1000), 64);
    attempts_free(attempts);
}

static void test_table_is_bounded(void **state)
{
    struct attempts *attempts = attempts_new();
    char name[16];

    (void)state;
    for (int i = 0; i < 3; i++)
        fail_at(attempts, "root", 1000);
    for (unsigned i = 0; i < 2 * ATTEMPTS_MAX; i++) {
        (void)snprintf(name, sizeof(name), "user%u", i);
        fail_at(attempts, name, 1000);
    }
    /* Who waits longest is kept. */
    assert_int_equal(wait_for(attempts, HOME, "root", 1000), 4);
    assert_int_equal(wait_for(attempts, HOME, name, 1000), 1);
    assert_int_equal(wait_for(attempts, HOME, "user0", 1000), 0);
    attempts_free(attempts);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_failures_wait),
        cmocka_unit_test(test_tries_at_once),
        cmocka_unit_test(test_table_is_bounded),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
