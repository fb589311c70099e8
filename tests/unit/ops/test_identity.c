/* Tests the comparison of identities and their text form. */
#include "chorad/identity.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "chorad/base/err.h"

static struct identity parsed(const char *text)
{
    struct identity identity;

    assert_int_equal(identity_parse(bytes_of_string(text), &identity), 0);
    return identity;
}

static void test_conflicts(void **state)
{
    static const struct {
        const char *a;
        const char *b;
        enum identity_verdict verdict;
        uint64_t member;
    } cases[] = {
        {"origin=1 a=1", "origin=1 b=2", IDENTITY_SAME, 0},
        {"origin=1 a=1 b=0", "b=2 a=1", IDENTITY_SAME, 0},
        {"history=1 a=1", "history=2 b=2", IDENTITY_SAME, 0},
        {"a=1 b=2", "b=3", IDENTITY_OTHER_DIRECTORY, 0xb},
        {"a=1 b=2", "c=3 b=4", IDENTITY_OTHER_DIRECTORY, 0xb},
        {"origin=1 a=1", "origin=7 b=2", IDENTITY_OTHER_ORIGIN, 0},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct identity a = parsed(cases[i].a);
        struct identity b = parsed(cases[i].b);
        uint64_t member;

        assert_int_equal(identity_compare(&a, &b, &member), cases[i].verdict);
        assert_int_equal(member, cases[i].member);
        assert_int_equal(identity_compare(&b, &a, &member), cases[i].verdict);
    }
}

static void test_an_entry_never_changes(void **state)
{
    struct identity identity = parsed("a=1 b=0");

    (void)state;
    assert_false(identity_add(&identity, (struct identity_entry){0xa, 2}));
    assert_int_equal(identity_directory(&identity, 0xa), 1);
    assert_int_equal(identity_awaited(&identity), 0xb);
    assert_true(identity_add(&identity, (struct identity_entry){0xb, 2}));
    assert_int_equal(identity_awaited(&identity), 0);
    for (uint64_t id = 100; identity.n < IDENTITY_MEMBERS_MAX; id++)
        assert_true(identity_add(&identity, (struct identity_entry){id, 1}));
    assert_false(identity_add(&identity, (struct identity_entry){0xc, 1}));
}

static void test_the_newest_history_id_wins(void **state)
{
    struct identity own = parsed("a=1 b=0");
    struct identity older = parsed("origin=5 history=11 term=2");
    struct identity newer = parsed("origin=5 history=22 term=3");

    (void)state;
    assert_true(identity_adopt_history(&own, &older));
    assert_int_equal(own.origin, 5);
    assert_int_equal(identity_awaited(&own), 0);
    assert_true(identity_adopt_history(&own, &newer));
    assert_false(identity_adopt_history(&own, &older));
    assert_int_equal(own.history, 0x22);
    older.first = true;
    assert_false(identity_adopt_history(&own, &older));
    newer = parsed("history=22 term=3 first=1");
    assert_true(identity_adopt_history(&own, &newer));
    assert_true(own.first);
    newer = parsed("history=33 term=4");
    assert_true(identity_adopt_history(&own, &newer));
    assert_false(own.first);
}

static void test_malformed_text(void **state)
{
    static const char *const bad[] = {"a=",   "a=x",     "0=1",
                                      "term", "a=1 a=2", "a=12345678123456781"};
    struct identity identity;

    (void)state;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        assert_int_equal(identity_parse(bytes_of_string(bad[i]), &identity),
                         ERR_MALFORMED);
    assert_int_equal(parsed("later=some-text a=1").n, 1);
}

static void test_every_bit_flip_in_the_file_is_noticed(void **state)
{
    struct identity identity = parsed("origin=1 history=9f term=2 a=1 b=2");
    struct identity read;
    struct buf file = {0};

    (void)state;
    identity.forced = true;
    identity_format_file(&identity, &file);
    assert_int_equal(identity_parse_file(bytes_of(file.data, file.len), &read),
                     0);
    assert_true(read.forced);
    assert_int_equal(read.history, 0x9f);
    assert_int_equal(identity_directory(&read, 0xb), 2);
    for (size_t bit = 0; bit < file.len * 8; bit++) {
        file.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_int_equal(
            identity_parse_file(bytes_of(file.data, file.len), &read),
            ERR_CORRUPT);
        file.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    buf_close(&file);
}

static void test_only_peers_learn_that_a_member_is_new(void **state)
{
    struct identity identity = parsed("origin=1 new=1 a=1");
    struct identity read;
    struct buf text = {0};

    (void)state;
    identity_format(&identity, &text);
    assert_int_equal(identity_parse(bytes_of(text.data, text.len), &read), 0);
    assert_true(read.is_new);
    text.len = 0;
    identity_format_file(&identity, &text);
    assert_int_equal(identity_parse_file(bytes_of(text.data, text.len), &read),
                     0);
    assert_false(read.is_new);
    buf_close(&text);
}

static void test_related_identities(void **state)
{
    static const struct {
        const char *other;
        bool related;
    } cases[] = {
        {"origin=1 b=2 c=3", true},
        {"origin=1 history=9f c=3 d=4", true}, /* all others were replaced */
        {"origin=1 history=77 c=3 d=4", false},
        {"origin=1 c=3 d=4", false},
        {"origin=1 history=9f a=5 b=2", false},
    };
    struct identity own = parsed("origin=1 history=9f a=1 b=2");

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct identity other = parsed(cases[i].other);

        assert_int_equal(identity_is_related(&own, &other), cases[i].related);
    }
}

static void test_forced_history_proves_no_earlier_removal(void **state)
{
    struct identity old = parsed("origin=1 history=11 term=2 a=1 b=2");
    struct identity recovered = parsed("origin=1 history=22 term=3 a=1");
    struct identity forced =
        parsed("origin=1 history=22 term=3 forced-history=1 a=1");
    struct identity added = parsed("a=1 c=3");

    (void)state;
    assert_true(identity_proves_removal(&recovered, &old));
    assert_false(identity_proves_removal(&forced, &old));
    assert_true(identity_adopt_history(&added, &forced));
    assert_false(identity_proves_removal(&added, &old));
    assert_true(identity_proves_removal(&forced, &added));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_conflicts),
        cmocka_unit_test(test_an_entry_never_changes),
        cmocka_unit_test(test_the_newest_history_id_wins),
        cmocka_unit_test(test_only_peers_learn_that_a_member_is_new),
        cmocka_unit_test(test_related_identities),
        cmocka_unit_test(test_forced_history_proves_no_earlier_removal),
        cmocka_unit_test(test_malformed_text),
        cmocka_unit_test(test_every_bit_flip_in_the_file_is_noticed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
