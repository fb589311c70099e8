/* Implements UTF-8 as RFC 3629 defines it: no overlong forms, no surrogates,
 * nothing above U+10FFFF. Pure. */
#ifndef CHORAD_BASE_UTF8_H
#define CHORAD_BASE_UTF8_H

#include "chorad/base/mem.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* How many of the `left` bytes (at least 1) at `p` are its first character: 1
 * to 4, or 0 where none begins there. */
size_t utf8_length(const uint8_t *p, size_t left);

/* Whether all of it is UTF-8; no bytes are. */
bool utf8_is_valid(struct bytes s);

#endif
