/* Checks when a new store fits the quota. */
#include "chorad/quota_fit.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* The quota is 1000 bytes. */
static const struct row {
    const char *name;
    uint64_t store;
    uint64_t etcd;
    bool from_chorad;
    bool fits;
} rows[] = {
    {"a tenth is free", 899, 600, false, true},
    {"less is free", 900, 600, false, false},
    {"smaller than in a full etcd", 940, 950, false, true},
    {"half of etcd's free space remains", 970, 950, false, true},
    {"less remains", 980, 950, false, false},
    {"etcd had a larger quota", 1000, 3000, false, false},
    {"etcd's file was mostly free", 990, 3000, false, true},
    {"etcd's size is unknown", 899, 0, false, true},
    {"the same, and less than a tenth is free", 900, 0, false, false},
    {"a full chorad", 1050, 700, true, true},
    {"chorad had a larger quota", 1100, 0, true, false},
};

static void decides_each_row(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const struct row *row = &rows[i];
        struct quota_fit fit = {.quota_bytes = 1000,
                                .store_bytes = row->store,
                                .etcd_bytes = row->etcd,
                                .from_chorad = row->from_chorad};

        if (quota_fit_holds(&fit) != row->fits)
            fail_msg("%s", row->name);
        assert_int_equal(quota_fit_check(&fit, NULL),
                         row->fits ? 0 : ERR_NO_SPACE);
        fit.in_quorum = true;
        assert_int_equal(quota_fit_check(&fit, NULL), 0);
        fit.in_quorum = false;
        fit.has_alarm = true;
        assert_int_equal(quota_fit_check(&fit, NULL), 0);
        fit.quota_bytes = 0;
        assert_true(quota_fit_holds(&fit));
    }
}

static void the_named_quota_fits(void **state)
{
    (void)state;
    for (uint64_t bytes = 1; bytes < UINT64_C(1) << 50; bytes = 3 * bytes + 1) {
        struct quota_fit fit = {.quota_bytes = quota_fit_needed(bytes),
                                .store_bytes = bytes,
                                .etcd_bytes = 1};

        assert_true(quota_fit_holds(&fit));
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(decides_each_row),
        cmocka_unit_test(the_named_quota_fits),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
