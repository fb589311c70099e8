/* Frames a small text file with a format version and a checksum:
 *
 *   version=1 BODYcrc=<CRC-32C of all bytes before "crc=", 8 hex digits>\n */
#ifndef CHORAD_BASE_CHECKED_TEXT_H
#define CHORAD_BASE_CHECKED_TEXT_H

#include "chorad/base/mem.h"

/* Appends the framed `body` to `out`. */
void checked_text_format(unsigned version, struct bytes body, struct buf *out);

/* *body points into `text`. ERR_CORRUPT: the checksum does not match. ERR_UNSUPPORTED:
 * the file is intact, but has another version. */
int checked_text_parse(unsigned version, struct bytes text, struct bytes *body);

#endif
