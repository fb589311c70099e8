/* Zones in URLs, and the comparison of URLs in different spellings. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "chorad/base/address.h"
#include "chorad/base/url_compare.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static void test_spellings(void **state)
{
    static const struct {
        const char *a;
        const char *b;
        bool same;
    } cases[] = {
        {"http://Node1.:2380/", "HTTP://node1:02380", true},
        {"http://[2001:DB8:0::1]:1", "http://[2001:db8::1]:1", true},
        {"http://[::ffff:10.0.0.1]:1", "http://10.0.0.1:1", true},
        {"http://[FE80::1%25eth0]:1", "http://[fe80::1%eth0]:1", true},
        {"no URL", "no URL", true},
        {"http://[fe80::1%25eth0]:1", "http://[fe80::1%25ETH0]:1", false},
        {"http://[fe80::1%25eth0]:1", "http://[fe80::1]:1", false},
        {"http://node1:1", "https://node1:1", false},
        {"http://node1:1", "http://node1:2", false},
        {"http://node1:1", "http://node10:1", false},
        {"unix://a:1", "unix://A:1", false},
        {"", "/", false},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        assert_int_equal(url_same(cases[i].a, cases[i].b), cases[i].same);
        assert_int_equal(url_same(cases[i].b, cases[i].a), cases[i].same);
    }
}

static void test_gains_tls(void **state)
{
    (void)state;
    assert_true(url_gains_tls("http://m1:2380", "https://M1.:2380"));
    assert_false(url_gains_tls("https://m1:2380", "http://m1:2380"));
    assert_false(url_gains_tls("https://m1:2380", "https://m1:2380"));
    assert_false(url_gains_tls("http://m1:2380", "http://m1:2380"));
    assert_false(url_gains_tls("http://m1:2380", "https://m1:2381"));
    assert_false(url_gains_tls("http://m1:2380", "https://m2:2380"));
    assert_false(url_gains_tls("unix://m1:2380", "https://m1:2380"));
    assert_false(url_gains_tls("", "https://m1:2380"));
}

static void test_zones(void **state)
{
    static const char *const cases[][2] = {
        {"http://[fe80::1%25eth0]:1", "fe80::1%eth0"},
        {"http://[fe80::1%25eth0%2E7]:1", "fe80::1%eth0.7"},
        {"http://[fe80::1%2525]:1", "fe80::1%25"},
        {"http://[fe80::1%25]:1", "fe80::1%25"},
        {"http://[fe80::1%ab0]:1", "fe80::1%ab0"},
        {"http://[fe80::1%25a%00%0a%2]:1", "fe80::1%a%00%0a%2"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct url url;
        char *authority;

        assert_int_equal(url_parse(&url, cases[i][0], NULL), 0);
        assert_string_equal(url.text, cases[i][0]);
        assert_string_equal(url.host, cases[i][1]);
        authority = url_authority(&url);
        assert_string_equal(authority, "[fe80::1]:1");
        free(authority);
        url_close(&url);
    }
    assert_int_equal(address_scope("fe80::1%lo"), 1);
    assert_int_equal(address_scope("fe80::1%77"), 77);
    assert_int_equal(address_scope("fe80::1%7-no-such"), 0);
    assert_int_equal(address_scope("fe80::1"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_spellings),
        cmocka_unit_test(test_gains_tls),
        cmocka_unit_test(test_zones),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
