/* Compares the roles that store revocations and limits. */
#include "chorad/restriction.h"

#include "chorad/base/decimal.h"
#include "chorad/credentials.h"

#include <string.h>

/* The modules that write these roles are above this one. A unit test compares the spellings. */
#define PEER_ROLE_START "revoked-peer:"
#define LIMIT_ROLE_START "space-limit:"
#define LIMIT_ROLE_EACH ":each"

static struct bytes text_between(const uint8_t *from, const uint8_t *to)
{
    return bytes_of(from, (size_t)(to - from));
}

static bool parse_limit_restriction(struct bytes role, struct restriction *out)
{
    const size_t each_len = strlen(LIMIT_ROLE_EACH);
    const uint8_t *equals = memrchr(role.data, '=', role.len);
    const uint8_t *end = role.data + role.len;
    uint64_t limit_bytes;

    if (equals == NULL)
        return false;
    *out = (struct restriction){
        .kind = RESTRICTION_LIMIT,
        .subject = text_between(role.data + strlen(LIMIT_ROLE_START), equals),
        .stem = text_between(role.data, equals + 1),
        .is_each_folder =
            memcmp(end - each_len, LIMIT_ROLE_EACH, each_len) == 0};
    if (out->is_each_folder)
        end -= each_len;
    return out->subject.len > 0 &&
           decimal_parse(text_between(equals + 1, end), &limit_bytes);
}

bool restriction_parse_role(struct bytes role, struct restriction *out)
{
    struct revocation revocation;

    if (bytes_has_prefix(role, bytes_of_string(LIMIT_ROLE_START)))
        return parse_limit_restriction(role, out);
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

bool restriction_list_has(const struct buf *list, struct bytes role)
{
    const uint8_t *end;

    if (list->len == 0 || role.len == 0)
        return false;
    end = list->data + list->len;
    for (const uint8_t *at = list->data;
         (at = memmem(at, (size_t)(end - at), role.data, role.len)) != NULL;
         at++)
        if ((at == list->data || at[-1] == '\n') && at + role.len < end &&
            at[role.len] == '\n')
            return true;
    return false;
}
