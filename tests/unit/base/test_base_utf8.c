/* UTF-8: every character there is, and what is none. */
#include "chorad/base/utf8.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static size_t encode(uint32_t c, uint8_t out[4])
{
    if (c < 0x80) {
        out[0] = (uint8_t)c;
        return 1;
    }
    if (c < 0x800) {
        out[0] = (uint8_t)(0xc0 | c >> 6);
        out[1] = (uint8_t)(0x80 | (c & 0x3f));
        return 2;
    }
    if (c < 0x10000) {
        out[0] = (uint8_t)(0xe0 | c >> 12);
        out[1] = (uint8_t)(0x80 | (c >> 6 & 0x3f));
        out[2] = (uint8_t)(0x80 | (c & 0x3f));
        return 3;
    }
    out[0] = (uint8_t)(0xf0 | c >> 18);
    out[1] = (uint8_t)(0x80 | (c >> 12 & 0x3f));
    out[2] = (uint8_t)(0x80 | (c >> 6 & 0x3f));
    out[3] = (uint8_t)(0x80 | (c & 0x3f));
    return 4;
}

static void every_character_has_its_length(void **state)
{
    (void)state;
    for (uint32_t c = 0; c < 0x1fffff; c++) {
        uint8_t text[4];
        size_t len = encode(c, text);
        bool exists = c <= 0x10ffff && !(c >= 0xd800 && c <= 0xdfff);

        assert_int_equal(utf8_length(text, len), exists ? len : 0);
        if (len > 1)
            assert_int_equal(utf8_length(text, len - 1), 0);
    }
}

/* Of two bytes, only the shortest forms begin a character. */
static void every_pair_of_bytes(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 0x10000; i++) {
        const uint8_t pair[2] = {(uint8_t)(i >> 8), (uint8_t)i};
        size_t want =
            pair[0] < 0x80                                                  ? 1
            : pair[0] >= 0xc2 && pair[0] < 0xe0 && (pair[1] & 0xc0) == 0x80 ? 2
                                                                            : 0;

        assert_int_equal(utf8_length(pair, 2), want);
    }
}

static bool is_valid(const char *s)
{
    return utf8_is_valid(bytes_of(s, strlen(s)));
}

static void whole_texts(void **state)
{
    (void)state;
    assert_true(is_valid(""));
    assert_true(is_valid("plain"));
    assert_true(is_valid("\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80"));
    assert_false(is_valid("good \xe0\x80\xaf")); /* overlong */
    assert_false(is_valid("good \xed\xa0\x80")); /* a surrogate */
    assert_false(is_valid("cut \xe2\x82"));
    assert_false(is_valid("\xff"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_character_has_its_length),
        cmocka_unit_test(every_pair_of_bytes),
        cmocka_unit_test(whole_texts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
