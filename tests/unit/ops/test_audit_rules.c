/* Checks how the records of roles that store a rule are described. */
#include "chorad/audit_rules.h"

#include "chorad/audit.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define ADD(role) "name:\"" role "\""
#define DELETE(role) "role:\"" role "\""
#define REQUESTS_MAX 4

/* `want` describes the last request. */
static const struct row {
    const char *want;
    const char *requests[REQUESTS_MAX];
    bool has_more;
} rows[] = {
    {"limit set: /jobs/ 100 MB", {ADD("space-limit:/jobs/=100000000")}},
    {"limit set: each folder under /a/ 1 MB",
     {ADD("space-limit:/a/=1000000:each")}},
    {"limit set: $'/\\x1b\"=' 1.5 kB", {ADD("space-limit:/%1B\\x22==1500")}},
    {"certificates revoked: user agent7", {ADD("revoked-client:agent7:17")}},
    {"certificate recorded: user a", {ADD("client-cert:a:0:1:2:user")}},
    {"peer certificate revoked: m1", {ADD("revoked-peer:m1")}},
    {"peer revocation removed: m1", {DELETE("revoked-peer:m1")}},
    {"limit removed: /a 1 B", {DELETE("space-limit:/a=1")}},
    {"limit removed or replaced: /a 1 B", {DELETE("space-limit:/a=1")}, true},
    {"limit replaced: /a 1 B, now 2 B",
     {ADD("space-limit:/a=1"), ADD("space-limit:/a=2"), ADD("other"),
      DELETE("space-limit:/a=1")}},
    {"limit removed: /a 2 B",
     {ADD("space-limit:/a=2"), DELETE("space-limit:/a=1"),
      DELETE("space-limit:/a=2")},
     true},
    {"limit removed: /a 1 B",
     {ADD("space-limit:/a=2"), DELETE("space-limit:/a=2"),
      DELETE("space-limit:/a=1")}},
    {"limit removed: /a/ 1 B",
     {ADD("space-limit:/a/=2:each"), ADD("space-limit:/b=2"),
      DELETE("space-limit:/a/=1")}},
    {"revocation replaced: user a",
     {ADD("revoked-client:a:2"), DELETE("revoked-client:a:1")}},
    {"revocation removed: user a",
     {ADD("revoked-client:a:2"), DELETE("revoked-client:a:2")}},
    {"", {ADD("reader")}},
    {"", {ADD("")}},
    {"", {ADD("space-limit:/a=many")}},
    {"", {ADD("revoked-peer:cut") "..."}},
    {"", {"name:\"revoked-peer:a\\x"}},
};

static void expect_rule(const Chorad__AuditRecord *record,
                        const Chorad__AuditResponse *found, const char *want)
{
    struct audit_rule rule;
    struct buf got = {0};

    if (audit_describe_rule(record, found, &rule))
        buf_printf(&got, "%s: %.*s", rule.action, (int)rule.subject.len,
                   (const char *)rule.subject.data);
    buf_append(&got, "", 1);
    assert_string_equal((const char *)got.data, want);
    audit_rule_close(&rule);
    buf_close(&got);
}

static Chorad__AuditRecord record_of(const char *request)
{
    Chorad__AuditRecord record = CHORAD__AUDIT_RECORD__INIT;

    record.kind = AUDIT_ADMIN;
    record.method = audit_text(request[0] == 'n' ? "RoleAdd" : "RoleDelete");
    record.request = audit_text(request);
    record.result = audit_text("ok");
    return record;
}

static void describes_each_row(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        Chorad__AuditResponse found = CHORAD__AUDIT_RESPONSE__INIT;
        Chorad__AuditRecord records[REQUESTS_MAX];
        Chorad__AuditRecord *list[REQUESTS_MAX];
        size_t n = 0;

        do {
            records[n] = record_of(rows[i].requests[n]);
            list[n] = &records[n];
        } while (++n < REQUESTS_MAX && rows[i].requests[n] != NULL);
        found.records = list;
        found.n_records = n;
        found.has_more = rows[i].has_more;
        expect_rule(list[n - 1], &found, rows[i].want);
    }
}

static void claims_no_removal_from_one_record(void **state)
{
    Chorad__AuditRecord record = record_of(DELETE("space-limit:/a=1"));

    (void)state;
    expect_rule(&record, NULL, "limit removed or replaced: /a 1 B");
    record.method = audit_text("RoleGet");
    expect_rule(&record, NULL, "");
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(describes_each_row),
        cmocka_unit_test(claims_no_removal_from_one_record),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
