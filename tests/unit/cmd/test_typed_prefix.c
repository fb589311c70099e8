/* Tests which slips are found in a typed prefix. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "cmd/typed_prefix.h"

static void test_slips(void **state)
{
    static const struct {
        const char *prefix;
        enum prefix_slip slip;
    } cases[] = {
        {"", PREFIX_PLAIN},
        {"/", PREFIX_PLAIN},
        {"shop/", PREFIX_PLAIN},
        {"/my keys/caf\u00e9/", PREFIX_PLAIN},
        {"/shop", PREFIX_NO_SLASH},
        {"/shop/*", PREFIX_PATTERN},
        {"/shop/*/cart/", PREFIX_PATTERN},
        {"/shop[12]/", PREFIX_PATTERN},
        {"/{a,b}/", PREFIX_PATTERN},
        {"/a/,/b/", PREFIX_LIST},
        {"/a/ /b/", PREFIX_LIST},
        {" /shop/", PREFIX_INVISIBLE},
        {"/shop/\r", PREFIX_INVISIBLE},
        {"\ufeff/shop/", PREFIX_INVISIBLE},
        {"/a/\n/b/", PREFIX_INVISIBLE},
        {"'/shop/'", PREFIX_QUOTED},
        {"\u201c/shop/\u201d", PREFIX_QUOTED},
        {"/agents/$ID/", PREFIX_VARIABLE},
        {"/agents//", PREFIX_EMPTY_FOLDER},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        if (prefix_find_slip(bytes_of_string(cases[i].prefix)) != cases[i].slip)
            fail_msg("wrong result for \"%s\"", cases[i].prefix);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_slips)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
