/* Requests single pages of a store that is too large for the page cache.
 *
 * A page fault also reads the pages around it, usually 128 KiB or more. That
 * speeds up scans and warms the cache of a small store. In a large store, each
 * lookup would evict many pages that are in use. A fault on a page that has
 * been requested reads nothing else.
 *
 * MDB_NORDAHEAD is no alternative: scans would read one page at a time, and
 * recent kernels would ignore accesses to the map when they choose pages to
 * evict. */
#include "verify.h"

void store_choose_prefetch(struct store_env *env, uint64_t file_bytes,
                           uint64_t cache_bytes)
{
    if (cache_bytes > 0 && file_bytes > cache_bytes &&
        !atomic_load(&env->prefetches) &&
        store_map_open(env, STORE_FILE, NULL) == 0)
        atomic_store(&env->prefetches, true);
}

void store_prefetch_overflow(const struct store_env *env, struct bytes key,
                             struct bytes data)
{
    if (atomic_load(&env->prefetches) &&
        store_env_estimate(env->page_size, key.len, data.len) > env->page_size)
        store_request_pages(data);
}

static void request_page(const struct verify *v, uint64_t page)
{
    store_request_pages(bytes_of(v->map + page * v->page_bytes, v->page_bytes));
}

static int find_page(const struct store_direct *direct, struct bytes key,
                     uint16_t depth, uint64_t *page,
                     struct verify_bounds *bounds)
{
    struct verify_tree tree = direct->tree;
    int err;

    if (direct->root == NO_ROOT || depth > DEPTH_MAX)
        return ERR_NOTFOUND;
    tree.depth = depth;
    err = verify_find_leaf(&tree, direct->root, key, page, bounds);
    return err == 0 && *page > direct->v.meta.last_page ? ERR_CORRUPT : err;
}

int store_prefetch_find(struct store_direct *direct, struct bytes key,
                        uint64_t *leaf, struct verify_bounds *bounds)
{
    uint16_t depth = direct->tree.depth;
    uint64_t branch;

    /* Request only the lowest branch page. The levels above it are small, and
     * usually stay in the page cache. */
    if (depth > 1 && find_page(direct, key, depth - 1, &branch, bounds) == 0 &&
        branch != direct->requested_branch) {
        request_page(&direct->v, branch);
        direct->requested_branch = branch;
    }
    return find_page(direct, key, depth, leaf, bounds);
}

void store_prefetch_leaf(struct store_direct *direct, struct bytes key)
{
    struct verify_bounds bounds;
    uint64_t leaf;

    if (store_prefetch_find(direct, key, &leaf, &bounds) == 0)
        request_page(&direct->v, leaf);
}
