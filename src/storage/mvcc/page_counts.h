/* Remembers how many keys follow the recent pages of lists at past revisions.
 *
 * Each page's response counts all remaining keys. At a past revision that needs a scan, so
 * a whole list would take quadratic time. The keys of a committed revision never change,
 * so one page's remainder is exactly the next page's count. Any thread. */
#ifndef CHORAD_MVCC_PAGE_COUNTS_H
#define CHORAD_MVCC_PAGE_COUNTS_H

#include "chorad/base/mem.h"

#include <pthread.h>
#include <stdbool.h>

/* A list counts again if this many other pages are read between two of its own. */
#define PAGE_COUNTS_MAX 1024
/* A page is not remembered if its last key and its range end exceed this together. */
#define PAGE_KEY_BYTES_MAX 4096

/* What all pages of a list have in common. */
struct paged_list {
    int64_t rev;
    uint64_t swaps;   /* as in struct mvcc; a swap may replace wrong data */
    struct bytes end; /* empty: there is no upper bound */
};

struct page_counts {
    pthread_mutex_t lock;
    struct page_count *ring[PAGE_COUNTS_MAX];
    size_t added;
};

/* `counts` must be zeroed. */
void page_counts_init(struct page_counts *counts);
void page_counts_close(struct page_counts *counts);

/* Records that the list has `remaining` keys after its key `last`. Copies the keys. */
void page_counts_add(struct page_counts *counts, const struct paged_list *list,
                     struct bytes last, int64_t remaining);
/* Sets *count to the number of the list's keys from `start` on. Returns false unless
 * `start` is the last key of a recent page, or that key followed by a zero byte. */
bool page_counts_find(struct page_counts *counts, const struct paged_list *list,
                      struct bytes start, int64_t *count);

#endif
