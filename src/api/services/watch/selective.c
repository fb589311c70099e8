/* Merges the change lists of a scan's watchers, and reads the listed changes
 * from the store. */
#include "selective.h"

#include <stdlib.h>
#include <string.h>

/* Searching this many keys of the index takes about as long as a full scan
 * takes for one revision or one watcher. */
#define KEYS_PER_REVISION 8

/* The changes that a scan reads: all that its watchers watch up to `to`. */
struct selection {
    struct mvcc_rev *revs; /* ascending, with space for one more than `max` */
    struct watcher **watchers; /* for each change, as in selected_change_cb */
    size_t n;
    size_t max;
    int64_t to;
    bool includes[WATCH_CATCH_UP_MAX]; /* for each member of the group */
};

static void drop_last_revision(struct selection *selection)
{
    selection->to = selection->revs[selection->n - 1].main - 1;
    while (selection->n > 0 &&
           selection->revs[selection->n - 1].main > selection->to)
        selection->n--;
}

static bool is_selected_at(const struct selection *selection, size_t at,
                           const struct mvcc_rev *rev)
{
    return at < selection->n &&
           change_list_compare(&selection->revs[at], rev) == 0;
}

static void insert_change(struct selection *selection, size_t at,
                          struct mvcc_rev rev, struct watcher *watcher)
{
    size_t moved = selection->n++ - at;

    memmove(&selection->revs[at + 1], &selection->revs[at],
            moved * sizeof(rev));
    memmove(&selection->watchers[at + 1], &selection->watchers[at],
            moved * sizeof(struct watcher *));
    selection->revs[at] = rev;
    selection->watchers[at] = watcher;
    if (selection->n > selection->max)
        drop_last_revision(selection);
}

static void select_changes(struct selection *selection, struct watcher *watcher,
                           const struct listed_changes *listed)
{
    size_t at = 0;

    for (size_t i = 0; i < listed->n && listed->revs[i].main <= selection->to;
         i++, at++) {
        const struct mvcc_rev *rev = &listed->revs[i];

        /* Further watchers of the same range usually need no search. */
        if (!is_selected_at(selection, at, rev))
            at = change_list_rank(selection->revs, selection->n, *rev);
        if (is_selected_at(selection, at, rev))
            selection->watchers[at] = NULL;
        else
            insert_change(selection, at, *rev, watcher);
    }
}

/* Returns how many keys a scan may search. A search that stays incomplete then
 * costs about as much as the full scan that follows it. */
static int64_t search_budget(const struct watch_group *group)
{
    int64_t seen = group->members[0]->stream->shard->changes->seen;
    int64_t work = seen - group->from + 1 + (int64_t)group->n;
    int64_t max = service_limits()->catch_up_revs;

    return KEYS_PER_REVISION * (work < max ? work : max);
}

/* The first member's list decides how far the scan may go. Returns false if the
 * scan would omit a watcher that it must serve, or would cover no revision. */
static bool select_for_group(struct selection *selection,
                             const struct watch_group *group)
{
    int64_t budget = search_budget(group);
    int64_t from = INT64_MAX;

    selection->to = group->members[0]->next_rev;
    for (size_t i = 0; i < group->n; i++) {
        struct watcher *watcher = group->members[i];
        struct listed_changes listed;

        if (!change_list_get(watcher, selection->to, &budget, &listed)) {
            /* Only a led scan may omit watchers, because they all get to lead. */
            if (i == 0 || !group->is_led)
                return false;
            continue;
        }
        if (i == 0)
            selection->to = listed.to;
        select_changes(selection, watcher, &listed);
        selection->includes[i] = true;
        if (watcher->next_rev < from)
            from = watcher->next_rev;
    }
    return from <= selection->to;
}

static void omit_unlisted(const struct selection *selection,
                          struct watch_group *group)
{
    size_t kept = 0;

    group->from = INT64_MAX;
    for (size_t i = 0; i < group->n; i++) {
        struct watcher *watcher = group->members[i];

        watcher->in_round = selection->includes[i];
        if (!watcher->in_round)
            continue;
        group->members[kept++] = watcher;
        if (watcher->next_rev < group->from)
            group->from = watcher->next_rev;
    }
    group->n = kept;
}

struct selected_read {
    selected_change_cb visit;
    void *arg;
    struct mvcc_rev rev; /* the change that is being read */
    struct watcher *watcher;
    size_t bytes; /* of the records so far */
};

static int visit_selected(void *arg, const struct mvcc_change *change)
{
    struct selected_read *read = arg;

    if (change_list_compare(&change->rev, &read->rev) != 0)
        return ERR_NOTFOUND;
    read->bytes += change->record.len;
    read->visit(read->arg, change, read->watcher);
    return MVCC_ENOUGH;
}

/* Returns false if a change is compacted or damaged. The full scan then finds
 * out which, and which watchers that affects. */
static bool read_selection(struct watch_shard *shard,
                           const struct selection *selection,
                           struct selected_read *read, int64_t *next)
{
    *next = selection->to + 1;
    for (size_t i = 0; i < selection->n; i++) {
        struct mvcc_rev rev = selection->revs[i];
        struct mvcc_past past = {.from = rev.main,
                                 .from_sub = rev.sub,
                                 .to = rev.main,
                                 .max_revs = 1,
                                 .pinned = true};
        int64_t unused;

        if (rev.main != read->rev.main &&
            read->bytes >= service_limits()->catch_up_bytes) {
            *next = rev.main;
            break;
        }
        read->rev = rev;
        read->watcher = selection->watchers[i];
        if (mvcc_changes(shard->reader, &past, visit_selected, read, &unused) !=
            MVCC_ENOUGH)
            return false;
    }
    return true;
}

bool watch_scan_selectively(struct watch_shard *shard,
                            struct watch_group *group, selected_change_cb visit,
                            void *arg, int64_t *next)
{
    struct selection selection = {.max =
                                      (size_t)service_limits()->catch_up_revs};
    struct selected_read read = {.visit = visit, .arg = arg};
    bool is_done;

    /* A watcher can pass `seen` with a large revision. It has nothing to list. */
    if (group->members[0]->next_rev > shard->changes->seen)
        return false;
    selection.revs = mem_alloc((selection.max + 1) * sizeof(*selection.revs));
    selection.watchers =
        mem_alloc((selection.max + 1) * sizeof(struct watcher *));
    is_done = select_for_group(&selection, group);
    if (is_done) {
        omit_unlisted(&selection, group);
        is_done = read_selection(shard, &selection, &read, next);
    }
    free(selection.revs);
    free(selection.watchers);
    return is_done;
}
