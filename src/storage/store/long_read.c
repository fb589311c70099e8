/* Decides when a long read transaction, such as a snapshot's, must end.
 *
 * LMDB cannot reuse any page that is freed while an older read transaction is
 * open, so writes make the file longer, even if the live data does not grow. */
#include "internal.h"

#include <inttypes.h>

/* Even without a long read, the file can exceed store_size().total by this
 * much. */
#define EXCESS_MIN_BYTES ((uint64_t)16 << 20)

struct store_long_read store_long_read_limits(const struct store *store,
                                              uint64_t growth_min_bytes)
{
    struct store_size size = store_size(store);
    uint64_t growth = size.total / 2;

    return (struct store_long_read){
        .file_at_begin = size.file,
        .growth_bytes = growth > growth_min_bytes ? growth : growth_min_bytes,
    };
}

/* Returns true if the file's excess over size.total is larger than both
 * EXCESS_MIN_BYTES and the free disk space. This includes the excess that
 * earlier reads have left, because the file does not shrink before a retry. New
 * live data does not count: ending the read would not stop that growth. */
static bool fills_disk(const struct store *store, struct store_size size)
{
    return size.file > size.total + EXCESS_MIN_BYTES &&
           size.file - size.total > atomic_load(&store->disk_free_bytes);
}

int store_check_long_read(const struct store *store,
                          const struct store_long_read *read,
                          struct errmsg *msg)
{
    struct store_size size = store_size(store);
    uint64_t limit = size.total + read->growth_bytes;

    /* A fragmented file may exceed the limit before the read begins, so always
     * allow an eighth of growth_bytes beyond its length at that time. */
    if (limit < read->file_at_begin + read->growth_bytes / 8)
        limit = read->file_at_begin + read->growth_bytes / 8;
    if (size.file > read->file_at_begin && fills_disk(store, size))
        return err_set(msg, ERR_TIMEOUT,
                       "the disk is too full for the transfer: writes have "
                       "enlarged the store file to %" PRIu64 " bytes, and "
                       "%" PRIu64 " bytes are free; enlarge the disk, or retry "
                       "with fewer writes",
                       size.file, atomic_load(&store->disk_free_bytes));
    if (size.file > limit)
        return err_set(msg, ERR_TIMEOUT,
                       "the transfer is too slow for the write load: the store "
                       "file grew from %" PRIu64 " to %" PRIu64 " bytes; retry "
                       "over a faster connection or with fewer writes",
                       read->file_at_begin, size.file);
    if (atomic_load(&store->remap_waits))
        return err_set(msg, ERR_TIMEOUT,
                       "the store must enlarge its memory map, which no read "
                       "can outlast; retry the transfer");
    return 0;
}
