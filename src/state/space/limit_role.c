/* Converts between a limit and the name of the role that stores it. */
#include "chorad/space.h"

#include "chorad/base/decimal.h"
#include "chorad/base/hex.h"

#include <inttypes.h>
#include <string.h>

/* To earlier releases, this makes the number invalid, and so the role an ordinary one. */
#define EACH_SUFFIX ":each"

void space_escape_prefix(struct buf *out, struct bytes prefix)
{
    for (size_t i = 0; i < prefix.len; i++) {
        uint8_t byte = prefix.data[i];

        if (byte > ' ' && byte < 0x7f && byte != '%')
            buf_append(out, &byte, 1);
        else
            buf_printf(out, "%%%02X", byte);
    }
}

bool space_scope_accepts(enum space_scope scope, struct bytes prefix)
{
    return prefix.len > 0 &&
           (scope == SPACE_WHOLE_PREFIX || prefix.data[prefix.len - 1] == '/');
}

char *space_limit_role(struct bytes prefix, enum space_scope scope,
                       uint64_t limit_bytes)
{
    struct buf name = {0};

    buf_printf(&name, SPACE_LIMIT_ROLE_PREFIX);
    space_escape_prefix(&name, prefix);
    buf_printf(&name, "=%" PRIu64 "%s", limit_bytes,
               scope == SPACE_EACH_FOLDER ? EACH_SUFFIX : "");
    buf_append(&name, "", 1);
    return (char *)name.data;
}

static int unescape_prefix(struct bytes text, struct buf *prefix)
{
    prefix->len = 0;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t byte = text.data[i];

        if (byte == '%') {
            int high =
                i + 2 < text.len ? hex_digit_value(text.data[i + 1]) : -1;
            int low = high >= 0 ? hex_digit_value(text.data[i + 2]) : -1;

            if (low < 0)
                return ERR_INVALID;
            byte = (uint8_t)(high * 16 + low);
            i += 2;
        }
        buf_append(prefix, &byte, 1);
    }
    return 0;
}

/* Removes the suffix that gives the scope. */
static enum space_scope take_scope(struct bytes *role)
{
    const size_t len = strlen(EACH_SUFFIX);

    if (role->len < len ||
        memcmp(role->data + role->len - len, EACH_SUFFIX, len) != 0)
        return SPACE_WHOLE_PREFIX;
    role->len -= len;
    return SPACE_EACH_FOLDER;
}

int space_limit_parse_role(struct bytes role, struct buf *prefix,
                           enum space_scope *scope, uint64_t *limit_bytes)
{
    const struct bytes start = bytes_of_string(SPACE_LIMIT_ROLE_PREFIX);
    const uint8_t *equals = bytes_has_prefix(role, start)
                                ? memrchr(role.data, '=', role.len)
                                : NULL;
    size_t at;

    if (equals == NULL)
        return ERR_INVALID;
    at = (size_t)(equals - role.data);
    *scope = take_scope(&role);
    if (!decimal_parse(bytes_of(equals + 1, role.len - at - 1), limit_bytes) ||
        unescape_prefix(bytes_of(role.data + start.len, at - start.len),
                        prefix) < 0)
        return ERR_INVALID;
    return space_scope_accepts(*scope, bytes_of(prefix->data, prefix->len))
               ? 0
               : ERR_INVALID;
}
