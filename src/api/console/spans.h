/* Holds the key ranges that a user may read, sorted and merged, and
 * intersects them with another range. Performs no I/O. */
#ifndef CHORAD_CONSOLE_SPANS_H
#define CHORAD_CONSOLE_SPANS_H

#include "chorad/base/mem.h"

#include <stdbool.h>
#include <stddef.h>

/* [begin, end); an empty end is behind all keys. Borrowed. */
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
/* After the last of them: in order, and none touches another. */
void spans_settle(struct spans *spans);
void spans_close(struct spans *spans);

/* The first piece of `of` that lies in the set; false: there is none. */
bool spans_cut(const struct spans *spans, struct span of, struct span *piece);

bool spans_have(const struct spans *spans, struct bytes key);

/* All keys that begin with the prefix; the end, which may be as long as the
 * prefix, lives in the arena. */
struct span span_of_prefix(struct arena *arena, struct bytes prefix);
/* Just that key. */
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
/* All of `inside` lies in it. */
bool span_covers(struct span span, struct span inside);

static inline bool begins_with_bytes(struct bytes b, struct bytes prefix)
{
    return b.len >= prefix.len &&
           bytes_cmp(bytes_of(b.data, prefix.len), prefix) == 0;
}

#endif
