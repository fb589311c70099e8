/* Defines the tail: a ring of the records that are not yet flushed, in revision order.
 * The store's queue owns their bytes. The tail has no lock; the owner's lock guards
 * it. */
#ifndef CHORAD_MVCC_TAIL_H
#define CHORAD_MVCC_TAIL_H

#include "chorad/base/mem.h"
#include <stdbool.h>
#include <stdint.h>

struct tail_entry {
    int64_t main;
    uint32_t sub;
    uint32_t len : 31; /* of the record */
    bool tombstone : 1;
    const uint8_t *data;
    uint64_t seq; /* the store operation that writes it */
};

static inline struct bytes tail_record(const struct tail_entry *entry)
{
    return bytes_of(entry->data, entry->len);
}

/* Zeroed memory is a valid empty tail. */
struct tail {
    struct tail_entry *ring;
    size_t cap; /* a power of two, or 0 */
    size_t first;
    size_t len;
};

void tail_close(struct tail *tail);

static inline const struct tail_entry *tail_at(const struct tail *tail,
                                               size_t i)
{
    return &tail->ring[(tail->first + i) & (tail->cap - 1)];
}

/* Appends an entry, which must be newer than all others. */
void tail_push(struct tail *tail, const struct tail_entry *entry);
/* Removes the entries up to store operation `seq`, and returns false if there were
 * none. If the ring shrinks, the empty tail `old` gets the previous ring, so that the
 * caller can close it without the lock. */
bool tail_trim(struct tail *tail, uint64_t seq, struct tail *old);

/* Returns the position of the first entry >= {main, sub}. Relies on the tail's main
 * revisions being consecutive. */
size_t tail_search(const struct tail *tail, int64_t main, uint32_t sub);
/* Returns the entry of a revision, or NULL if the tail does not have it. */
const struct tail_entry *tail_find(const struct tail *tail, int64_t main,
                                   uint32_t sub);
/* Returns the tail's first main revision; INT64_MAX if it is empty. */
int64_t tail_first_main(const struct tail *tail);

#endif
