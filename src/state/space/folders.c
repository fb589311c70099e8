/* Adds up the usage of each folder under a prefix, and keeps the largest folders. */
#include "chorad/space.h"

#include "chorad/base/check.h"

#include <stdlib.h>
#include <string.h>

static struct bytes row_name(const struct space_folders *folders,
                             struct bytes key)
{
    const struct bytes separator = folders->separator;
    size_t from = folders->prefix.len > 0 ? folders->prefix.len : 1;
    const uint8_t *at = NULL;

    if (key.len > SPACE_NAME_MAX)
        key.len = SPACE_NAME_MAX;
    if (separator.len > 0 && from < key.len)
        at = memmem(key.data + from, key.len - from, separator.data,
                    separator.len);
    if (at != NULL)
        key.len = (size_t)(at - key.data) + separator.len;
    return key;
}

/* Returns the position of the open row. It follows the rows of equal size, which have
 * lower names. */
static size_t rank_of_open_row(const struct space_folders *folders)
{
    uint64_t bytes = mvcc_usage_bytes(folders->open.usage);
    size_t lo = 0;
    size_t hi = folders->n;

    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;

        if (mvcc_usage_bytes(folders->rows[mid].usage) >= bytes)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

/* Ranks the open row. If a row drops out, the next row reuses its buffer. */
static void end_open_row(struct space_folders *folders)
{
    size_t at = rank_of_open_row(folders);
    struct space_row *rows = folders->rows;

    memmove(rows + at + 1, rows + at, (folders->n - at) * sizeof(*rows));
    rows[at] = folders->open;
    folders->open = (struct space_row){0};
    if (folders->n < folders->rows_max) {
        folders->n++;
        return;
    }
    folders->smaller_rows++;
    mvcc_usage_add(&folders->smaller, rows[folders->n].usage);
    folders->open.name = rows[folders->n].name;
}

void space_folders_add(struct space_folders *folders, struct bytes key,
                       struct mvcc_usage usage)
{
    struct buf *open = &folders->open.name;
    struct bytes name = row_name(folders, key);
    bool is_first = folders->rows == NULL;

    CHECK(folders->rows_max <= SPACE_ROWS_MAX);
    if (is_first || bytes_cmp(name, bytes_of(open->data, open->len)) != 0) {
        if (is_first)
            folders->rows =
                mem_alloc((folders->rows_max + 1) * sizeof(*folders->rows));
        else
            end_open_row(folders);
        open->len = 0;
        buf_append(open, name.data, name.len);
    }
    mvcc_usage_add(&folders->open.usage, usage);
    mvcc_usage_add(&folders->total, usage);
}

void space_folders_end(struct space_folders *folders)
{
    if (folders->rows != NULL)
        end_open_row(folders);
}

void space_folders_close(struct space_folders *folders)
{
    for (size_t i = 0; i < folders->n; i++)
        buf_close(&folders->rows[i].name);
    free(folders->rows);
    buf_close(&folders->open.name);
}
