/* Summarizes a burst of changes as their number and the most recent keys.
 * Performs no I/O. */
#ifndef CHORAD_CONSOLE_SUM_H
#define CHORAD_CONSOLE_SUM_H

#include "chorad/json.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The newest keys are named, so many and of so many bytes in all at most. One
 * that is longer by itself than a page shows in a list never is. */
#define SUM_KEYS 100
#define SUM_BYTES 16384
#define SUM_KEY_MAX 4096

struct sum_key {
    char *data; /* malloc'ed */
    uint32_t len;
    uint32_t hash;
    int64_t mod;
    bool deleted;
};

/* Zeroed memory is an empty one. */
struct sum {
    int64_t from; /* 0: nothing */
    int64_t to;
    int64_t puts;
    int64_t deletes;
    size_t n;
    size_t bytes; /* of the keys */
    struct sum_key keys[SUM_KEYS];
};

void sum_add(struct sum *sum, struct bytes key, int64_t rev, bool deleted);
/* "from", "to", "puts", "deletes", "keys"; the sum is empty then. */
void sum_json_out(struct sum *sum, struct json_object *line);
void sum_clear(struct sum *sum);

#endif
