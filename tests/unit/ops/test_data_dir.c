/* Tests the paths in a data directory. */
#include "chorad/data_dir.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <string.h>
#include <unistd.h>

static void wal_dir_overrides_the_default(void **state)
{
    (void)state;
    assert_string_equal(data_wal_path("d", NULL).text, "d/member/wal");
    assert_string_equal(data_wal_path("d", "").text, "d/member/wal");
    assert_string_equal(data_wal_path("d", "/w").text, "/w");
}

/* Every prefix of these paths names the root directory. */
static void truncated_path_names_no_file(void **state)
{
    char slashes[PATH_MAX + 100] = "";

    (void)state;
    memset(slashes, '/', sizeof(slashes) - 1);
    assert_int_equal(access(data_path(slashes, DATA_STORE).text, F_OK), -1);
    assert_int_equal(errno, ENAMETOOLONG);
    assert_int_equal(access(data_wal_path("d", slashes).text, F_OK), -1);
    assert_int_equal(errno, ENAMETOOLONG);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(wal_dir_overrides_the_default),
        cmocka_unit_test(truncated_path_names_no_file),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
