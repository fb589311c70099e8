/* Converts between the records of credentials and the names that store them. */
#include "chorad/credentials.h"

#include "chorad/base/clock.h"
#include "chorad/base/decimal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define RENEWAL_DUE_S (30.0 * 24 * 3600)
#define MS_PER_TERM 10
/* Elections alone reach no such term, and no clock is that far ahead. */
#define RESTORED_TERM_MIN UINT64_C(1000000000)
#define RESTORED_TERM_MAX (UINT64_MAX / MS_PER_TERM)
#define KIND_USER "user"
#define KIND_GATEWAY "gateway"

char *revocation_role(struct revocation revocation)
{
    return mem_printf(REVOCATION_ROLE_PREFIX "%.*s:%" PRIu64,
                      (int)revocation.user.len,
                      (const char *)revocation.user.data, revocation.number);
}

char *revocation_unit(uint64_t number)
{
    return mem_printf(REVOCATION_UNIT_PREFIX "%" PRIu64, number);
}

char *certificate_role(const struct certificate_record *record)
{
    char ca[sizeof(":18446744073709551615")] = "";

    if (record->ca_id != 0)
        (void)snprintf(ca, sizeof(ca), ":%" PRIu64, record->ca_id);
    return mem_printf(CERTIFICATE_ROLE_PREFIX "%.*s:%" PRIu64 ":%" PRIu64
                                              ":%" PRIu64 ":%s%s",
                      (int)record->user.len, (const char *)record->user.data,
                      record->number, record->from_s, record->until_s,
                      record->is_gateway ? KIND_GATEWAY : KIND_USER, ca);
}

static bool cut_prefix(struct bytes *text, const char *prefix)
{
    struct bytes start = bytes_of_string(prefix);

    if (!bytes_has_prefix(*text, start))
        return false;
    *text = bytes_of(text->data + start.len, text->len - start.len);
    return true;
}

/* Fields are taken from the end, because a user's name can contain colons. The result is
 * empty if there is no colon. */
static struct bytes cut_last_field(struct bytes *text)
{
    const uint8_t *colon = memrchr(text->data, ':', text->len);
    size_t len = text->len;

    if (colon == NULL)
        return bytes_of("", 0);
    text->len = (size_t)(colon - text->data);
    return bytes_of(colon + 1, len - text->len - 1);
}

static bool is_user_name(struct bytes name)
{
    return name.len > 0 && memchr(name.data, '\0', name.len) == NULL;
}

bool revocation_parse_role(struct bytes role, struct revocation *out)
{
    out->user = role;
    return cut_prefix(&out->user, REVOCATION_ROLE_PREFIX) &&
           decimal_parse(cut_last_field(&out->user), &out->number) &&
           is_user_name(out->user);
}

bool certificate_parse_role(struct bytes role, struct certificate_record *out)
{
    struct bytes kind;

    out->user = role;
    if (!cut_prefix(&out->user, CERTIFICATE_ROLE_PREFIX))
        return false;
    kind = cut_last_field(&out->user);
    if (decimal_parse(kind, &out->ca_id))
        kind = cut_last_field(&out->user);
    else
        out->ca_id = 0;
    out->is_gateway = bytes_cmp(kind, bytes_of_string(KIND_GATEWAY)) == 0;
    return (out->is_gateway ||
            bytes_cmp(kind, bytes_of_string(KIND_USER)) == 0) &&
           decimal_parse(cut_last_field(&out->user), &out->until_s) &&
           decimal_parse(cut_last_field(&out->user), &out->from_s) &&
           decimal_parse(cut_last_field(&out->user), &out->number) &&
           is_user_name(out->user);
}

uint64_t revocation_parse_unit(const char *unit)
{
    struct bytes text = bytes_of_string(unit);
    uint64_t number;

    return cut_prefix(&text, REVOCATION_UNIT_PREFIX) &&
                   decimal_parse(text, &number)
               ? number
               : 0;
}

uint64_t revocation_next_number(uint64_t latest, uint64_t now_ms)
{
    return now_ms > latest ? now_ms : latest + 1;
}

void credentials_new_password(char out[CREDENTIALS_PASSWORD_SIZE])
{
    uint64_t random[2];

    random_bytes(random, sizeof(random));
    (void)snprintf(out, CREDENTIALS_PASSWORD_SIZE, "%016" PRIx64 "%016" PRIx64,
                   random[0], random[1]);
}

bool certificate_is_newer(const struct certificate_record *a,
                          const struct certificate_record *b)
{
    return a->number != b->number ? a->number > b->number
                                  : a->until_s > b->until_s;
}

bool certificate_is_due(const struct certificate_record *record, int64_t now_s)
{
    double left_s = (double)record->until_s - (double)now_s;
    double lifetime_s = (double)record->until_s - (double)record->from_s;

    return left_s < RENEWAL_DUE_S && left_s < lifetime_s / 3;
}

uint64_t credentials_restored_ms(uint64_t term)
{
    return term >= RESTORED_TERM_MIN && term <= RESTORED_TERM_MAX
               ? term * MS_PER_TERM
               : 0;
}

bool certificate_is_untrusted(const struct certificate_record *record,
                              const struct credentials_trust *trust)
{
    for (size_t i = 0; i < trust->ca_count; i++)
        if (trust->ca_ids[i] == record->ca_id)
            return false;
    return trust->ca_count > 0 && record->ca_id != 0;
}

/* A revocation's number is its time. */
bool certificate_may_be_replaced(const struct certificate_record *record,
                                 uint64_t revocation,
                                 const struct credentials_trust *trust)
{
    return certificate_is_revoked(record, revocation) &&
           revocation < trust->restored_ms;
}
