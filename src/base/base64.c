/* Implements Base64 by Go's rules: line breaks are ignored, and padding is
 * required in the padded forms and rejected in the others. */
#include "chorad/base/base64.h"

#include <endian.h>
#include <string.h>

static const uint8_t digits[2][65] = {
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/",
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_",
};

/* `values` maps ASCII codes to digit values. These two bits mark a character
 * that is not a digit in the URL alphabet or in the standard alphabet. */
#define NO_URL 0x40
#define NO_STANDARD 0x80
static const uint8_t values[128] = {
    0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0,
    0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0,
    0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0,
    0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0x7e, 0xc0, 0xbe, 0xc0, 0x7f,
    0x34, 0x35, 0x36, 0x37, 0x38, 0x39, 0x3a, 0x3b, 0x3c, 0x3d, 0xc0, 0xc0,
    0xc0, 0xc0, 0xc0, 0xc0, 0xc0, 0x00, 0x01, 0x02, 0x03, 0x04, 0x05, 0x06,
    0x07, 0x08, 0x09, 0x0a, 0x0b, 0x0c, 0x0d, 0x0e, 0x0f, 0x10, 0x11, 0x12,
    0x13, 0x14, 0x15, 0x16, 0x17, 0x18, 0x19, 0xc0, 0xc0, 0xc0, 0xc0, 0xbf,
    0xc0, 0x1a, 0x1b, 0x1c, 0x1d, 0x1e, 0x1f, 0x20, 0x21, 0x22, 0x23, 0x24,
    0x25, 0x26, 0x27, 0x28, 0x29, 0x2a, 0x2b, 0x2c, 0x2d, 0x2e, 0x2f, 0x30,
    0x31, 0x32, 0x33, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0,
};

static bool is_url(enum base64_form form)
{
    return form == BASE64_URL || form == BASE64_URL_PADDED;
}

static bool is_padded(enum base64_form form)
{
    return form == BASE64_PADDED || form == BASE64_URL_PADDED;
}

static uint8_t *put_group(uint8_t *at, const uint8_t *digit, uint32_t group)
{
    at[0] = digit[group >> 18];
    at[1] = digit[group >> 12 & 63];
    at[2] = digit[group >> 6 & 63];
    at[3] = digit[group & 63];
    return at + 4;
}

void base64_encode(struct buf *out, enum base64_form form, struct bytes in)
{
    const uint8_t *digit = digits[is_url(form)];
    uint8_t *begin = buf_reserve(out, (in.len + 2) / 3 * 4);
    uint8_t *at = begin;
    const uint8_t *p = in.data;
    size_t left = in.len;

    for (; left >= 3; left -= 3, p += 3)
        at = put_group(at, digit,
                       (uint32_t)p[0] << 16 | (uint32_t)p[1] << 8 | p[2]);
    if (left > 0) {
        at = put_group(at, digit,
                       (uint32_t)p[0] << 16 |
                           (left > 1 ? (uint32_t)p[1] << 8 : 0));
        if (is_padded(form))
            memset(at - 3 + left, '=', 3 - left);
        else
            at -= 3 - left;
    }
    out->len += (size_t)(at - begin);
}

/* Returns -1 if `c` is not a digit. `foreign` is NO_URL or NO_STANDARD. */
static int digit_value(uint8_t foreign, uint8_t c)
{
    return c >= 128 || (values[c] & foreign) != 0 ? -1 : values[c] & 63;
}

static struct bytes skip_breaks(struct bytes in)
{
    while (in.len > 0 && (in.data[0] == '\n' || in.data[0] == '\r')) {
        in.data++;
        in.len--;
    }
    return in;
}

static struct bytes skip_digit(struct bytes in)
{
    return skip_breaks(bytes_of(in.data + 1, in.len - 1));
}

/* Returns whether `in` is a valid end of the input after a partial group of
 * `have` digits. */
static bool ends_well(enum base64_form form, struct bytes in, unsigned have)
{
    /* A single digit has only 6 bits, which is less than a byte. */
    if (!is_padded(form))
        return in.len == 0 && have != 1;
    if (have == 0)
        return in.len == 0;
    if (have < 2)
        return false;
    for (; have < 4; have++) {
        if (in.len == 0 || in.data[0] != '=')
            return false;
        in = skip_digit(in);
    }
    return in.len == 0;
}

/* Decodes groups of four digits until one contains another character. Returns
 * the remaining input. */
static struct bytes decode_groups(uint8_t **out, uint8_t foreign,
                                  struct bytes in)
{
    uint8_t *at = *out;

    for (; in.len >= 4; in.data += 4, in.len -= 4) {
        const uint8_t *p = in.data;
        uint8_t a = values[p[0] & 127];
        uint8_t b = values[p[1] & 127];
        uint8_t c = values[p[2] & 127];
        uint8_t d = values[p[3] & 127];

        if (((a | b | c | d) & foreign) != 0 ||
            ((p[0] | p[1] | p[2] | p[3]) & 128) != 0)
            break;
        /* Store four bytes at once. The fourth is not output: a later byte
         * overwrites it, or it stays in the buffer's spare capacity. */
        uint32_t group = htobe32((a & 63U) << 26 | (b & 63U) << 20 |
                                 (c & 63U) << 14 | (d & 63U) << 8);
        memcpy(at, &group, sizeof(group));
        at += 3;
    }
    *out = at;
    return in;
}

int base64_decode(struct buf *out, enum base64_form form, struct bytes in)
{
    /* This is an upper bound: line breaks only shorten the output. */
    uint8_t *at = buf_reserve(out, in.len / 4 * 3 + 3);
    uint8_t *begin = at;
    uint32_t group = 0;
    uint8_t foreign = is_url(form) ? NO_URL : NO_STANDARD;
    unsigned have = 0;
    int value;

    in = skip_breaks(decode_groups(&at, foreign, in));
    while (in.len > 0 && (value = digit_value(foreign, in.data[0])) >= 0) {
        group = group << 6 | (uint32_t)value;
        in = skip_digit(in);
        if (++have < 4)
            continue;
        *at++ = (uint8_t)(group >> 16);
        *at++ = (uint8_t)(group >> 8);
        *at++ = (uint8_t)group;
        have = 0;
    }
    if (!ends_well(form, in, have))
        return ERR_MALFORMED;
    if (have > 1)
        /* As in Go, the unused trailing bits may have any value. */
        *at++ = (uint8_t)(group >> (have == 2 ? 4 : 10));
    if (have == 3)
        *at++ = (uint8_t)(group >> 2);
    out->len += (size_t)(at - begin);
    return 0;
}
