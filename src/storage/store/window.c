/* Finds the pages ahead of a scan, requests them, and evicts them again. */
#include "window.h"

#include "chorad/base/check.h"
#include "chorad/base/queue.h"
#include "verify.h"
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* The window's size starts small, for short scans, and doubles with each move.
 * It limits the leaves in the window, each counted as PAGE_BYTES_MIN, and
 * separately the bytes of overflow pages. */
#define SIZE_MIN_BYTES ((size_t)32 << 10)
#define SIZE_MAX_BYTES ((size_t)1 << 20)
/* Linux truncates one MADV_WILLNEED request to the device's readahead limit,
 * which is usually 128 KiB or more. */
#define REQUEST_BYTES ((size_t)128 << 10)
#define PAGE_BYTES_MIN 4096
#define LEAVES_MAX (SIZE_MAX_BYTES / PAGE_BYTES_MIN)

struct store_window {
    struct store_direct *direct;
    struct verify_tree tree;
    int fd;
    size_t size;
    struct buf from;
    struct bytes until;    /* the window moves at this key; data NULL: never */
    size_t overflow_bytes; /* since `from` */
    struct bytes wanted;   /* adjacent pages that are not requested yet */
    struct bytes *loaded;  /* the ranges to evict */
    size_t n_loaded;
    size_t cap_loaded;
};

/* ---- the page cache ---- */

static void load_range(struct store_window *w, struct bytes range)
{
    w->loaded = mem_grow(w->loaded, &w->cap_loaded, w->n_loaded + 1,
                         sizeof(w->loaded[0]));
    w->loaded[w->n_loaded++] = range;
    (void)madvise((void *)range.data, range.len, MADV_WILLNEED);
}

/* Loads the missing pages of a range of up to REQUEST_BYTES. */
static void load_missing(struct store_window *w, struct bytes range)
{
    unsigned char cached[REQUEST_BYTES / PAGE_BYTES_MIN];
    size_t page = (size_t)getpagesize();
    size_t n = (range.len + page - 1) / page;

    if (mincore((void *)range.data, range.len, cached) != 0)
        return;
    for (size_t first = 0, end = 0; first < n; first = end + 1) {
        for (end = first; end < n && (cached[end] & 1) == 0;)
            end++;
        if (end > first)
            load_range(
                w, bytes_of(range.data + first * page, (end - first) * page));
    }
}

static void load_wanted(struct store_window *w)
{
    if (w->wanted.len > 0)
        w->wanted = store_align_to_host_page(w->wanted);
    for (size_t at = 0; at < w->wanted.len; at += REQUEST_BYTES) {
        size_t left = w->wanted.len - at;

        load_missing(w, bytes_of(w->wanted.data + at,
                                 left < REQUEST_BYTES ? left : REQUEST_BYTES));
    }
    w->wanted.len = 0;
}

static void want_pages(struct store_window *w, const uint8_t *first, size_t len)
{
    size_t page = w->direct->v.page_bytes;

    if (w->wanted.len > 0 && w->wanted.data + w->wanted.len != first)
        load_wanted(w);
    if (w->wanted.len == 0)
        w->wanted.data = first;
    w->wanted.len += (len + page - 1) / page * page;
}

/* Evicts the pages that the window has loaded. It unmaps them first, because
 * POSIX_FADV_DONTNEED skips mapped pages. */
static void evict_loaded(struct store_window *w)
{
    for (size_t i = 0; i < w->n_loaded; i++) {
        struct bytes range = w->loaded[i];

        (void)madvise((void *)range.data, range.len, MADV_DONTNEED);
        (void)posix_fadvise(w->fd, range.data - w->direct->v.map,
                            (off_t)range.len, POSIX_FADV_DONTNEED);
    }
    w->n_loaded = 0;
}

/* ---- the tree ---- */

static int want_overflow(struct verify_tree *t, uint64_t page, struct bytes key,
                         struct bytes data, uint16_t flags)
{
    struct store_window *w = container_of(t, struct store_window, tree);

    (void)page;
    if ((flags & NODE_BIG) == 0 ||
        bytes_cmp(key, bytes_of(w->from.data, w->from.len)) < 0)
        return 0;
    if (w->overflow_bytes >= w->size) {
        if (w->until.data == NULL || bytes_cmp(key, w->until) < 0)
            w->until = key;
        return STORE_ENOUGH;
    }
    want_pages(w, data.data - PAGE_HEAD, PAGE_HEAD + data.len);
    w->overflow_bytes += data.len;
    return 0;
}

/* Adds up to `max` leaves to the wanted pages. Stores their page numbers in
 * `leaves`, and returns the count. */
static size_t want_leaves(struct store_window *w, uint64_t *leaves, size_t max)
{
    const struct verify *v = &w->direct->v;
    struct verify_bounds bounds = {.max = {w->from.data, w->from.len}};
    size_t n = 0;

    w->until = (struct bytes){0};
    while (n < max && bounds.max.data != NULL) {
        if (store_prefetch_find(w->direct, bounds.max, &leaves[n], &bounds) < 0)
            return n;
        want_pages(w, v->map + leaves[n++] * v->page_bytes, v->page_bytes);
    }
    /* A cursor reads a leaf before it returns the leaf's first key, so the
     * window must move one leaf early. */
    if (bounds.max.data != NULL)
        w->until = bounds.min;
    return n;
}

static void move_window(struct store_window *w, struct bytes from)
{
    static const struct verify_bounds any = {{0}, {0}};
    uint64_t leaves[LEAVES_MAX];
    /* If the previous window's overflow pages amount to half of w->size, the
     * values are large. A few leaves then refer to enough overflow pages to
     * fill this window. */
    size_t bytes = w->overflow_bytes >= w->size / 2 ? SIZE_MIN_BYTES : w->size;
    size_t max = bytes / PAGE_BYTES_MIN;
    size_t n;

    /* Copy `from` first. It can be in a page that is about to be evicted, and
     * reading it afterwards would start the kernel's readahead. */
    w->from.len = 0;
    buf_append(&w->from, from.data, from.len);
    evict_loaded(w);
    n = want_leaves(w, leaves, max);
    load_wanted(w);
    w->overflow_bytes = 0;
    for (size_t i = 0;
         i < n && verify_one_leaf(&w->tree, leaves[i], &any) == 0;)
        i++;
    load_wanted(w);
    if (w->size < SIZE_MAX_BYTES)
        w->size *= 2;
}

struct store_window *store_window_open(const struct store_env *env,
                                       MDB_txn *txn, enum store_bucket bucket,
                                       struct bytes from)
{
    struct store_direct *direct;
    struct store_window *w;

    if (bucket != STORE_KEY || !atomic_load(&env->prefetches) ||
        store_direct_open(env, txn, &direct) < 0)
        return NULL;
    w = mem_alloc(sizeof(*w));
    *w = (struct store_window){
        .direct = direct, .tree = direct->tree, .size = SIZE_MIN_BYTES};
    w->tree.node = want_overflow;
    w->tree.no_overflows = true;
    CHECK(mdb_env_get_fd(env->mdb, &w->fd) == 0);
    buf_reserve(&w->from, 1);
    move_window(w, from);
    return w;
}

void store_window_visit(struct store_window *w, struct bytes key)
{
    if (w != NULL && w->until.data != NULL && bytes_cmp(key, w->until) >= 0)
        move_window(w, key);
}

void store_window_close(struct store_window *w)
{
    if (w == NULL)
        return;
    evict_loaded(w);
    store_direct_close(w->direct);
    buf_close(&w->from);
    free(w->loaded);
    free(w);
}
