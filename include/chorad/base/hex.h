/* Decodes hexadecimal digits. */
#ifndef CHORAD_BASE_HEX_H
#define CHORAD_BASE_HEX_H

/* Returns the value of a digit in either case, or -1 for any other character. */
static inline int hex_digit_value(int c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

#endif
