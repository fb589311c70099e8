/* Finds and measures the folders that inherit a folder limit. */
#include "limited_folder.h"

#include <stdlib.h>
#include <string.h>

struct limited_folder limited_folder_of(struct bytes key, size_t prefix_len)
{
    const uint8_t *slash =
        memchr(key.data + prefix_len, '/', key.len - prefix_len);

    if (slash != NULL)
        key.len = (size_t)(slash - key.data) + 1;
    return (struct limited_folder){key, prefix_len};
}

bool limited_folder_is_key(struct limited_folder folder)
{
    return folder.name.len == folder.prefix_len ||
           folder.name.data[folder.name.len - 1] != '/';
}

bool limited_folder_has(struct limited_folder folder, struct bytes key)
{
    return bytes_has_prefix(key, folder.name) &&
           (key.len == folder.name.len || !limited_folder_is_key(folder));
}

/* Writes the end of the folder's range to `room`, which has one byte more than the name. */
static struct bytes end_of_folder(struct limited_folder folder, uint8_t *room)
{
    size_t len = folder.name.len;

    memcpy(room, folder.name.data, len);
    if (limited_folder_is_key(folder))
        room[len++] = 0;
    else
        room[len - 1]++;
    return bytes_of(room, len);
}

/* This runs for every put, so a usual name needs no allocation. */
struct mvcc_usage limited_folder_usage(struct mvcc *mvcc,
                                       struct limited_folder folder,
                                       uint64_t min_bytes)
{
    uint8_t small[256];
    uint8_t *room = folder.name.len < sizeof(small)
                        ? small
                        : mem_alloc(folder.name.len + 1);
    struct mvcc_usage usage = mvcc_usage_if_large(
        mvcc, folder.name, end_of_folder(folder, room), min_bytes);

    if (room != small)
        free(room);
    return usage;
}

/* Each step starts between two folders, and finds the key at which the bytes since then reach the
 * minimum. The folders that it passes have less than the minimum even together. */
void limited_folders_search(struct mvcc *mvcc,
                            const struct folder_search *search)
{
    struct bytes from = search->start;
    struct buf key = {0};
    struct buf end = {0};

    while (*search->steps_left > 0 &&
           mvcc_key_at_bytes(mvcc, from, search->min_bytes, &key) &&
           bytes_has_prefix(bytes_of(key.data, key.len), search->start)) {
        struct limited_folder folder =
            limited_folder_of(bytes_of(key.data, key.len), search->prefix_len);
        struct mvcc_usage usage =
            limited_folder_usage(mvcc, folder, search->min_bytes);

        if (mvcc_usage_bytes(usage) >= search->min_bytes)
            search->visit(search->arg, folder, usage);
        buf_reserve(&end, folder.name.len + 1);
        from = end_of_folder(folder, end.data);
        key.len = 0;
        --*search->steps_left;
    }
    buf_close(&key);
    buf_close(&end);
}
