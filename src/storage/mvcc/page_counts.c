/* Keeps the counts of recent pages in a ring. */
#include "page_counts.h"

#include <stdlib.h>
#include <string.h>

struct page_count {
    struct paged_list list;
    int64_t remaining;
    size_t last_len;
    uint8_t keys[]; /* the last key, a zero byte, and the list's end */
};

void page_counts_init(struct page_counts *counts)
{
    pthread_mutex_init(&counts->lock, NULL);
}

void page_counts_close(struct page_counts *counts)
{
    for (size_t i = 0; i < PAGE_COUNTS_MAX; i++)
        free(counts->ring[i]);
    pthread_mutex_destroy(&counts->lock);
}

void page_counts_add(struct page_counts *counts, const struct paged_list *list,
                     struct bytes last, int64_t remaining)
{
    struct page_count *page;
    size_t slot;

    if (last.len == 0 || last.len + list->end.len > PAGE_KEY_BYTES_MAX)
        return;
    page = mem_zalloc(sizeof(*page) + last.len + 1 + list->end.len);
    page->list = *list;
    page->list.end.data = page->keys + last.len + 1;
    page->remaining = remaining;
    page->last_len = last.len;
    memcpy(page->keys, last.data, last.len);
    if (list->end.len > 0)
        memcpy(page->keys + last.len + 1, list->end.data, list->end.len);

    pthread_mutex_lock(&counts->lock);
    slot = counts->added++ % PAGE_COUNTS_MAX;
    free(counts->ring[slot]);
    counts->ring[slot] = page;
    pthread_mutex_unlock(&counts->lock);
}

static bool continues_page(const struct page_count *page,
                           const struct paged_list *list, struct bytes start)
{
    return page->list.rev == list->rev && page->list.swaps == list->swaps &&
           (start.len == page->last_len || start.len == page->last_len + 1) &&
           memcmp(start.data, page->keys, start.len) == 0 &&
           bytes_cmp(page->list.end, list->end) == 0;
}

bool page_counts_find(struct page_counts *counts, const struct paged_list *list,
                      struct bytes start, int64_t *count)
{
    bool found = false;

    pthread_mutex_lock(&counts->lock);
    for (size_t age = 1;
         age <= counts->added && age <= PAGE_COUNTS_MAX && !found; age++) {
        const struct page_count *page =
            counts->ring[(counts->added - age) % PAGE_COUNTS_MAX];

        found = continues_page(page, list, start);
        if (found)
            *count = page->remaining + (start.len == page->last_len);
    }
    pthread_mutex_unlock(&counts->lock);
    return found;
}
