/* Defines the parts of the bbolt format that the reader and the writer share.
 * chorad/bbolt.h draws the layout. */
#ifndef CHORAD_BBOLT_FORMAT_H
#define CHORAD_BBOLT_FORMAT_H

#include "chorad/base/be.h"
#include "chorad/bbolt.h"

#define PAGE_HEAD 16u
#define ELEMENT 16u
#define META_BYTES 64u /* after the page header */
#define BUCKET_BYTES 16u
#define NO_FREE_LIST UINT64_MAX
#define LEAF_IS_BUCKET 1u
#define FIRST_DATA_PAGE 2u

enum page_kind {
    PAGE_BRANCH = 1,
    PAGE_LEAF = 2,
    PAGE_META = 4,
    PAGE_FREE_LIST = 16,
};

struct page_head {
    uint64_t id;
    uint16_t flags;
    uint16_t count;
    uint32_t overflow;
};

void format_put_head(uint8_t *out, const struct page_head *head);
struct page_head format_get_head(const uint8_t *in);

/* Writes META_BYTES bytes, including the checksum. */
void format_put_meta(uint8_t *out, const struct bbolt_info *info);
/* Decodes a meta. Returns false if its magic, version or checksum is wrong. */
bool format_get_meta(const uint8_t *in, struct bbolt_info *info);

#endif
