/* Formats doubles as Go's strconv does, with the fewest digits that parse back
 * to the same number. */
#ifndef CHORAD_BASE_FLOAT_TEXT_H
#define CHORAD_BASE_FLOAT_TEXT_H

#include <stddef.h>

/* Buffer size for either format; without an exponent, -1.7e308 takes 310
 * characters and -5e-324 takes 327. */
#define FLOAT_TEXT_SIZE 344

/* Format 'g': "0.001", "1.048576e+06", "NaN", "+Inf". Returns the length. */
size_t float_text_g(char out[FLOAT_TEXT_SIZE], double v);

/* Format 'f', without an exponent: "1048576". */
size_t float_text_f(char out[FLOAT_TEXT_SIZE], double v);

#endif
