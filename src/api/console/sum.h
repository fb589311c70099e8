/* Summarizes a burst of changes as their number and the most recent keys.
 * Performs no I/O. */
#ifndef CHORAD_CONSOLE_SUM_H
#define CHORAD_CONSOLE_SUM_H

#include "chorad/json.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A summary lists at most SUM_KEYS of the newest keys, with SUM_BYTES in total. It
 * omits keys longer than SUM_KEY_MAX, the most that the page shows in a list. */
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

/* Zeroed memory is an empty summary. */
struct sum {
    int64_t from; /* first revision; 0: empty */
    int64_t to;
    int64_t puts;
    int64_t deletes;
    size_t n;
    size_t bytes; /* of the keys */
    struct sum_key keys[SUM_KEYS];
};

void sum_add(struct sum *sum, struct bytes key, int64_t rev, bool deleted);
/* Adds "from", "to", "puts", "deletes" and "keys" to `line`, and clears the summary. */
void sum_json_out(struct sum *sum, struct json_object *line);
void sum_clear(struct sum *sum);

#endif
