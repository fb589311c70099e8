/* Tests which changes the audit log takes for routine. */
#include "chorad/audit.h"
#include "chorad/base/units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define MINUTE_NS (60 * NS_PER_S)

static bool is_rare(struct audit_series *series, struct mvcc_change change,
                    const char *address, uint64_t minute)
{
    return audit_series_add(
        series, &(struct audit_revision){.changes = &change,
                                         .n = 1,
                                         .user = "",
                                         .address = address,
                                         .method = "",
                                         .now_ns = minute * MINUTE_NS});
}

static struct mvcc_change put_of(const char *key, int64_t previous_version)
{
    return (struct mvcc_change){.key = bytes_of_string(key),
                                .previous_version = previous_version};
}

static void test_series_ends_with_a_pause(void **state)
{
    struct audit_series series = {.seed = 1};
    struct mvcc_change delete = put_of("/a", 9);
    unsigned rare = 0;

    (void)state;
    for (uint64_t hour = 0; hour < 168; hour++)
        rare += is_rare(&series, put_of("/a", 1), "a:1", 60 * hour);
    assert_int_equal(rare, 5);
    for (unsigned port = 0; port < 100; port++)
        rare +=
            is_rare(&series, put_of("/a", 1), port % 2 ? "a:1" : "a:2", 10080);
    assert_int_equal(rare, 10);
    for (unsigned host = 0; host < 100; host++)
        rare +=
            is_rare(&series, put_of("/a", 1), host % 2 ? "a:1" : "b:1", 10080);
    assert_int_equal(rare, 15);
    delete.tombstone = true;
    assert_true(is_rare(&series, delete, "a:1", 10080));
    assert_true(is_rare(&series, put_of("/a", 1), "a:1", 10200));
    audit_series_close(&series);
}

static void test_restart_keeps_one_put_of_an_old_heartbeat(void **state)
{
    struct audit_series series = {.seed = 1};

    (void)state;
    assert_true(is_rare(&series, put_of("/a", 5000), "a:1", 0));
    assert_false(is_rare(&series, put_of("/a", 5001), "a:1", 0));
    audit_series_close(&series);
}

static void test_leases(void **state)
{
    struct audit_series series = {.seed = 1};
    struct mvcc_change change = put_of("/lock/1f", 0);

    (void)state;
    change.lease = 0x1f;
    assert_false(is_rare(&series, change, "a:1", 0));
    /* A setting that gets a lease will vanish with it. */
    change.previous_version = 1;
    assert_true(is_rare(&series, change, "a:1", 0));
    change.previous_lease = 0x1f;
    assert_false(is_rare(&series, change, "a:1", 0));
    change.tombstone = true;
    assert_false(is_rare(&series, change, "a:1", 0));
    change.key = bytes_of_string("/agent1f");
    for (int i = 0; i < 20; i++)
        assert_int_equal(is_rare(&series, change, "a:1", 0), i < 5);
    for (int i = 0; i < 20; i++)
        assert_int_equal(is_rare(&series, change, i % 2 ? "a:1" : "a:2", 0),
                         i < 5);
    assert_true(is_rare(&series, change, "b:1", 0));
    audit_series_close(&series);
}

static void test_folder_of_registrations_is_no_lock(void **state)
{
    struct audit_series series = {.seed = 1};
    const struct mvcc_change release = {.key = bytes_of_string("/services/1f"),
                                        .tombstone = true,
                                        .previous_lease = 0x1f,
                                        .previous_version = 1};
    const struct mvcc_change changes[] = {release, release};
    struct audit_revision revision = {.changes = changes,
                                      .n = 1,
                                      .user = "",
                                      .address = "a:1",
                                      .method = "Txn"};

    (void)state;
    assert_false(audit_series_add(&series, &revision));
    revision.has_range = true;
    for (int i = 0; i < 20; i++)
        assert_int_equal(audit_series_add(&series, &revision), i < 5);
    revision.has_range = false;
    revision.n = 2;
    for (int i = 0; i < 20; i++)
        assert_int_equal(audit_series_add(&series, &revision), i < 5);
    revision.method = "LeaseRevoke";
    assert_true(audit_series_add(&series, &revision));
    audit_series_close(&series);
}

static void test_new_keys_do_not_displace_50000_heartbeats(void **state)
{
    struct audit_series series = {.seed = 1};
    unsigned rare = 0;
    char key[32];

    (void)state;
    for (unsigned round = 0; round < 8; round++) {
        for (unsigned i = 0; i < 50000; i++) {
            (void)snprintf(key, sizeof(key), "/health/%u", i);
            rare += is_rare(&series, put_of(key, round), "a:1", round);
        }
        for (unsigned i = 0; i < 300000 && round == 5; i++) {
            (void)snprintf(key, sizeof(key), "/job/%u", i);
            assert_true(is_rare(&series, put_of(key, 0), "a:1", round));
        }
    }
    assert_int_equal(rare, 5 * 50000);
    audit_series_close(&series);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_series_ends_with_a_pause),
        cmocka_unit_test(test_restart_keeps_one_put_of_an_old_heartbeat),
        cmocka_unit_test(test_leases),
        cmocka_unit_test(test_folder_of_registrations_is_no_lock),
        cmocka_unit_test(test_new_keys_do_not_displace_50000_heartbeats),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
