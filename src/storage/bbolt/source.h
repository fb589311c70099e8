/* Gives access to an open bbolt file: its meta page, its pages, and which of them
 * have been visited. */
#ifndef CHORAD_BBOLT_SOURCE_H
#define CHORAD_BBOLT_SOURCE_H

#include "format.h"

struct image {
    const struct bbolt_source *source;
    struct bbolt_info info;
    uint8_t *seen; /* a bit per page */
    struct errmsg *msg;
};

/* A page and its overflow pages. */
struct page {
    struct page_head head;
    const uint8_t *data; /* includes the header */
    size_t len;
    uint8_t *owned; /* NULL if `data` points into the map */
};

/* Checks the page id and header, reads the page, and marks it as seen. Call page_close
 * even after an error. */
int page_open(struct image *image, uint64_t id, struct page *page);
void page_close(struct page *page);

/* Sets the message to "page <id>: <what>", and returns ERR_CORRUPT. */
int page_damaged(const struct image *image, uint64_t id, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* Marks the free list's own pages and the pages that it lists as seen. */
int free_list_read(struct image *image);

#endif
