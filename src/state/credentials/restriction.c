/* Compares the roles that store revocations and limits. */
#include "chorad/restriction.h"

#include "chorad/base/check.h"
#include "chorad/base/decimal.h"
#include "chorad/credentials.h"

#include <string.h>

/* The modules that write these roles are above this one. A unit test compares the spellings. */
#define PEER_ROLE_START "revoked-peer:"
#define LIMIT_ROLE_START "space-limit:"
#define LIMIT_ROLE_EACH ":each"
#define WAIVER_SIZE "none"

static struct bytes text_between(const uint8_t *from, const uint8_t *to)
{
    return bytes_of(from, (size_t)(to - from));
}

/* `size` is the text after the equals sign, without the scope. */
static bool split_limit_role(struct bytes role, struct restriction *out,
                             struct bytes *size)
{
    const size_t each_len = strlen(LIMIT_ROLE_EACH);
    const uint8_t *equals;
    const uint8_t *end;

    if (!bytes_has_prefix(role, bytes_of_string(LIMIT_ROLE_START)))
        return false;
    equals = memrchr(role.data, '=', role.len);
    end = role.data + role.len;
    if (equals == NULL)
        return false;
    *out = (struct restriction){
        .kind = RESTRICTION_LIMIT,
        .subject = text_between(role.data + strlen(LIMIT_ROLE_START), equals),
        .stem = text_between(role.data, equals + 1),
        .is_each_folder =
            memcmp(end - each_len, LIMIT_ROLE_EACH, each_len) == 0};
    *size =
        text_between(equals + 1, out->is_each_folder ? end - each_len : end);
    return out->subject.len > 0;
}

bool restriction_parse_role(struct bytes role, struct restriction *out)
{
    struct revocation revocation;
    uint64_t limit_bytes;
    struct bytes size;

    if (split_limit_role(role, out, &size))
        return decimal_parse(size, &limit_bytes);
    if (bytes_has_prefix(role, bytes_of_string(PEER_ROLE_START))) {
        *out = (struct restriction){
            .kind = RESTRICTION_PEER,
            .subject = text_between(role.data + strlen(PEER_ROLE_START),
                                    role.data + role.len),
            .stem = role};
        return out->subject.len > 0;
    }
    if (!revocation_parse_role(role, &revocation))
        return false;
    *out = (struct restriction){
        .kind = RESTRICTION_CLIENT,
        .subject = revocation.user,
        .stem = text_between(role.data,
                             revocation.user.data + revocation.user.len + 1),
        .number = revocation.number};
    return true;
}

bool restriction_is_replaced_by(const struct restriction *old,
                                struct bytes role)
{
    struct restriction other;

    return restriction_parse_role(role, &other) &&
           bytes_cmp(other.stem, old->stem) == 0 &&
           other.is_each_folder == old->is_each_folder &&
           other.number >= old->number;
}

char *restriction_waiver(const char *limit_role)
{
    struct restriction limit;
    struct bytes size;

    CHECK(split_limit_role(bytes_of_string(limit_role), &limit, &size));
    return mem_printf("%.*s" WAIVER_SIZE "%s", (int)limit.stem.len, limit_role,
                      limit.is_each_folder ? LIMIT_ROLE_EACH : "");
}

bool restriction_parse_waiver(struct bytes name, struct restriction *out)
{
    struct bytes size;

    return split_limit_role(name, out, &size) &&
           bytes_cmp(size, bytes_of_string(WAIVER_SIZE)) == 0;
}
