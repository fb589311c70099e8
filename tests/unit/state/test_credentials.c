/* Tests the records of credentials, and the table of certificates in use. */
#include "chorad/certificate_table.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define DAY_S ((uint64_t)24 * 3600)

static void other_roles_are_no_records(void **state)
{
    static const char *const roles[] = {
        "revoked-client:",           "revoked-client:7",
        "revoked-client::7",         "revoked-client:a:",
        "revoked-client:a:-7",       "revoked-client:a:9223372036854775808",
        "revoked-peer:a:7",          "client-cert:a:0:1:2",
        "client-cert:a:0:1:2:other", "client-cert:0:1:2:user"};
    struct certificate_record record;
    struct revocation revocation;

    (void)state;
    for (size_t i = 0; i < sizeof(roles) / sizeof(roles[0]); i++) {
        assert_false(
            revocation_parse_role(bytes_of_string(roles[i]), &revocation));
        assert_false(
            certificate_parse_role(bytes_of_string(roles[i]), &record));
    }
    assert_true(revocation_parse_role(bytes_of_string("revoked-client:a:1:7"),
                                      &revocation));
    assert_int_equal(bytes_cmp(revocation.user, bytes_of_string("a:1")), 0);
    assert_int_equal(revocation.number, 7);
}

static void a_record_names_its_ca_if_that_is_known(void **state)
{
    struct certificate_record record;

    (void)state;
    assert_true(certificate_parse_role(
        bytes_of_string("client-cert:a:0:1:2:user:77"), &record));
    assert_int_equal(record.ca_id, 77);
    assert_int_equal(record.until_s, 2);
    assert_true(certificate_parse_role(
        bytes_of_string("client-cert:a:0:1:2:user"), &record));
    assert_int_equal(record.ca_id, 0);
}

static void a_revocation_is_higher_even_if_the_clock_is_behind(void **state)
{
    (void)state;
    assert_int_equal(revocation_next_number(0, 1000), 1000);
    assert_int_equal(revocation_next_number(1000, 1000), 1001);
    assert_int_equal(revocation_next_number(5000, 1000), 5001);
}

static void a_short_certificate_is_due_in_its_last_third(void **state)
{
    const struct certificate_record year = {.until_s = 365 * DAY_S};
    const struct certificate_record three_days = {.until_s = 3 * DAY_S};

    (void)state;
    assert_false(certificate_is_due(&year, 334 * DAY_S));
    assert_true(certificate_is_due(&year, 336 * DAY_S));
    assert_false(certificate_is_due(&three_days, 2 * DAY_S - 1));
    assert_true(certificate_is_due(&three_days, 2 * DAY_S + 1));
}

static void an_old_certificate_counts_while_it_is_used(void **state)
{
    const struct certificate_record old = {.user = bytes_of_string("app"),
                                           .until_s = 100};
    const struct certificate_record new = {.user = old.user, .until_s = 200};
    struct certificate_table table = {0};

    (void)state;
    certificate_table_note_use(&table, &new, 1000);
    certificate_table_note_use(&table, &old, 1000);
    certificate_table_note_use(&table, &new, 1000 + CERTIFICATE_REPLACED_S - 1);
    assert_int_equal(table.entries[0].record.until_s, 100);
    certificate_table_note_use(&table, &new, 2000);
    assert_int_equal(table.entries[0].record.until_s, 200);
    certificate_table_forget_unused(&table, 2000 + DAY_S);
    assert_int_equal(table.n, 1);
    certificate_table_forget_unused(&table, 2000 + CERTIFICATE_UNUSED_S);
    assert_int_equal(table.n, 0);
    certificate_table_close(&table);
}

/* The CA counts whether its certificate expires first or last. */
static void an_old_ca_counts_while_it_is_used(void **state)
{
    const struct certificate_record new = {
        .user = bytes_of_string("app"), .until_s = 200, .ca_id = 2};

    (void)state;
    for (uint64_t until_s = 100; until_s <= 300; until_s += 100) {
        const struct certificate_record old = {
            .user = new.user, .until_s = until_s, .ca_id = 1};
        struct certificate_table table = {0};
        uint64_t ca_id;

        certificate_table_note_use(&table, &old, 1000);
        for (uint64_t s = 0; s <= CERTIFICATE_REPLACED_S; s += 5) {
            certificate_table_note_use(&table, &new, 1000 + s);
            assert_true(certificate_entry_ca_in_use(table.entries, false,
                                                    1000 + s, &ca_id));
            assert_int_equal(ca_id, s < CERTIFICATE_REPLACED_S ? 0 : 2);
        }
        assert_false(
            certificate_entry_ca_in_use(table.entries, false, 2000, &ca_id));
        certificate_table_close(&table);
    }
}

static void only_later_records_are_missing(void **state)
{
    static const struct {
        const char *known, *present, *missing;
    } cases[] = {
        {"revoked-client:a:5\r\n revoked-client:a:7\nrevoked-client:a:7",
         "revoked-client:a:6\n", "revoked-client:a:7\n"},
        {"revoked-client:a:5\n", "revoked-client:a:6\n", ""},
        {"revoked-peer:x\nrevoked-peer:y\n\nrevoked-peer:x\n",
         "revoked-peer:y\n", "revoked-peer:x\n"},
        /* The renewal has a shorter lifetime. */
        {"client-cert:a:0:1:90:user\nclient-cert:a:0:3:10:user:7\n",
         "client-cert:a:0:2:90:user\n", "client-cert:a:0:3:10:user:7\n"},
        {"client-cert:a:0:9:90:user\n", "client-cert:a:5:2:90:user\n", ""},
        {"client-cert:a:5:9:90:gateway\n", "client-cert:a:5:2:90:gateway\n",
         "client-cert:a:5:9:90:gateway\n"},
        {"client-cert:a:5:9:90:gateway\n", "client-cert:a:0:2:90:gateway\n",
         ""},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct buf missing = {0};

        record_list_find_missing(bytes_of_string(cases[i].known),
                                 bytes_of_string(cases[i].present), &missing);
        buf_append(&missing, "", 1);
        assert_string_equal((const char *)missing.data, cases[i].missing);
        buf_close(&missing);
    }
}

static void unknown_cas_and_ordinary_terms_prove_nothing(void **state)
{
    const struct certificate_record record = {.ca_id = 7};
    struct credentials_trust trust = {credentials_restored_ms(5000)};

    (void)state;
    assert_false(certificate_is_untrusted(&record, &trust));
    assert_false(certificate_may_be_replaced(&record, 1, &trust));
    trust = (struct credentials_trust){
        credentials_restored_ms(179907902584), 2, {8, 9}};
    assert_true(certificate_is_untrusted(&record, &trust));
    assert_false(
        certificate_is_untrusted(&(struct certificate_record){0}, &trust));
    assert_true(certificate_may_be_replaced(&record, 1799079025000, &trust));
    assert_false(certificate_may_be_replaced(&record, 1799079026000, &trust));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(other_roles_are_no_records),
        cmocka_unit_test(only_later_records_are_missing),
        cmocka_unit_test(unknown_cas_and_ordinary_terms_prove_nothing),
        cmocka_unit_test(an_old_ca_counts_while_it_is_used),
        cmocka_unit_test(a_record_names_its_ca_if_that_is_known),
        cmocka_unit_test(a_revocation_is_higher_even_if_the_clock_is_behind),
        cmocka_unit_test(a_short_certificate_is_due_in_its_last_third),
        cmocka_unit_test(an_old_certificate_counts_while_it_is_used),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
