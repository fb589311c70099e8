/* Reads, writes and compares lists of the roles that are records. */
#include "chorad/credentials.h"

#include "chorad/base/quote.h"
#include "chorad/base/trim.h"

#include <string.h>

void record_list_add(void *list, struct bytes role)
{
    if (!quote_is_printable(role))
        return;
    buf_append(list, role.data, role.len);
    buf_append(list, "\n", 1);
}

bool record_list_next(struct bytes *list, struct bytes *role)
{
    while (list->len > 0) {
        const uint8_t *end = memchr(list->data, '\n', list->len);
        size_t len = end != NULL ? (size_t)(end - list->data) + 1 : list->len;

        *role = trim_text(bytes_of(list->data, len));
        *list = bytes_of(list->data + len, list->len - len);
        if (role->len > 0 && quote_is_printable(*role))
            return true;
    }
    return false;
}

uint64_t record_list_find_revocation(struct bytes list, struct bytes user)
{
    struct revocation revocation;
    struct bytes role;
    uint64_t number = 0;

    while (record_list_next(&list, &role))
        if (revocation_parse_role(role, &revocation) &&
            bytes_cmp(revocation.user, user) == 0 && revocation.number > number)
            number = revocation.number;
    return number;
}

/* Unlike certificate_is_newer, this also holds for a renewal with a shorter lifetime. */
static bool was_issued_later(const struct certificate_record *a,
                             const struct certificate_record *b)
{
    return a->number != b->number ? a->number > b->number
                                  : a->from_s > b->from_s;
}

/* `out` is zero if the user has none. */
static bool find_last_issued(struct bytes list, struct bytes user,
                             struct certificate_record *out)
{
    struct certificate_record record;
    struct bytes role;

    *out = (struct certificate_record){0};
    while (record_list_next(&list, &role))
        if (certificate_parse_role(role, &record) &&
            bytes_cmp(record.user, user) == 0 &&
            (out->user.len == 0 || was_issued_later(&record, out)))
            *out = record;
    return out->user.len > 0;
}

/* A gateway client that was renewed after a revocation also got a new password, which the
 * cluster lacks. Without the record, the next renewal replaces the password again. */
static bool lacks_certificate(struct bytes known, struct bytes present,
                              const struct certificate_record *record)
{
    struct certificate_record last;
    struct certificate_record stored;
    bool is_stored = find_last_issued(present, record->user, &stored);

    (void)find_last_issued(known, record->user, &last);
    return last.user.data == record->user.data &&
           (!is_stored || was_issued_later(record, &stored)) &&
           (!record->is_gateway || record->number == stored.number);
}

static bool has_role(struct bytes list, struct bytes wanted)
{
    struct bytes role;

    while (record_list_next(&list, &role))
        if (bytes_cmp(role, wanted) == 0)
            return true;
    return false;
}

static bool lacks_record(struct bytes known, struct bytes present,
                         struct bytes role)
{
    struct certificate_record record;
    struct revocation revocation;

    if (has_role(present, role))
        return false;
    if (certificate_parse_role(role, &record))
        return lacks_certificate(known, present, &record);
    return !revocation_parse_role(role, &revocation) ||
           (revocation.number >
                record_list_find_revocation(present, revocation.user) &&
            revocation.number ==
                record_list_find_revocation(known, revocation.user));
}

void record_list_find_missing(struct bytes known, struct bytes present,
                              struct buf *missing)
{
    struct bytes rest = known;
    struct bytes role;

    while (record_list_next(&rest, &role))
        if (lacks_record(known, present, role) &&
            !has_role(bytes_of(missing->data, missing->len), role))
            record_list_add(missing, role);
}
