/* Converts between a limit and the name of the role that stores it. */
#include "chorad/space.h"

#include "chorad/base/decimal.h"
#include "chorad/base/hex.h"

#include <inttypes.h>
#include <string.h>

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

char *space_limit_role(struct bytes prefix, uint64_t limit_bytes)
{
    struct buf name = {0};

    buf_printf(&name, SPACE_LIMIT_ROLE_PREFIX);
    space_escape_prefix(&name, prefix);
    buf_printf(&name, "=%" PRIu64, limit_bytes);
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
    return prefix->len > 0 ? 0 : ERR_INVALID;
}

int space_limit_parse_role(struct bytes role, struct buf *prefix,
                           uint64_t *limit_bytes)
{
    const struct bytes start = bytes_of_string(SPACE_LIMIT_ROLE_PREFIX);
    const uint8_t *equals = bytes_has_prefix(role, start)
                                ? memrchr(role.data, '=', role.len)
                                : NULL;
    size_t at;

    if (equals == NULL)
        return ERR_INVALID;
    at = (size_t)(equals - role.data);
    if (!decimal_parse(bytes_of(equals + 1, role.len - at - 1), limit_bytes))
        return ERR_INVALID;
    return unescape_prefix(bytes_of(role.data + start.len, at - start.len),
                           prefix);
}
