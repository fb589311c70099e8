/* Implements UTF-8 as RFC 3629 defines it: no overlong forms, no surrogates,
 * nothing above U+10FFFF. Pure. */
#ifndef CHORAD_BASE_UTF8_H
#define CHORAD_BASE_UTF8_H

#include "chorad/base/mem.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Returns the length of the character at `p`: 1 to 4, or 0 if it is invalid.
 * `left` is the number of available bytes, at least 1. */
size_t utf8_length(const uint8_t *p, size_t left);

/* True if all of `s` is valid UTF-8, or `s` is empty. */
bool utf8_is_valid(struct bytes s);

#endif
