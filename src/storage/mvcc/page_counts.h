/* Remembers how many keys follow the latest page of each list at a past revision.
 *
 * Each page's response counts all remaining keys. At a past revision that needs a scan, so
 * a whole list would take quadratic time. The keys of a committed revision never change,
 * so a page's count is an earlier page's remainder, less the keys between the two. There
 * are such keys if the client has read the pages in between from other members.
 * Any thread. */
#ifndef CHORAD_MVCC_PAGE_COUNTS_H
#define CHORAD_MVCC_PAGE_COUNTS_H

#include "chorad/base/mem.h"

#include <pthread.h>
#include <stdbool.h>

/* A list counts again if this many other lists are read between two of its pages. */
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
    struct page_count *pages[PAGE_COUNTS_MAX]; /* oldest first */
    size_t n;
};

/* `counts` must be zeroed. */
void page_counts_init(struct page_counts *counts);
void page_counts_close(struct page_counts *counts);

/* Records that the list's page from `start` to `last` is followed by `remaining` keys.
 * It replaces the page that page_counts_find returns for `start`, so that a long list does
 * not displace the others. Copies the keys. */
void page_counts_add(struct page_counts *counts, const struct paged_list *list,
                     struct bytes start, struct bytes last, int64_t remaining);
/* Finds the list's nearest page that ends at or before `start`. Appends that page's last
 * key to `from`, and returns the number of the list's keys from that key on. Returns 0 if
 * there is no such page. */
int64_t page_counts_find(struct page_counts *counts,
                         const struct paged_list *list, struct bytes start,
                         struct buf *from);

#endif
