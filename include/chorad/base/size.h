/* Formats sizes in human-readable units. */
#ifndef CHORAD_BASE_SIZE_H
#define CHORAD_BASE_SIZE_H

#include <stdint.h>

/* Returns "1.5 MB" or "934 kB": decimal units, with one decimal place below 10,
 * as etcd logs them. The caller frees the result. */
char *size_text(uint64_t bytes);

#endif
