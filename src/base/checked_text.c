/* Adds and checks the version and checksum of a small text file. */
#include "chorad/base/checked_text.h"

#include "chorad/base/crc32c.h"
#include "chorad/base/err.h"

#include <inttypes.h>
#include <stdio.h>

#define VERSION_FIELD "version=%u "
#define CRC_FIELD "crc=%08" PRIx32 "\n"
#define CRC_FIELD_LEN (sizeof("crc=01234567\n") - 1)

void checked_text_format(unsigned version, struct bytes body, struct buf *out)
{
    size_t begin = out->len;

    buf_printf(out, VERSION_FIELD, version);
    buf_append(out, body.data, body.len);
    buf_printf(out, CRC_FIELD, crc32c(0, out->data + begin, out->len - begin));
}

int checked_text_parse(unsigned version, struct bytes text, struct bytes *body)
{
    char field[32];
    size_t end;
    size_t begin;

    if (text.len <= CRC_FIELD_LEN)
        return ERR_CORRUPT;
    end = text.len - CRC_FIELD_LEN;
    (void)snprintf(field, sizeof(field), CRC_FIELD, crc32c(0, text.data, end));
    if (memcmp(text.data + end, field, CRC_FIELD_LEN) != 0)
        return ERR_CORRUPT;
    begin = (size_t)snprintf(field, sizeof(field), VERSION_FIELD, version);
    if (end < begin || memcmp(text.data, field, begin) != 0)
        return ERR_UNSUPPORTED;
    *body = bytes_of(text.data + begin, end - begin);
    return 0;
}
