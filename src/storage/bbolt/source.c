/* Reads and validates the pages of an untrusted bbolt file. */
#include "source.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

/* The range of page sizes on the platforms that etcd supports. */
#define PAGE_MIN 4096u
#define PAGE_MAX 65536u

int page_damaged(const struct image *image, uint64_t id, const char *fmt, ...)
{
    char what[200];
    va_list args;

    va_start(args, fmt);
    (void)vsnprintf(what, sizeof(what), fmt, args);
    va_end(args);
    return err_set(image->msg, ERR_CORRUPT, "page %llu: %s",
                   (unsigned long long)id, what);
}

static int read_image_bytes(const struct bbolt_source *source, uint64_t offset,
                            void *data, size_t len)
{
    if (source->map == NULL)
        return source->read_at(source->arg, offset, data, len);
    memcpy(data, source->map + offset, len);
    return 0;
}

/* ---- meta pages -------------------------------------------------------- */

static bool is_page_size(uint32_t bytes)
{
    return bytes >= PAGE_MIN && bytes <= PAGE_MAX && (bytes & (bytes - 1)) == 0;
}

/* Reads the meta page at `offset`. Sets *valid if it is intact and specifies a
 * page size of `page_bytes`; 0 accepts any supported size. */
static int read_one_meta(const struct bbolt_source *source, uint64_t offset,
                         uint32_t page_bytes, struct bbolt_info *info,
                         bool *valid)
{
    uint8_t data[PAGE_HEAD + META_BYTES];
    int err;

    *valid = false;
    if (offset > source->size || source->size - offset < sizeof(data))
        return 0;
    err = read_image_bytes(source, offset, data, sizeof(data));
    if (err < 0)
        return err;
    /* The second meta page is at an offset of one page, so the page size that
     * it specifies must equal that offset. */
    *valid = format_get_meta(data + PAGE_HEAD, info) &&
             is_page_size(info->page_bytes) &&
             (page_bytes == 0 || info->page_bytes == page_bytes);
    return 0;
}

/* Reads both meta pages. The offset of the second one is the page size. */
static int read_metas(const struct bbolt_source *source,
                      struct bbolt_info metas[2], bool valid[2])
{
    int err = read_one_meta(source, 0, 0, &metas[0], &valid[0]);
    uint32_t from = PAGE_MIN;
    uint32_t to = PAGE_MAX;

    if (err < 0)
        return err;
    valid[1] = false;
    /* If the first meta page is invalid, the page size is unknown, so try each
     * supported size. */
    if (valid[0])
        from = to = metas[0].page_bytes;
    for (uint32_t bytes = from; bytes <= to && !valid[1]; bytes *= 2) {
        err = read_one_meta(source, bytes, bytes, &metas[1], &valid[1]);
        if (err < 0)
            return err;
    }
    return 0;
}

static int check_info(const struct bbolt_source *source,
                      const struct bbolt_info *info, struct errmsg *msg)
{
    /* A longer file is valid, because bbolt grows its file in advance. */
    if (info->pages > source->size / info->page_bytes)
        return err_set(msg, ERR_CORRUPT,
                       "the file is truncated: it has %llu bytes, but "
                       "needs %llu pages of %u bytes; copy or save it "
                       "again",
                       (unsigned long long)source->size,
                       (unsigned long long)info->pages, info->page_bytes);
    if (info->root < FIRST_DATA_PAGE || info->root >= info->pages)
        return err_set(msg, ERR_CORRUPT,
                       "meta: root page %llu is out of range (%llu "
                       "pages)",
                       (unsigned long long)info->root,
                       (unsigned long long)info->pages);
    if (info->free_list != NO_FREE_LIST &&
        (info->free_list < FIRST_DATA_PAGE || info->free_list >= info->pages))
        return err_set(msg, ERR_CORRUPT,
                       "meta: freelist page %llu is out of range (%llu "
                       "pages)",
                       (unsigned long long)info->free_list,
                       (unsigned long long)info->pages);
    return 0;
}

int bbolt_info_read(const struct bbolt_source *source, struct bbolt_info *info,
                    struct errmsg *msg)
{
    struct bbolt_info metas[2] = {{0}};
    bool valid[2];
    int err = read_metas(source, metas, valid);

    if (err < 0)
        return err_wrap(msg, err, "read the meta pages");
    if (!valid[0] && !valid[1])
        return err_set(msg, ERR_CORRUPT,
                       "not a bbolt database, or a damaged one: neither "
                       "page 0 nor page 1 is a valid meta page");
    /* Use the newest valid one. bbolt writes the two alternately, so a crash
     * leaves the older one intact. */
    *info = metas[valid[1] && (!valid[0] || metas[1].txid > metas[0].txid)];
    return check_info(source, info, msg);
}

/* ---- pages ------------------------------------------------------------- */

static bool mark_seen(struct image *image, uint64_t id)
{
    uint8_t *byte = &image->seen[id / 8];
    uint8_t bit = (uint8_t)(1u << (id % 8));
    bool fresh = (*byte & bit) == 0;

    *byte |= bit;
    return fresh;
}

static int read_head(struct image *image, uint64_t id, struct page_head *head)
{
    uint8_t data[PAGE_HEAD];
    int err;

    if (id < FIRST_DATA_PAGE || id >= image->info.pages)
        return page_damaged(image, id, "out of range: the file has %llu pages",
                            (unsigned long long)image->info.pages);
    err = read_image_bytes(image->source, id * image->info.page_bytes, data,
                           sizeof(data));
    if (err < 0)
        return err_wrap(image->msg, err, "page %llu", (unsigned long long)id);
    *head = format_get_head(data);
    /* The page is damaged, misplaced, or was never written. */
    if (head->id != id)
        return page_damaged(image, id, "its header has page number %llu",
                            (unsigned long long)head->id);
    if (head->overflow >= image->info.pages - id)
        return page_damaged(image, id,
                            "it has %u overflow pages, but only %llu pages "
                            "follow",
                            head->overflow,
                            (unsigned long long)(image->info.pages - id - 1));
    return 0;
}

static int load_page(struct image *image, struct page *page)
{
    uint64_t offset = page->head.id * image->info.page_bytes;
    int err;

    if (image->source->map != NULL) {
        page->data = image->source->map + offset;
        return 0;
    }
    /* The length comes from the file, which may be damaged, so a failed
     * allocation must not abort the process. */
    page->owned = mem_try_alloc(page->len);
    page->data = page->owned;
    if (page->owned == NULL)
        return err_set(image->msg, ERR_NOMEM,
                       "page %llu: cannot allocate %zu bytes",
                       (unsigned long long)page->head.id, page->len);
    err = read_image_bytes(image->source, offset, page->owned, page->len);
    return err < 0 ? err_wrap(image->msg, err, "page %llu",
                              (unsigned long long)page->head.id)
                   : 0;
}

int page_open(struct image *image, uint64_t id, struct page *page)
{
    int err;

    *page = (struct page){0};
    err = read_head(image, id, &page->head);
    if (err < 0)
        return err;
    /* A page that is referenced twice could be overwritten while in use, if
     * etcd opens the image as its database. */
    for (uint64_t i = id; i <= id + page->head.overflow; i++)
        if (!mark_seen(image, i))
            return page_damaged(image, i,
                                "referenced twice, or both in use and free");
    page->len = (1 + (size_t)page->head.overflow) * image->info.page_bytes;
    return load_page(image, page);
}

void page_close(struct page *page)
{
    free(page->owned);
}

/* ---- free pages -------------------------------------------------------- */

static int read_ids(struct image *image, const struct page *page)
{
    uint64_t id = page->head.id;
    const uint8_t *ids = page->data + PAGE_HEAD;
    uint64_t room = (page->len - PAGE_HEAD) / 8;
    uint64_t count = page->head.count;
    uint64_t last = 0;

    if (page->head.flags != PAGE_FREE_LIST)
        return page_damaged(image, id, "not a freelist page: flags %#x",
                            page->head.flags);
    /* If the header's count is 0xffff, the real count is stored before the page
     * IDs. */
    if (count == UINT16_MAX) {
        count = le_get_u64(ids);
        ids += 8;
        room--;
    }
    if (count > room)
        return page_damaged(image, id,
                            "a freelist of %llu entries does not fit on the "
                            "page",
                            (unsigned long long)count);
    for (uint64_t i = 0; i < count; i++) {
        uint64_t free_id = le_get_u64(ids + i * 8);

        if (free_id < FIRST_DATA_PAGE || free_id >= image->info.pages ||
            free_id <= last)
            return page_damaged(
                image, id, "freelist entry %llu has invalid page number %llu",
                (unsigned long long)i, (unsigned long long)free_id);
        if (!mark_seen(image, free_id))
            return page_damaged(image, free_id, "both in use and free");
        last = free_id;
    }
    return 0;
}

int free_list_read(struct image *image)
{
    struct page page;
    int err;

    if (image->info.free_list == NO_FREE_LIST)
        return 0;
    err = page_open(image, image->info.free_list, &page);
    if (err == 0)
        err = read_ids(image, &page);
    page_close(&page);
    return err;
}
