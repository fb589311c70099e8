/* Checks that the backup commands take the S3 switches from a host's settings. */
#include "cmd/cluster/restore/internal.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static bool writes_unconditionally(const char *value)
{
    struct env_list settings = {0};
    struct backup_options options = {0};

    env_list_set(&settings, "ETCD_BACKUP_S3_UNCONDITIONAL_WRITES", value);
    restore_take_s3_settings(&settings, &options);
    env_list_close(&settings);
    return options.s3_unconditional_writes;
}

static void unconditional_writes_are_taken(void **state)
{
    (void)state;
    assert_true(writes_unconditionally("true"));
    assert_false(writes_unconditionally("false"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(unconditional_writes_are_taken),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
