/* Decides when a long read transaction, such as a snapshot's, must end.
 *
 * LMDB cannot reuse any page that is freed while an older read transaction is open, so
 * every write makes the file longer, even if the live data does not grow. */
#include "internal.h"

#include "chorad/base/file.h"
#include <inttypes.h>

struct store_long_read store_long_read_limits(const struct store *store,
                                              uint64_t growth_min_bytes)
{
    struct store_size size = store_size(store);
    uint64_t growth = size.total / 2;

    return (struct store_long_read){
        .file_at_begin = size.file,
        .growth_bytes = growth > growth_min_bytes ? growth : growth_min_bytes,
        .file_max_bytes = size.file + file_free_bytes(store->lock_fd) / 2,
    };
}

int store_check_long_read(const struct store *store,
                          const struct store_long_read *read,
                          struct errmsg *msg)
{
    struct store_size size = store_size(store);
    uint64_t limit = size.total + read->growth_bytes;

    /* A fragmented file may exceed the limit before the read begins. */
    if (limit < read->file_at_begin + read->growth_bytes / 8)
        limit = read->file_at_begin + read->growth_bytes / 8;
    if (size.file > read->file_max_bytes)
        return err_set(
            msg, ERR_TIMEOUT,
            "the store file has taken half of the free disk space during the "
            "transfer; enlarge the disk, or retry with fewer writes");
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
