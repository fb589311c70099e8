/* Matches keys and values against plain text, a glob or a regular
 * expression, with a step limit for each match. Performs no I/O. */
#ifndef CHORAD_CONSOLE_PATTERN_H
#define CHORAD_CONSOLE_PATTERN_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"

#include <stdbool.h>
#include <stddef.h>

struct pattern;

enum pattern_kind {
    PATTERN_TEXT,
    PATTERN_GLOB, /* *, ?, [a-z]; must match the whole input */
    PATTERN_REGEX /* PCRE2's */
};

/* Compiles the pattern. ERR_INVALID with PCRE2's message. */
int pattern_open(struct bytes text, enum pattern_kind kind, bool any_case,
                 struct pattern **out, struct errmsg *msg);
/* Accepts NULL. */
void pattern_close(struct pattern *pattern);
/* Returns true if the pattern is compared byte by byte, without PCRE2. */
bool pattern_is_literal(const struct pattern *pattern);

enum pattern_found {
    PATTERN_ABSENT,
    PATTERN_THERE,
    PATTERN_TOO_HARD /* a match limit was exceeded */
};
struct pattern_place {
    size_t at;
    size_t len;
};
/* Searches `in`, and sets *place on a match. In a text pattern, bytes that are not
 * UTF-8 match only themselves. */
enum pattern_found pattern_find(struct pattern *pattern, struct bytes in,
                                struct pattern_place *place);

#endif
