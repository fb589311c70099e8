/* Texts and numbers as JSON. */
#include "internal.h"

#include "chorad/base/utf8.h"

#include <string.h>

/* The same byte eight times. */
#define EACH(byte) (UINT64_C(0x0101010101010101) * (byte))

/* No byte of them is a control character, a quote, a backslash or above ASCII: those
 * have the highest bit, or borrow it. */
static bool all_plain(uint64_t eight)
{
    uint64_t found = eight | (eight - EACH(' ')) |
                     ((eight ^ EACH('"')) - EACH(1)) |
                     ((eight ^ EACH('\\')) - EACH(1));

    return (found & EACH(0x80)) == 0;
}

const uint8_t *skip_plain(const uint8_t *at, const uint8_t *end)
{
    uint64_t eight;

    for (; end - at >= 8; at += 8) {
        memcpy(&eight, at, sizeof(eight));
        if (!all_plain(eight))
            break;
    }
    while (at < end && *at >= ' ' && *at < 0x80 && *at != '"' && *at != '\\')
        at++;
    return at;
}

static void append_escape(struct buf *json, uint8_t c)
{
    static const char letters[] = "btn?fr"; /* of 8 to 13 */

    if (c == '"' || c == '\\')
        buf_printf(json, "\\%c", c);
    else if (c >= 8 && c <= 13 && c != 11)
        buf_printf(json, "\\%c", letters[c - 8]);
    else
        buf_printf(json, "\\u%04x", c);
}

int protojson_text(struct bytes text, struct buf *json)
{
    /* No bytes may have no address, which nothing may be added to in C. */
    const uint8_t *from = text.len > 0 ? text.data : (const uint8_t *)"";
    const uint8_t *end = from + text.len;
    const uint8_t *at = from;
    size_t before = json->len;

    buf_append(json, "\"", 1);
    while ((at = skip_plain(at, end)) < end) {
        if (*at >= 0x80) {
            size_t len = utf8_length(at, (size_t)(end - at));

            if (len == 0) {
                json->len = before;
                return ERR_MALFORMED;
            }
            at += len;
            continue;
        }
        buf_append(json, from, (size_t)(at - from));
        append_escape(json, *at++);
        from = at;
    }
    buf_append(json, from, (size_t)(end - from));
    buf_append(json, "\"", 1);
    return 0;
}

uint8_t *put_unsigned(uint8_t *at, uint64_t value)
{
    uint8_t digits[20];
    size_t i = sizeof(digits);

    do {
        digits[--i] = (uint8_t)('0' + value % 10);
        value /= 10;
    } while (value > 0);
    memcpy(at, digits + i, sizeof(digits) - i);
    return at + sizeof(digits) - i;
}

uint8_t *put_signed(uint8_t *at, int64_t value)
{
    if (value >= 0)
        return put_unsigned(at, (uint64_t)value);
    *at = '-';
    return put_unsigned(at + 1, -(uint64_t)value);
}
