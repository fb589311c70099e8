/* Tests that only plain encodings are proposed, and that usual requests need no copy. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "chorad/request.h"

struct encoding {
    enum request_kind kind;
    struct bytes sent;
    struct bytes plain;
};

#define B(text)                                                                \
    {                                                                          \
        (const uint8_t *)(text), sizeof(text) - 1                              \
    }
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static void test_plain_request_is_not_copied(void **state)
{
    static const struct encoding cases[] = {
        {REQUEST_PUT, B("\x0a\x01k\x12\x01v\x18\x07\x20\x01")},
        {REQUEST_PUT, B("\x12\x01v\x0a\x01k")},
        {REQUEST_DELETE_RANGE, B("\x0a\x01k\x12\x01\x00")},
        /* A compare with create_revision 0, and a put in a nested transaction. */
        {REQUEST_TXN, B("\x0a\x07\x10\x01\x1a\x01k\x28\x00"
                        "\x12\x09\x22\x07\x12\x05\x12\x03\x0a\x01k")},
        {REQUEST_LEASE_REVOKE,
         B("\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01")},
        {REQUEST_ALARM, B("")},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct bytes got = request_plain(cases[i].kind, cases[i].sent, NULL);

        assert_ptr_equal(got.data, cases[i].sent.data);
        assert_int_equal(got.len, cases[i].sent.len);
    }
}

static const struct encoding unusual[] = {
    /* Explicit defaults. */
    {REQUEST_DELETE_RANGE, B("\x0a\x01k\x12\x00"), B("\x0a\x01k")},
    {REQUEST_PUT, B("\x0a\x01k\x18\x00"), B("\x0a\x01k")},
    {REQUEST_TXN, B("\x0a\x06\x1a\x01k\x82\x04\x00"), B("\x0a\x03\x1a\x01k")},
    {REQUEST_TXN, B("\x12\x0b\x22\x09\x12\x07\x1a\x05\x0a\x01k\x12\x00"),
     B("\x12\x09\x22\x07\x12\x05\x1a\x03\x0a\x01k")},
    /* A repeated field, and two fields of a oneof. */
    {REQUEST_PUT, B("\x0a\x01j\x0a\x01k"), B("\x0a\x01k")},
    {REQUEST_TXN, B("\x0a\x04\x20\x01\x28\x02"), B("\x0a\x02\x28\x02")},
    /* Unknown fields, and a known number with another wire type. */
    {REQUEST_TXN, B("\x12\x07\x12\x05\x0a\x01k\x78\x01\x78\x01"),
     B("\x12\x05\x12\x03\x0a\x01k")},
    {REQUEST_PUT, B("\x0a\x01k\x10\x01"), B("\x0a\x01k")},
    /* Long varints in a key, a length and a value. */
    {REQUEST_PUT, B("\x8a\x00\x01k"), B("\x0a\x01k")},
    {REQUEST_PUT, B("\x0a\x81\x00k"), B("\x0a\x01k")},
    {REQUEST_LEASE_REVOKE, B("\x08\x81\x00"), B("\x08\x01")},
    /* A boolean and an enum with surplus bits. */
    {REQUEST_COMPACTION, B("\x10\x02"), B("\x10\x01")},
    {REQUEST_ALARM, B("\x08\x81\x80\x80\x80\x10"), B("\x08\x01")},
    /* A name keeps its zero byte, and the parts of a permission are merged. */
    {REQUEST_USER_DELETE, B("\x0a\x03r\x00t\x78\x01"), B("\x0a\x03r\x00t")},
    {REQUEST_ROLE_GRANT_PERMISSION,
     B("\x12\x05\x12\x01k\x1a\x00\x0a\x01r\x12\x02\x08\x02"),
     B("\x0a\x01r\x12\x05\x08\x02\x12\x01k")},
    {REQUEST_ROLE_REVOKE_PERMISSION, B("\x0a\x01r\x12\x01k\x1a\x00"),
     B("\x0a\x01r\x12\x01k")},
    {REQUEST_USER_ADD, B("\x1a\x02\x08\x05\x0a\x01u"),
     B("\x0a\x01u\x1a\x02\x08\x01")},
};

static void test_unusual_request_is_encoded_again(void **state)
{
    struct arena arena = {0};

    (void)state;
    for (size_t i = 0; i < COUNT(unusual); i++) {
        struct bytes got =
            request_plain(unusual[i].kind, unusual[i].sent, &arena);

        if (bytes_cmp(got, unusual[i].plain) != 0)
            fail_msg("case %zu has another result, of %zu bytes", i, got.len);
    }
    arena_close(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_plain_request_is_not_copied),
        cmocka_unit_test(test_unusual_request_is_encoded_again),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
