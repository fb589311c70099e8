/* Parses decimal numbers in untrusted text. */
#ifndef CHORAD_BASE_DECIMAL_H
#define CHORAD_BASE_DECIMAL_H

#include "chorad/base/mem.h"

/* Returns false unless `text` is only digits, and their value is at most INT64_MAX. */
static inline bool decimal_parse(struct bytes text, uint64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < text.len; i++) {
        unsigned digit = text.data[i] - (unsigned)'0';

        if (digit > 9 || *out > ((uint64_t)INT64_MAX - digit) / 10)
            return false;
        *out = *out * 10 + digit;
    }
    return text.len > 0;
}

#endif
