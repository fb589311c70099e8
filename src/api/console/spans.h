/* Holds the key ranges that a user may read, sorted and merged, and
 * intersects them with another range. Performs no I/O. */
#ifndef CHORAD_CONSOLE_SPANS_H
#define CHORAD_CONSOLE_SPANS_H

#include "chorad/base/mem.h"

#include <stdbool.h>
#include <stddef.h>

/* [begin, end); an empty `end` means no upper bound. Borrowed. */
struct span {
    struct bytes begin;
    struct bytes end;
};

/* Zeroed memory is an empty set. */
struct spans {
    struct span *items;
    size_t n;
    size_t cap;
    struct arena arena; /* the bytes */
};

/* Copies the bytes. */
void spans_add(struct spans *spans, struct bytes begin, struct bytes end);
/* Sorts the ranges and merges those that overlap or touch. Call it after the last
 * spans_add. */
void spans_settle(struct spans *spans);
void spans_close(struct spans *spans);

/* Sets *piece to the first part of `of` that is in the set. False: there is none. */
bool spans_cut(const struct spans *spans, struct span of, struct span *piece);

bool spans_have(const struct spans *spans, struct bytes key);

/* Returns the range of all keys with the prefix. Its end, at most as long as the
 * prefix, is allocated in the arena. */
struct span span_of_prefix(struct arena *arena, struct bytes prefix);
/* Returns the range that contains only `key`. */
struct span span_of_key(struct arena *arena, struct bytes key);

static inline bool span_is_empty(struct span s)
{
    return s.end.len > 0 && bytes_cmp(s.begin, s.end) >= 0;
}

static inline bool span_has(struct span span, struct bytes key)
{
    return bytes_cmp(span.begin, key) <= 0 &&
           (span.end.len == 0 || bytes_cmp(key, span.end) < 0);
}
/* Returns whether `span` contains all of `inside`. */
bool span_covers(struct span span, struct span inside);

#endif
