/* Declares the parsers for single values, which follow Go's strconv and flag
 * packages, and the string list functions. */
#ifndef CHORAD_CONFIG_INTERNAL_H
#define CHORAD_CONFIG_INTERNAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "chorad/config.h"

/* The form of etcd's durations, for messages. */
#define VALUE_DURATION_EXAMPLES                                                \
    "500ms, 30s, 10m or 168h; hours are the largest unit"

/* As strconv.ParseUint(text, 0, bits) and ParseInt: base prefixes 0x, 0o, 0b
 * and 0, underscores between digits. ERR_INVALID if it is not a number,
 * ERR_TOOBIG if it is out of range. */
int value_uint(const char *text, unsigned bits, uint64_t *out);
int value_int(const char *text, int64_t *out);

/* The unit that a size setting counts in. */
enum value_unit { VALUE_BYTES = 1, VALUE_MIB = 1 << 20 };

/* Parses any size setting. A plain number, as for value_uint, counts `unit`. A
 * number with a unit, as for size_parse, is rounded up to a whole `unit`.
 * ERR_INVALID leaves *out unchanged; the message's first line is that of Go's
 * flag package. */
int value_size(const char *text, enum value_unit unit, uint64_t *out,
               struct errmsg *msg);

/* As strconv.ParseBool. */
int value_bool(const char *text, bool *out);

/* Replaces the string. */
void value_str(char **field, const char *text);

/* Splits at each comma, and keeps empty items. */
void strs_split(struct config_strs *strs, const char *text);
/* Appends a copy of `len` bytes. */
void strs_add(struct config_strs *strs, const char *text, size_t len);
/* Sorts bytewise and removes duplicates. */
void strs_unique(struct config_strs *strs);
bool strs_equal(const struct config_strs *a, const struct config_strs *b);
bool strs_has(const struct config_strs *strs, const char *text);
void strs_close(struct config_strs *strs);

#endif
