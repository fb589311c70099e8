/* Lets a scan read only the changes that its watchers watch.
 *
 * A full scan reads every change since its watchers' next revision, and serves at most
 * WATCH_CATCH_UP_MAX of them. Its cost for all watchers is therefore their number times
 * their lag. A selective scan finds the changes of each watched range in the index
 * (change_list.c), and reads only those records (selective.c).
 *
 * Searching a range visits all its keys. Each scan therefore searches only a bounded number
 * of keys, and is a full one if that is not enough. Later scans continue the search, and
 * all watchers of a range share its result. Scans are also full while a watcher has more
 * events waiting than a list keeps. */
#ifndef CHORAD_SERVICES_WATCH_SELECTIVE_H
#define CHORAD_SERVICES_WATCH_SELECTIVE_H

#include "internal.h"

/* ---- change_list.c ---- */

/* The lists of a shard take at most this much memory, in addition to the last used one. */
#define CHANGE_LISTS_BYTES ((size_t)4 << 20)

/* All changes of a range from some revision up to `to`, in ascending order. */
struct listed_changes {
    const struct mvcc_rev *revs;
    size_t n;
    int64_t to;
};

/* Lists the changes of a lagging watcher's range from its next revision up to at least
 * `to`, which must not be after `seen`. The search for them spends *budget, as in
 * mvcc_search_changes. Returns false if they are not known yet, or are too many. The result
 * is valid until the next call. */
bool change_list_get(const struct watcher *watcher, int64_t to, int64_t *budget,
                     struct listed_changes *out);
/* Frees all lists of the shard. */
void change_lists_clear(struct watch_shard *shard);

/* Orders two struct mvcc_rev, as for qsort. */
int change_list_compare(const void *a, const void *b);
/* Returns the number of the `n` ascending revisions that are before `rev`. */
size_t change_list_rank(const struct mvcc_rev *revs, size_t n,
                        struct mvcc_rev rev);

/* ---- selective.c ---- */

/* `watcher` is the only member that watches the change, or NULL if several do. */
typedef void (*selected_change_cb)(void *arg, const struct mvcc_change *change,
                                   struct watcher *watcher);

/* Visits the changes that the group's members watch, from group->from up to *next - 1.
 * Members whose changes are not listed leave the group, but its leader never does. Returns
 * false if a full scan is needed; the caller must then discard the visited changes. */
bool watch_scan_selectively(struct watch_shard *shard,
                            struct watch_group *group, selected_change_cb visit,
                            void *arg, int64_t *next);

#endif
