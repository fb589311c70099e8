/* Finds and measures the folders that inherit a folder limit. */
#include "limited_folder.h"

#include "chorad/base/key_prefix.h"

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

/* Sets `end` to the end of the folder's range. */
static struct mvcc_usage measure_folder(struct mvcc *mvcc,
                                        struct limited_folder folder,
                                        struct buf *end)
{
    end->len = 0;
    if (limited_folder_is_key(folder)) {
        buf_append(end, folder.name.data, folder.name.len);
        buf_append(end, "", 1);
    } else {
        key_prefix_end(end, folder.name);
    }
    return mvcc_usage(mvcc, folder.name, bytes_of(end->data, end->len));
}

struct mvcc_usage limited_folder_usage(struct mvcc *mvcc,
                                       struct limited_folder folder)
{
    struct buf end = {0};
    struct mvcc_usage usage = measure_folder(mvcc, folder, &end);

    buf_close(&end);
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

    while (mvcc_key_at_bytes(mvcc, from, search->min_bytes, &key) &&
           bytes_has_prefix(bytes_of(key.data, key.len), search->start)) {
        struct limited_folder folder =
            limited_folder_of(bytes_of(key.data, key.len), search->prefix_len);
        struct mvcc_usage usage = measure_folder(mvcc, folder, &end);

        if (mvcc_usage_bytes(usage) >= search->min_bytes)
            search->visit(search->arg, folder, usage);
        from = bytes_of(end.data, end.len);
        key.len = 0;
    }
    buf_close(&key);
    buf_close(&end);
}
