/* Finds the name that a mistyped word resembles most. Pure. */
#ifndef CHORAD_BASE_SPELLING_H
#define CHORAD_BASE_SPELLING_H

#include <stddef.h>
#include <stdint.h>

#define SPELLING_UNRELATED SIZE_MAX

/* Returns the edit distance between `typed` and the first `len` bytes of
 * `name`, or SPELLING_UNRELATED if they differ too much for a suggestion. Case
 * is ignored, and '_' equals '-'. */
size_t spelling_distance(const char *typed, const char *name, size_t len);

/* The costs of a typing error, and of typing only the start or another part of a name. */
enum { SPELLING_ONE_ERROR = 3, SPELLING_START, SPELLING_PART };

/* A search starts with only `typed` set. */
struct spelling {
    const char *typed;
    const char *name; /* the best so far, borrowed; NULL: none is similar */
    int len;
    size_t cost; /* 0: it is the typed word */
};

/* Keeps the first `len` bytes of `name` if they are better than all earlier names. */
void spelling_consider(struct spelling *search, const char *name, size_t len);

#endif
