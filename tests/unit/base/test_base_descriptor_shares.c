/* Checks how the limit on file descriptors is divided. */
#include "chorad/base/descriptor_shares.h"
#include <setjmp.h>
#include <stdarg.h>
/* After the standard headers that it needs. */
#include <cmocka.h>

static void the_limit_is_divided_as_the_manual_states(void **state)
{
    static const struct {
        uint64_t limit;
        struct descriptor_shares shares;
    } cases[] = {
        {0, {0, 256}},
        {256, {85, 64}},
        {1024, {618, 256}},
        {65536, {61290, 4096}},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct descriptor_shares shares = descriptor_shares_of(cases[i].limit);

        assert_int_equal(shares.clients, cases[i].shares.clients);
        assert_int_equal(shares.peers, cases[i].shares.peers);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_limit_is_divided_as_the_manual_states),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
