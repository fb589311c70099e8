/* Formats and parses sizes in human-readable units. */
#ifndef CHORAD_BASE_SIZE_H
#define CHORAD_BASE_SIZE_H

#include <stdint.h>

/* Returns "1.5 MB" or "934 kB": decimal units, with one decimal place below 10,
 * as etcd logs them. The caller frees the result. */
char *size_text(uint64_t bytes);

/* Parses a number with a unit: B, kB, MB, GB or TB for powers of 1000, and KiB to TiB or
 * Ki to Ti for powers of 1024. Case is ignored, and the number can have a fraction.
 * ERR_INVALID, or ERR_TOOBIG from 8 EiB on; *bytes is then unchanged. */
int size_parse(const char *text, uint64_t *bytes);

/* For a text that size_parse refuses, returns full sentences that say what to write instead.
 * `plain_unit` is what a number without a unit counts, such as "bytes". The caller frees the
 * result. */
char *size_advice(const char *text, const char *plain_unit);

#endif
