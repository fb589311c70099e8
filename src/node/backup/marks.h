/* Keeps the time marks of the entries that may not be shipped yet. Pure.
 *
 * Losing a mark makes its entries appear later than they were applied, never earlier, so
 * a restore to a time never includes a write from after that time. */
#ifndef CHORAD_NODE_BACKUP_MARKS_H
#define CHORAD_NODE_BACKUP_MARKS_H

#include "chorad/backup.h"

/* 27 minutes of continuous writes. Beyond that, older marks are thinned out. */
#define MARKS_MAX 16384

/* Zeroed memory is an empty list. */
struct marks {
    struct backup_mark items[MARKS_MAX];
    size_t count;
    uint64_t opened_ms; /* when the last mark covered its first entry */
};

/* Records that all entries up to mark.index are applied. Times never decrease, even if
 * the clock does. */
void marks_add(struct marks *marks, struct backup_mark mark);

/* The position of the first mark at or after the index, or `count`. */
size_t marks_find(const struct marks *marks, uint64_t index);

/* Drops the marks up to the index, except the last mark. */
void marks_drop(struct marks *marks, uint64_t index);

/* The age of the first mark after `shipped`, or 0. */
uint64_t marks_lag_ms(const struct marks *marks, uint64_t shipped,
                      uint64_t now_ms);

#endif
