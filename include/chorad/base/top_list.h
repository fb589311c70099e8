/* Finds the names that caused the most load in the last minute, in fixed memory.
 * It has no clock and no lock, and adding allocates nothing.
 *
 * Time is divided into *periods*, each with its own table. A name's hash selects
 * one *set* of the table, and each set is a Space-Saving summary (Metwally, Agrawal
 * and El Abbadi, 2005): a new name replaces the entry with the lowest *weight* and
 * inherits that weight. A name with more than 1/TOP_WAYS of its set's weight is
 * therefore always present. One request, one KiB and about one millisecond weigh
 * the same, so a name can earn its place by any of the three.
 *
 * Only the weight is inherited. An entry's amounts count from its insertion, so
 * they are never too high. */
#ifndef CHORAD_BASE_TOP_LIST_H
#define CHORAD_BASE_TOP_LIST_H

#include "chorad/base/mem.h"
#include "chorad/base/units.h"

#include <stddef.h>
#include <stdint.h>

#define TOP_NAME_MAX 64
#define TOP_WAYS 8
#define TOP_SETS 16
#define TOP_PERIODS 6
#define TOP_PERIOD_NS (10 * NS_PER_S)

enum top_measure { TOP_REQUESTS, TOP_BYTES, TOP_TIME_NS, TOP_MEASURES };

struct top_amounts {
    uint64_t of[TOP_MEASURES];
};

/* Names are equal if their hashes are. Zeroed memory is no name. */
struct top_name {
    uint64_t hash;
    uint8_t data[TOP_NAME_MAX];
    uint8_t len;
    uint8_t kind; /* caller-defined; part of the name's identity */
};

struct top_entry {
    struct top_name name;
    struct top_amounts amounts;
};

struct top_list;

/* Keeps at most TOP_NAME_MAX bytes, and does not split a UTF-8 character. With a
 * random seed, clients cannot choose the set. Lists that are merged need one seed. */
void top_name_set(struct top_name *name, uint64_t seed, uint8_t kind,
                  struct bytes text);

/* Release it with free. */
struct top_list *top_list_new(void);
/* `now_ns` is monotonic. */
void top_list_add(struct top_list *list, uint64_t now_ns,
                  const struct top_name *name,
                  const struct top_amounts *amounts);

/* The entries of any number of lists. Zeroed memory is an empty report. */
struct top_report {
    struct top_entry *entries;
    size_t n;
    struct top_amounts total; /* exact; includes names that were replaced */
};

/* The start of the oldest period that is reported at `now_ns`. */
uint64_t top_window_start_ns(uint64_t now_ns);
/* Copies the list's entries of the window that ends at `now_ns`. */
void top_report_add(struct top_report *report, const struct top_list *list,
                    uint64_t now_ns);
/* Merges the entries of each name, and sorts them with the largest first. */
void top_report_sort(struct top_report *report, enum top_measure by);
void top_report_close(struct top_report *report);

#endif
