/* Chooses the prefix under which a key is counted, and finds the end of a prefix's range. */
#include "chorad/base/key_prefix.h"

#include <string.h>

/* Returns the length up to and including the first slash at or after `from`, or
 * 0 if there is none. */
static size_t through_slash(const uint8_t *key, size_t from, size_t len)
{
    const uint8_t *slash = memchr(key + from, '/', len - from);

    return slash != NULL ? (size_t)(slash - key) + 1 : 0;
}

static size_t flat_prefix_len(struct bytes key, size_t len)
{
    for (size_t i = 1; i < len; i++) {
        uint8_t c = key.data[i];

        if (c == ':' || c == '.' || c == '_' || c == '-')
            return i + 1;
        if (c >= '0' && c <= '9')
            return i;
    }
    return key.len;
}

struct bytes key_prefix(struct bytes key, size_t max)
{
    size_t len = key.len < max ? key.len : max;
    size_t first;
    size_t second;

    if (len == 0)
        return key;
    first = through_slash(key.data, 1, len);
    if (first == 0)
        return bytes_of(key.data, flat_prefix_len(key, len));
    second = through_slash(key.data, first, len);
    return bytes_of(key.data, second != 0 ? second : first);
}

void key_prefix_end(struct buf *out, struct bytes prefix)
{
    size_t len = prefix.len;
    uint8_t last = 0;

    while (len > 0 && prefix.data[len - 1] == UINT8_MAX)
        len--;
    if (len > 0) {
        buf_append(out, prefix.data, len - 1);
        last = (uint8_t)(prefix.data[len - 1] + 1);
    }
    buf_append(out, &last, 1);
}
