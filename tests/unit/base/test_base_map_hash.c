/* Tests that map_hash is SipHash-2-4. */
#include "chorad/base/map.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* The values are from `openssl mac SIPHASH`, with the key that seed 1 gives:
 * 0100000000000000feffffffffffffff. */
static void hashes_match_another_implementation(void **state)
{
    (void)state;
    assert_int_equal(map_hash(1, (struct bytes){0}),
                     UINT64_C(0x15f9c9e4409f3326));
    assert_int_equal(map_hash(1, bytes_of_string("/registry/pods")),
                     UINT64_C(0xe787ee6fe5a8ac9c));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hashes_match_another_implementation),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
