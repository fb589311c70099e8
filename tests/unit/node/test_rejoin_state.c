/* Tests the format of the rejoin file. */
#include "chorad/base/checked_text.h"
#include "node/rejoin/state.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define OTHERS "[{\"id\":2,\"peerURLs\":[\"http://b:1\"],\"name\":\"b\"}]\n"
#define BODY "cluster=c1 member=ffffffffffffffff keep=1\n" OTHERS

static int parse_and_close(struct bytes file)
{
    struct cluster_start start = {0};
    bool keep;
    int err = rejoin_state_parse(file, &start, &keep);

    cluster_start_close(&start);
    return err;
}

static int parse_body(unsigned version, const char *body)
{
    struct buf file = {0};
    int err;

    checked_text_format(version, bytes_of_string(body), &file);
    err = parse_and_close(bytes_of(file.data, file.len));
    buf_close(&file);
    return err;
}

static void test_version_1_is_stable(void **state)
{
    struct bytes file = bytes_of_string("version=1 " BODY "crc=02785004\n");
    struct cluster_start start;
    struct buf again = {0};
    bool keep = false;

    (void)state;
    assert_int_equal(rejoin_state_parse(file, &start, &keep), 0);
    assert_int_equal(start.cluster_id, 0xc1);
    assert_int_equal(start.self, UINT64_MAX);
    assert_true(keep);
    assert_int_equal(start.list.n, 1);
    assert_string_equal(start.list.members[0].peer_urls[0], "http://b:1");
    rejoin_state_format(&start, keep, &again);
    assert_int_equal(bytes_cmp(bytes_of(again.data, again.len), file), 0);
    cluster_start_close(&start);
    buf_close(&again);
}

static void test_flips_and_truncations_are_detected(void **state)
{
    struct buf file = {0};

    (void)state;
    checked_text_format(1, bytes_of_string(BODY), &file);
    for (size_t bit = 0; bit < 8 * file.len; bit++) {
        file.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_int_equal(parse_and_close(bytes_of(file.data, file.len)),
                         ERR_CORRUPT);
        file.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    for (size_t len = 0; len < file.len; len++)
        assert_int_equal(parse_and_close(bytes_of(file.data, len)),
                         ERR_CORRUPT);
    buf_close(&file);
}

static void test_intact_but_unusable_files_are_refused(void **state)
{
    (void)state;
    assert_int_equal(parse_body(2, BODY), ERR_UNSUPPORTED);
    assert_int_equal(parse_body(10, BODY), ERR_UNSUPPORTED);
    assert_int_equal(parse_body(1, ""), ERR_CORRUPT);
    assert_int_equal(parse_body(1, "cluster=1 member=1 keep=0\n[]"),
                     ERR_CORRUPT);
    assert_int_equal(parse_body(1, "cluster=1 member=0 keep=0\n" OTHERS),
                     ERR_CORRUPT);
    assert_int_equal(parse_body(1, "cluster=1 member=1 keep=0\n[{"),
                     ERR_CORRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_version_1_is_stable),
        cmocka_unit_test(test_flips_and_truncations_are_detected),
        cmocka_unit_test(test_intact_but_unusable_files_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
