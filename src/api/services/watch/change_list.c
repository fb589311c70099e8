/* Keeps a list of the newest changes for each range that watchers have recently
 * lagged on. Committed changes are immutable, so a list only ever needs to be
 * extended. The least recently used lists are freed first. */
#include "selective.h"

#include <stdlib.h>
#include <string.h>

struct change_list {
    struct map_node by_range;
    struct list by_use;
    /* `revs` begins with all changes from `from` to `to`, in order. The changes
     * that an incomplete search has found follow in no order. */
    int64_t from;
    int64_t to;
    struct mvcc_rev *revs;
    size_t n;
    size_t cap;
    bool overflowed;           /* older changes were dropped */
    struct mvcc_search search; /* incomplete while search.to is after `to` */
    uint8_t bounds[];          /* the bytes of search.key and search.end */
};

int change_list_compare(const void *a, const void *b)
{
    const struct mvcc_rev *x = a;
    const struct mvcc_rev *y = b;

    if (x->main != y->main)
        return x->main < y->main ? -1 : 1;
    return (x->sub > y->sub) - (x->sub < y->sub);
}

size_t change_list_rank(const struct mvcc_rev *revs, size_t n,
                        struct mvcc_rev rev)
{
    size_t low = 0;

    while (low < n) {
        size_t middle = low + (n - low) / 2;

        if (change_list_compare(&revs[middle], &rev) < 0)
            low = middle + 1;
        else
            n = middle;
    }
    return low;
}

/* ---- searching ---- */

static size_t count_changes_before(const struct change_list *list, int64_t main)
{
    return change_list_rank(list->revs, list->n, (struct mvcc_rev){main, 0});
}

static void sort_changes(struct change_list *list)
{
    if (list->n > 1)
        qsort(list->revs, list->n, sizeof(*list->revs), change_list_compare);
}

/* Drops the older half of the changes, and the rest of the last revision in
 * that half. */
static void drop_older_changes(struct change_list *list)
{
    size_t dropped;
    int64_t from;

    sort_changes(list);
    from = list->revs[list->n / 2 - 1].main + 1;
    dropped = count_changes_before(list, from);
    list->n -= dropped;
    memmove(list->revs, list->revs + dropped, list->n * sizeof(*list->revs));
    list->overflowed = true;
    if (list->from < from)
        list->from = from;
    if (list->search.from < from)
        list->search.from = from;
}

static void add_found_change(void *arg, struct mvcc_rev rev)
{
    struct change_list *list = arg;

    list->revs =
        mem_grow(list->revs, &list->cap, list->n + 1, sizeof(*list->revs));
    list->revs[list->n++] = rev;
    if (list->n >= 2 * (size_t)service_limits()->catch_up_revs)
        drop_older_changes(list);
}

/* Continues the list's search, or begins one for the changes up to `seen`. */
static void extend_list(struct watch_shard *shard, struct change_list *list,
                        int64_t *budget)
{
    struct mvcc_search *search = &list->search;
    bool is_complete;

    if (search->to == list->to) {
        search->from = list->to < list->from ? list->from : list->to + 1;
        search->to = shard->changes->seen;
    }
    is_complete = mvcc_search_changes(shard->reader, search, budget,
                                      add_found_change, list);
    /* The search has skipped revisions, for example compacted ones. */
    if (search->from > list->to + 1)
        list->from = search->from;
    if (!is_complete)
        return;
    sort_changes(list);
    list->to = search->to;
    buf_close(&search->resume);
}

/* ---- the shard's lists ---- */

static size_t list_bytes(const struct change_list *list)
{
    return sizeof(*list) + list->search.key.len + list->search.end.len +
           list->search.resume.cap + list->cap * sizeof(*list->revs);
}

static void free_list(struct change_lists *lists, struct change_list *list)
{
    lists->bytes -= list_bytes(list);
    map_remove(&lists->by_range, &list->by_range);
    list_remove(&list->by_use);
    buf_close(&list->search.resume);
    free(list->revs);
    free(list);
}

static void shrink_lists(struct change_lists *lists, size_t bytes)
{
    while (lists->bytes > bytes)
        free_list(lists, container_of(list_last(&lists->by_use),
                                      struct change_list, by_use));
}

void change_lists_clear(struct watch_shard *shard)
{
    shrink_lists(&shard->lists, 0);
    map_close(&shard->lists.by_range);
}

struct watched_range {
    struct bytes key;
    struct bytes end;
    uint64_t hash;
};

static struct change_list *find_list(const struct change_lists *lists,
                                     const struct watched_range *range)
{
    for (struct map_node *node = map_find(&lists->by_range, range->hash);
         node != NULL; node = map_next(node)) {
        struct change_list *list =
            container_of(node, struct change_list, by_range);

        if (bytes_cmp(list->search.key, range->key) == 0 &&
            bytes_cmp(list->search.end, range->end) == 0)
            return list;
    }
    return NULL;
}

static struct change_list *new_list(struct change_lists *lists,
                                    const struct watched_range *range,
                                    int64_t from)
{
    struct change_list *list =
        mem_zalloc(sizeof(*list) + range->key.len + range->end.len);

    memcpy(list->bounds, range->key.data, range->key.len);
    memcpy(list->bounds + range->key.len, range->end.data, range->end.len);
    list->search.key = bytes_of(list->bounds, range->key.len);
    list->search.end = bytes_of(list->bounds + range->key.len, range->end.len);
    list->from = from;
    list->to = list->search.to = from - 1;
    map_add(&lists->by_range, &list->by_range, range->hash);
    list_add_first(&lists->by_use, &list->by_use);
    lists->bytes += list_bytes(list);
    return list;
}

/* Returns the list of the watcher's range, or NULL if it has none and
 * `may_create` is not set. */
static struct change_list *list_of(const struct watcher *watcher,
                                   bool may_create)
{
    struct watch_shard *shard = watcher->stream->shard;
    struct change_lists *lists = &shard->lists;
    int64_t lag = shard->changes->seen - watcher->next_rev + 1;
    struct watched_range range;
    struct change_list *list;

    range_link_bounds(&watcher->link, &range.key, &range.end);
    range.hash = map_hash(map_hash(shard->seed, range.key), range.end);
    shrink_lists(lists, CHANGE_LISTS_BYTES);
    list = find_list(lists, &range);
    if (list != NULL &&
        (list->from <= watcher->next_rev || list->overflowed || !may_create)) {
        list_remove(&list->by_use);
        list_add_first(&lists->by_use, &list->by_use);
        return list;
    }
    if (list != NULL)
        free_list(lists, list);
    /* The list covers twice the lag, so that ever older watchers of the range
     * cause only a logarithmic number of searches. */
    return may_create ? new_list(lists, &range, watcher->next_rev - lag) : NULL;
}

bool change_list_get(const struct watcher *watcher, int64_t to, int64_t *budget,
                     struct listed_changes *out)
{
    struct watch_shard *shard = watcher->stream->shard;
    struct change_list *list;
    size_t first;

    /* No list includes the pruned revision. */
    if (watcher->next_rev <= mvcc_pruned(node_mvcc(shard->node)))
        return false;
    list = list_of(watcher, *budget > 0);
    if (list == NULL)
        return false;
    if (list->from <= watcher->next_rev && list->to<to && * budget> 0) {
        shard->lists.bytes -= list_bytes(list);
        extend_list(shard, list, budget);
        shard->lists.bytes += list_bytes(list);
    }
    if (list->from > watcher->next_rev || list->to < to)
        return false;
    first = count_changes_before(list, watcher->next_rev);
    *out = (struct listed_changes){.to = list->to};
    if (watcher->next_rev <= list->to && first < list->n) {
        out->revs = list->revs + first;
        out->n = count_changes_before(list, list->to + 1) - first;
    }
    return true;
}
