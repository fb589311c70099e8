/* Keeps the counts of the lists' latest pages in an array. */
#include "page_counts.h"

#include <stdlib.h>
#include <string.h>

struct page_count {
    struct paged_list list;
    int64_t remaining;
    size_t last_len;
    uint8_t keys[]; /* the last key, and the list's end */
};

void page_counts_init(struct page_counts *counts)
{
    pthread_mutex_init(&counts->lock, NULL);
}

void page_counts_close(struct page_counts *counts)
{
    for (size_t i = 0; i < counts->n; i++)
        free(counts->pages[i]);
    pthread_mutex_destroy(&counts->lock);
}

static struct bytes page_last_key(const struct page_count *page)
{
    return bytes_of(page->keys, page->last_len);
}

static bool precedes_page(const struct page_count *page,
                          const struct paged_list *list, struct bytes start)
{
    return page->list.rev == list->rev && page->list.swaps == list->swaps &&
           bytes_cmp(page->list.end, list->end) == 0 &&
           bytes_cmp(page_last_key(page), start) <= 0;
}

/* Returns counts->n if no page precedes `start`. Needs the lock. */
static size_t nearest_page(const struct page_counts *counts,
                           const struct paged_list *list, struct bytes start)
{
    size_t nearest = counts->n;

    for (size_t i = 0; i < counts->n; i++)
        if (precedes_page(counts->pages[i], list, start) &&
            (nearest == counts->n ||
             bytes_cmp(page_last_key(counts->pages[i]),
                       page_last_key(counts->pages[nearest])) > 0))
            nearest = i;
    return nearest;
}

static void forget_page(struct page_counts *counts, size_t at)
{
    free(counts->pages[at]);
    counts->n--;
    memmove(&counts->pages[at], &counts->pages[at + 1],
            (counts->n - at) * sizeof(struct page_count *));
}

void page_counts_add(struct page_counts *counts, const struct paged_list *list,
                     struct bytes start, struct bytes last, int64_t remaining)
{
    struct page_count *page;
    size_t previous;

    if (last.len == 0 || last.len + list->end.len > PAGE_KEY_BYTES_MAX)
        return;
    page = mem_zalloc(sizeof(*page) + last.len + list->end.len);
    page->list = *list;
    page->list.end.data = page->keys + last.len;
    page->remaining = remaining;
    page->last_len = last.len;
    memcpy(page->keys, last.data, last.len);
    if (list->end.len > 0)
        memcpy(page->keys + last.len, list->end.data, list->end.len);

    pthread_mutex_lock(&counts->lock);
    previous = nearest_page(counts, list, start);
    if (previous < counts->n)
        forget_page(counts, previous);
    else if (counts->n == PAGE_COUNTS_MAX)
        forget_page(counts, 0);
    counts->pages[counts->n++] = page;
    pthread_mutex_unlock(&counts->lock);
}

int64_t page_counts_find(struct page_counts *counts,
                         const struct paged_list *list, struct bytes start,
                         struct buf *from)
{
    int64_t count = 0;
    size_t nearest;

    pthread_mutex_lock(&counts->lock);
    nearest = nearest_page(counts, list, start);
    if (nearest < counts->n) {
        const struct page_count *page = counts->pages[nearest];

        buf_append(from, page->keys, page->last_len);
        count = 1 + page->remaining;
    }
    pthread_mutex_unlock(&counts->lock);
    return count;
}
