/* Checks the sizes that folder limits use against a recount of the keys. Locks and elections have
 * folders. Each other key counts as a folder of its own. */
#include "folder_sizes.h"

#include "plants/plant.h"
#include "sim.h"
#include "state/space/limited_folder.h"
#include "storage/mvcc/index.h"

#include <string.h>

PLANT(skips_folders, "folder-search-skips",
      "the search for full folders takes steps that are too long",
      "measures or finds a folder");

SIM_WRAP(bool, index_key_at_bytes, const struct index *index, struct bytes from,
         uint64_t bytes, struct buf *key)
{
    return __real_index_key_at_bytes(index, from,
                                     skips_folders.on ? 2 * bytes : bytes, key);
}

static void describe_folder(void *text, struct limited_folder folder,
                            struct mvcc_usage usage)
{
    buf_append(text, folder.name.data, folder.name.len);
    buf_append(text, &usage, sizeof(usage));
}

/* Returns the name of the first key's folder, and advances past the keys in it. */
static struct bytes recount_folder(const struct stored_key **at,
                                   const struct stored_key *end,
                                   struct mvcc_usage *sum)
{
    struct bytes name = (*at)->key;
    const uint8_t *slash = memchr(name.data, '/', name.len);

    *sum = (*at)++->usage;
    if (slash == NULL)
        return name;
    name.len = (size_t)(slash - name.data) + 1;
    for (; *at < end && bytes_has_prefix((*at)->key, name); ++*at)
        mvcc_usage_add(sum, (*at)->usage);
    return name;
}

bool folder_sizes_match(struct mvcc *mvcc, const struct stored_key *keys,
                        size_t n)
{
    struct buf found = {0};
    struct buf large = {0};
    /* With the size of some key as the minimum, there are usually larger and smaller folders. */
    const struct folder_search search = {
        .start = bytes_of("", 0),
        .min_bytes = n > 0 ? mvcc_usage_bytes(keys[n / 2].usage) : 1,
        .steps_left = &(size_t){SIZE_MAX},
        .visit = describe_folder,
        .arg = &found};
    bool matches = true;

    /* A real limit has a prefix, and so never meets the empty key, whose range has no end. */
    if (n > 0 && keys[0].key.len == 0)
        return true;
    for (const struct stored_key *at = keys; at < keys + n;) {
        struct mvcc_usage sum;
        struct limited_folder folder = {recount_folder(&at, keys + n, &sum), 0};
        struct mvcc_usage measured =
            limited_folder_usage(mvcc, folder, mvcc_usage_bytes(sum));

        matches &= memcmp(&measured, &sum, sizeof(sum)) == 0;
        if (mvcc_usage_bytes(sum) >= search.min_bytes)
            describe_folder(&large, folder, sum);
    }
    limited_folders_search(mvcc, &search);
    matches &= bytes_cmp(bytes_of(found.data, found.len),
                         bytes_of(large.data, large.len)) == 0;
    buf_close(&found);
    buf_close(&large);
    return matches;
}
