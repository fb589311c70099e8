/* Parses a list of records, and each of its lines as any record of credentials. */
#include "chorad/base/check.h"
#include "chorad/certificate_table.h"
#include "chorad/restriction.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_revocation(struct revocation revocation)
{
    char *role = revocation_role(revocation);
    char *unit = revocation_unit(revocation.number);
    struct revocation again;

    CHECK(revocation_parse_role(bytes_of_string(role), &again));
    CHECK(bytes_cmp(again.user, revocation.user) == 0);
    CHECK(again.number == revocation.number);
    CHECK(revocation_parse_unit(unit) == revocation.number);
    free(role);
    free(unit);
}

static void check_certificate(const struct certificate_record *record)
{
    char *role = certificate_role(record);
    struct certificate_record again;

    CHECK(certificate_parse_role(bytes_of_string(role), &again));
    CHECK(bytes_cmp(again.user, record->user) == 0);
    CHECK(again.number == record->number && again.from_s == record->from_s &&
          again.until_s == record->until_s && again.ca_id == record->ca_id &&
          again.is_gateway == record->is_gateway);
    free(role);
}

/* A role that is stored again must end the report of its deletion. */
static void check_restriction(struct bytes role)
{
    struct restriction restriction;

    if (restriction_parse_waiver(role, &restriction))
        CHECK(!restriction_parse_role(role, &restriction));
    if (!restriction_parse_role(role, &restriction))
        return;
    CHECK(bytes_has_prefix(role, restriction.stem));
    CHECK(restriction_is_replaced_by(&restriction, role));
}

/* With the missing records, a cluster has every known revocation. */
static void check_lists(struct bytes known, struct bytes present)
{
    struct buf missing = {0};
    struct revocation revocation;
    struct bytes role;

    record_list_find_missing(known, present, &missing);
    while (record_list_next(&known, &role))
        if (revocation_parse_role(role, &revocation))
            CHECK(record_list_find_revocation(present, revocation.user) >=
                      revocation.number ||
                  record_list_find_revocation(
                      bytes_of(missing.data, missing.len), revocation.user) >=
                      revocation.number);
    buf_close(&missing);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct certificate_table table = {0};
    struct certificate_record record;
    struct revocation revocation;

    check_lists(bytes_of(data, size / 2),
                bytes_of(data + size / 2, size - size / 2));
    for (size_t at = 0, len; at < size; at += len + 1) {
        const uint8_t *end = memchr(data + at, '\n', size - at);

        len = end != NULL ? (size_t)(end - data) - at : size - at;
        check_restriction(bytes_of(data + at, len));
        if (revocation_parse_role(bytes_of(data + at, len), &revocation))
            check_revocation(revocation);
        if (!certificate_parse_role(bytes_of(data + at, len), &record))
            continue;
        check_certificate(&record);
        certificate_table_note_issue(&table, &record);
    }
    for (size_t i = 1; i < table.n; i++)
        CHECK(bytes_cmp(table.entries[i - 1].record.user,
                        table.entries[i].record.user) < 0);
    certificate_table_close(&table);
    return 0;
}
