/* Formats and parses durations as Go's time package does: "1h2m3.5s". */
#ifndef CHORAD_BASE_DURATION_H
#define CHORAD_BASE_DURATION_H

#include <stddef.h>
#include <stdint.h>

/* Buffer size for the longest text, "-2562047h47m16.854775808s", and its
 * NUL. */
#define DURATION_TEXT_SIZE 32

/* As Go's time.Duration.String: "0s", "1.5µs", "100ms", "1m0s".
 * NUL-terminated; returns the length. */
size_t duration_format(char out[DURATION_TEXT_SIZE], int64_t ns);

/* Parses as Go's time.ParseDuration does: an optional sign, then numbers with a
 * unit of ns, us, µs, ms, s, m or h, or "0" alone. ERR_INVALID for any other
 * text and on overflow; *ns is then unchanged. */
int duration_parse(const char *text, int64_t *ns);

/* As duration_parse, for chorad's own settings. Without a sign, it also accepts days,
 * weeks, blanks and words: "7d", "1w 12h", "90 minutes". */
int duration_parse_days(const char *text, int64_t *ns);
#define DURATION_EXAMPLES "30s, 10m, 12h or 7d"

/* Adds one number with any of those units to *ns. Returns the text after it and after
 * any blanks, or NULL if it is invalid or overflows. */
const char *duration_add_term(const char *at, int64_t *ns);

#endif
