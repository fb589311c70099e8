/* Requests single pages of a store that is too large for the page cache.
 *
 * A page fault also reads the pages around it, 128 KiB or more. That speeds up scans and
 * warms the cache of a small store. In a large one, each lookup would evict many pages
 * that are in use. A fault on a page that has been requested reads nothing else.
 *
 * MDB_NORDAHEAD is no alternative: scans would read one page at a time, and Linux would
 * ignore accesses to the map when it chooses pages to evict. */
#include "verify.h"

#include <sys/mman.h>
#include <unistd.h>

void store_choose_prefetch(struct store *store)
{
    struct store_env *env = store->env;

    if (store->config.cache_bytes > 0 && !atomic_load(&env->prefetches) &&
        store_size(store).file > store->config.cache_bytes &&
        store_map_open(env, STORE_FILE, NULL) == 0)
        atomic_store(&env->prefetches, true);
}

static void request_pages(struct bytes mapped)
{
    size_t offset = (uintptr_t)mapped.data % (size_t)getpagesize();

    (void)madvise((void *)(mapped.data - offset), offset + mapped.len,
                  MADV_WILLNEED);
}

void store_prefetch_overflow(const struct store_env *env, struct bytes key,
                             struct bytes data, size_t len)
{
    if (atomic_load(&env->prefetches) &&
        store_env_estimate(env->page_size, key.len, data.len) > env->page_size)
        request_pages(bytes_of(data.data, len));
}

void store_prefetch_leaf(const struct store_direct *direct, struct bytes key)
{
    const struct verify *v = &direct->v;
    struct verify_tree tree = direct->tree;
    uint16_t leaf_depth = tree.depth;
    struct verify_bounds bounds;
    uint64_t page;

    if (direct->root == NO_ROOT || leaf_depth > DEPTH_MAX)
        return;
    /* The levels above the lowest branches are small, and stay in the cache. */
    for (tree.depth = leaf_depth > 1 ? leaf_depth - 1 : 1;
         tree.depth <= leaf_depth; tree.depth++) {
        if (verify_find_leaf(&tree, direct->root, key, &page, &bounds) < 0 ||
            page > v->meta.last_page)
            return;
        request_pages(bytes_of(v->map + page * v->page_bytes, v->page_bytes));
    }
}
