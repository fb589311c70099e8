/* Writes strings and numbers as JSON. */
#include "internal.h"

#include "chorad/base/json_string.h"

#include <string.h>

int protojson_text(struct bytes text, struct buf *json)
{
    size_t before = json->len;

    if (json_append_string(json, text, JSON_PLAIN))
        return 0;
    json->len = before;
    return ERR_MALFORMED;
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
